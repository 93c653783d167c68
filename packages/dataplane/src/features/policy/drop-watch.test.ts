import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import type { LogPacket } from "@bulrush/netlink";
import { assertGolden } from "@bulrush/testkit";
import { BUILT_IN_DROPS, type DropName, POLICY_GUARDS } from "@bulrush/verdict/node";
import { testConfig } from "../../testing/config.ts";
import { FakeHost } from "../../testing/fake-host.ts";
import { IN_SYNC } from "../../testing/messages.ts";
import { assertNamedDrop } from "../../testing/named-drops.ts";
import { transcriptInput } from "../../testing/transcript.ts";
import { formatFlowPrefix } from "./render/flow-prefix.ts";
import { rule } from "./render/layer.ts";
import { COUNTER, DROP, verdict } from "./render/statements.ts";
import { renderRuleset } from "./render-ruleset.ts";

const TRANSCRIPTS = new URL("../../../testdata/render/", import.meta.url);
const REFERENCE = new URL("../../../../../docs/reference/built-in-drops.md", import.meta.url);

test("every drop in the rulesets of the transcripts is a policy's verdict or has a name", () => {
  for (const file of readdirSync(TRANSCRIPTS))
    for (const NftablesFilterDenyAction of ["DROP", "REJECT"]) {
      const { messages, settings } = transcriptInput(readFileSync(new URL(file, TRANSCRIPTS), "utf8"));
      for (const table of renderRuleset(
        messages,
        testConfig({ ...Object.fromEntries(settings), NftablesFilterDenyAction }),
      ))
        for (const { name, rules } of table.chains.values())
          for (const each of rules) assertNamedDrop(table, name, each);
    }
  const unnamed = rule(COUNTER, verdict(DROP));
  assert.throws(() => assertNamedDrop({ family: "ip", name: "calico" }, "filter-cali-INPUT", unnamed), /no name/);
});

test("the reference lists every built-in drop", () => {
  const guards = new Set<string>(POLICY_GUARDS);
  const rows = Object.entries(BUILT_IN_DROPS).map(
    ([name, { drops, isUnrecorded, remedy = "No warning" }]) =>
      `| \`${name}\` | ${drops} | ${guards.has(name) ? "Yes" : "No"} | ${isUnrecorded ? "No" : "Yes"} | ${remedy} |\n`,
  );
  assertGolden(
    REFERENCE,
    readFileSync(REFERENCE, "utf8").replace(/(?<=\|---\|---\|---\|---\|\n)(?:\|.*\n)*/, rows.join("")),
  );
});

/** Each case drops one packet at each of the times, in seconds. `source` gives the address of the nth packet. */
const every = (step: number, count: number): number[] => Array.from({ length: count }, (_, i) => i * step);
const SAME = () => "192.0.2.9";
const CASES: [title: string, name: DropName, times: number[], source: (n: number) => string, warns: boolean][] = [
  ["the retransmissions of one connection", "outside-source", [0, 1, 3, 7, 15, 31], SAME, true],
  ["a client that tries once a minute", "tunnel-not-peer", every(60, 5), SAME, true],
  ["a short burst", "spoofed-source", every(1, 20), SAME, false],
  ["bursts with long pauses", "spoofed-source", [0, 1, 2, 100, 101, 102], SAME, false],
  ["scanners that send one packet each", "tunnel-not-peer", every(2, 30), (n) => `192.0.2.${n + 1}`, false],
  ["router solicitations", "spoofed-source", every(4, 15), () => "fe80::1", false],
  ["drops without a remedy", "conntrack-invalid", every(2, 30), SAME, false],
];

for (const [title, name, times, source, warns] of CASES)
  test(`${warns ? "reports and then clears" : "does not report"} ${title}`, async () => {
    const host = new FakeHost();
    const idle = { read: () => 0, close() {} };
    let log: (packet: LogPacket) => void = () => assert.fail("The packet log is not open");
    host.flowSockets = {
      *dumpFlows() {},
      openFlowEvents: () => idle,
      openPacketLog({ groups, onPacket }) {
        if (groups.includes(1)) log = onPacket;
        return idle;
      },
    };
    const dataplane = host.start({ FlowLogsLocalReporter: "Enabled" });
    await host.send(dataplane, IN_SYNC);
    const notices = async (afterMs: number) => {
      await host.clock.advance(afterMs);
      await host.settle();
      return host.status?.notices?.map(({ kind, subject }) => `${kind} ${subject}`);
    };
    const prefix = formatFlowPrefix({ verdict: "deny", direction: "ingress", tier: "", policy: "", rule: name });
    for (const [n, time] of times.entries()) {
      await host.clock.advance((time - (times[n - 1] ?? 0)) * 1000);
      log({ prefix, bytes: new Uint8Array(), source: source(n), destination: "10.65.0.2", protocol: 17 });
    }
    assert.deepEqual(await notices(6000), warns ? [`PacketsDropped ${name}`] : []);
    assert.deepEqual(host.status?.protection.problems, []);
    assert.deepEqual(await notices(70_000), []);
    await dataplane.stop();
  });

for (const [polls, warns] of [
  [8, false],
  [13, true],
] as const)
  test(`${warns ? "reports" : "does not report"} ARP drops, which have no samples, after ${polls} polls`, async () => {
    const host = new FakeHost();
    const idle = { read: () => 0, close() {} };
    host.flowSockets = { *dumpFlows() {}, openFlowEvents: () => idle, openPacketLog: () => idle };
    const rules = host.nft.rules.bind(host.nft);
    let packets = 0n;
    host.nft.rules = (family, name, chain) =>
      rules(family, name, chain).map((each) =>
        chain === "cali-drop-spoofed-mac" ? { ...each, counter: { packets, bytes: 0n } } : each,
      );
    const link = { up: true, running: true, flags: 0, mtu: 1500 };
    const dataplane = host.start({ FlowLogsLocalReporter: "Enabled", DatastoreType: "kubernetes" });
    await host.send(dataplane, IN_SYNC);
    host.routes.emit(
      { kind: "link", link: { ...link, index: 4, name: "cni0", kind: "bridge", mac: "02:00:00:00:00:01" } },
      { kind: "link", link: { ...link, index: 5, name: "veth5", kind: "veth", master: 4, parentNamespaceId: 0 } },
    );
    const sandbox = { workload: "default/a", uid: "a", interface: "veth5", mac: "", addresses: ["10.65.0.2"] };
    await host.send(dataplane, {
      msg: "SandboxesUpdate",
      sandboxes: [{ ...sandbox, isMirrorPodDue: false, endpoint: "none", isPublished: true }],
    });
    for (; packets <= polls; packets++) await host.advance(5000);
    assert.equal(
      host.status?.notices?.some(({ subject }) => subject === "spoofed-mac"),
      warns,
    );
    await dataplane.stop();
  });
