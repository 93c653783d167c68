import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import type { ConntrackFlow } from "@bulrush/netlink";
import type { Transaction } from "@bulrush/nftables";
import type { LocalDataplane } from "../../api/handle.ts";
import { blocklistElements, passingFlows } from "../../testing/blocked-flows.ts";
import { FakeHost } from "../../testing/fake-host.ts";
import {
  hostEndpoint,
  IN_SYNC,
  policy,
  policyId,
  profile,
  rule,
  tier,
  workload,
  workloadRemove,
} from "../../testing/messages.ts";
import { enforcementRecord } from "./first-install.ts";

/** Revocation would end the same flows, and hide a missing recheck. */
const GAPS_ONLY = { TerminateDeniedConnections: "false" };
const CALICO = { family: "ip", name: "calico" } as const;
const A = "10.65.0.2";
const HOST = "192.168.7.1";
const REMOTE = "192.168.7.2";
const P = policyId("np/default/p");
const WEB = { protocol: { name: "tcp" }, dst_ports: [{ first: 80, last: 80 }] } as const;
const INITIAL_MESSAGES = [
  policy(P, [rule("allow", WEB)]),
  profile("open", [], [rule("allow")]),
  workload("a", { ipv4_nets: [`${A}/32`], profile_ids: ["open"], tiers: [tier("default", [P])] }),
  IN_SYNC,
] as const;

function flow(from: string, to: string, port: number, fields: Partial<ConntrackFlow> = {}): ConntrackFlow {
  return {
    family: 4,
    protocol: 6,
    original: { source: from, destination: to, sourcePort: 40000 + port, destinationPort: port },
    reply: { source: to, destination: from, sourcePort: port, destinationPort: 40000 + port },
    status: 0,
    mark: 0,
    zone: 0,
    ...fields,
  };
}

describe("flow recheck after an enforcement gap", () => {
  let host: FakeHost;
  let dataplane: LocalDataplane;
  const remainingPorts = (): number[] => passingFlows(host).map(({ original }) => original.destinationPort ?? 0);

  beforeEach(async () => {
    host = new FakeHost();
    host.routes.setLink(2, "eth0");
    host.routes.setLink(5, "calia");
    host.routes.putRoute({ destination: "0.0.0.0/0", device: 2, via: "192.168.7.9", metric: 0 });
    dataplane = host.start(GAPS_ONLY);
    await host.send(dataplane, ...INITIAL_MESSAGES);
    await host.advance(1000);
  });

  it("terminates flows that policy denies and keeps all others", async () => {
    host.flows.tracked = [
      flow(REMOTE, A, 80),
      flow(REMOTE, A, 81),
      flow(A, REMOTE, 82),
      flow(REMOTE, "10.99.0.1", 83),
      // The policy recheck must keep RELATED flows (status 1) and flows in other conntrack zones.
      flow(REMOTE, A, 84, { status: 1 }),
      flow(REMOTE, A, 85, { zone: 7 }),
    ];
    await host.editAndNotify((transaction) => transaction.deleteTable(CALICO));
    await host.advance(200);
    assert.deepEqual(remainingPorts(), [80, 82, 83, 84, 85]);
    assert.ok(host.logs.some((line) => line.startsWith("warn Terminated denied flows")));
  });

  it("evaluates a Service flow by its post-DNAT destination", async () => {
    const service = (port: number): ConntrackFlow => ({
      ...flow(REMOTE, "10.96.0.1", 443),
      original: { source: REMOTE, destination: "10.96.0.1", sourcePort: port + 1000, destinationPort: 443 },
      reply: { source: A, destination: REMOTE, sourcePort: port, destinationPort: port + 1000 },
      status: 0x20,
    });
    host.flows.tracked = [service(80), service(8080)];
    await host.editAndNotify((transaction) => transaction.flushChain(CALICO, "filter-cali-tw-calia"));
    await host.advance(200);
    assert.deepEqual(
      passingFlows(host).map(({ reply }) => reply.sourcePort),
      [80],
    );
  });

  it("keeps a host flow that one uplink allows, even if the return route uses another", async () => {
    const web = { protocol: { name: "tcp" }, dst_ports: [{ first: 443, last: 443 }] } as const;
    const id = policyId("gnp/web");
    host.routes.setLink(3, "eth1");
    host.routes.putRoute({ destination: `${HOST}/32`, device: 3, table: 255, type: "local", metric: 0 });
    await host.send(
      dataplane,
      policy(id, [rule("allow", web)]),
      hostEndpoint("closed", { name: "eth0" }),
      hostEndpoint("open", { name: "eth1", tiers: [tier("default", [id], [id])] }),
    );
    await host.advance(500);
    host.flows.tracked = [flow(REMOTE, HOST, 443), flow(REMOTE, HOST, 444)];
    await host.editAndNotify((transaction) => transaction.deleteTable(CALICO));
    await host.advance(200);
    assert.deepEqual(remainingPorts(), [443]);
  });

  it("keeps host flows that do-not-track policy allows", async () => {
    const id = policyId("gnp/fast");
    const tcpPort = (port: number) =>
      ({ protocol: { name: "tcp" }, dst_ports: [{ first: port, last: port }] }) as const;
    host.routes.putRoute({ destination: `${HOST}/32`, device: 2, table: 255, type: "local", metric: 0 });
    await host.send(
      dataplane,
      policy(id, [rule("allow", tcpPort(7000))], [rule("allow", tcpPort(7002))], { untracked: true }),
      hostEndpoint("fast", { name: "eth0", untracked_tiers: [tier("default", [id], [id], "Pass")] }),
    );
    await host.advance(500);
    host.flows.tracked = [
      flow(REMOTE, HOST, 7000),
      flow(REMOTE, HOST, 7001),
      flow(HOST, REMOTE, 7002),
      flow(HOST, REMOTE, 7003),
    ];
    await host.editAndNotify((transaction) => transaction.deleteTable(CALICO));
    await host.advance(200);
    assert.deepEqual(remainingPorts(), [7000, 7002]);
  });

  it("does not block a flow that may be an allowed connection tracked in reverse", async () => {
    const between = (from: number, to: number, protocol: number): ConntrackFlow => ({
      ...flow(REMOTE, A, to),
      protocol,
      original: { source: REMOTE, destination: A, sourcePort: from, destinationPort: to },
      reply: { source: A, destination: REMOTE, sourcePort: to, destinationPort: from },
    });
    const udp = 17;
    host.flows.tracked = [
      between(82, 40000, 6),
      between(40000, 82, 6),
      between(5000, 5000, udp),
      between(40001, 53, udp),
    ];
    await host.editAndNotify((transaction) => transaction.deleteTable(CALICO));
    await host.advance(200);
    // The flow is kept because the pod may have opened it: the first packet that conntrack saw could have been the
    // external server's reply.
    assert.deepEqual(remainingPorts(), [40000]);
    assert.deepEqual(blocklistElements(host), [
      `tcp . ${A} . 82 . ${REMOTE} . 40000`,
      `tcp . ${REMOTE} . 40000 . ${A} . 82`,
      `udp . ${A} . 53 . ${REMOTE} . 40001`,
      `udp . ${REMOTE} . 40001 . ${A} . 53`,
    ]);
    // With all egress denied, the pod cannot have opened the connection.
    await host.advance(61_000);
    await host.send(dataplane, profile("open", [], []));
    await host.advance(500);
    await host.editAndNotify((transaction) => transaction.deleteTable(CALICO));
    await host.advance(200);
    assert.deepEqual(remainingPorts(), []);
  });

  it("unblocks a flow as soon as policy allows it or its pod is removed", async () => {
    const blocked = (): string[] => blocklistElements(host);
    const elementsFor = (port: number): string[] => [
      `tcp . ${A} . ${port} . ${REMOTE} . ${40000 + port}`,
      `tcp . ${REMOTE} . ${40000 + port} . ${A} . ${port}`,
    ];
    host.flows.tracked = [flow(REMOTE, A, 81), flow(REMOTE, A, 82)];
    await host.editAndNotify((transaction) => transaction.deleteTable(CALICO));
    await host.advance(500);
    assert.deepEqual(blocked(), [...elementsFor(81), ...elementsFor(82)].sort());
    const wide = { protocol: { name: "tcp" }, dst_ports: [{ first: 80, last: 81 }] } as const;
    await host.send(dataplane, policy(P, [rule("allow", wide)]));
    await host.advance(1000);
    assert.deepEqual(blocked(), elementsFor(82));
    await host.send(dataplane, workloadRemove("a"));
    await host.advance(1000);
    assert.deepEqual(blocked(), []);
  });

  it("keeps a flow that may arrive over WireGuard when the uplink's forward policy denies all traffic", async () => {
    const id = policyId("gnp/forward");
    const guarded = [
      policy(id, [rule("deny")], [rule("deny")]),
      hostEndpoint("guarded", { name: "eth0", forward_tiers: [tier("default", [id], [id])] }),
    ];
    const remaining: number[][] = [];
    for (const WireguardEnabled of ["false", "true"]) {
      await dataplane.stop();
      host.routes.setLink(6, "wireguard.cali");
      dataplane = host.start({ ...GAPS_ONLY, WireguardEnabled });
      await host.send(dataplane, ...guarded, ...INITIAL_MESSAGES);
      await host.advance(1000);
      // Reset the fake conntrack table, because the first iteration deletes both entries.
      host.flows.tracked = [flow(REMOTE, A, 80), flow(REMOTE, A, 81)];
      await host.editAndNotify((transaction) => transaction.deleteTable(CALICO));
      await host.advance(2000);
      remaining.push(remainingPorts());
    }
    assert.deepEqual(remaining, [[], [80]]);
  });

  it("runs once per repair and not otherwise", async () => {
    const { dumpCount } = host.flows;
    await host.send(dataplane, policy(P, [rule("allow")]));
    dataplane.resync();
    await host.advance(1000);
    assert.equal(host.flows.dumpCount, dumpCount);
    await host.editAndNotify((transaction) => transaction.deleteTable(CALICO));
    await host.advance(1000);
    assert.equal(host.flows.dumpCount, dumpCount + 1);
  });

  it("does not run when another process only added an unreferenced chain", async () => {
    const { dumpCount } = host.flows;
    await host.editAndNotify((transaction) => transaction.addChain(CALICO, "foreign"));
    await host.advance(2000);
    assert.equal(host.table()?.chains.has("foreign"), false);
    assert.equal(host.flows.dumpCount, dumpCount);
  });

  for (const [condition, change] of [
    [
      "without rules",
      (transaction) => [...(host.table()?.chains.keys() ?? [])].forEach((name) => transaction.flushChain(CALICO, name)),
    ],
    [
      "without the rules that a base chain jumps to",
      (transaction) => transaction.flushChain(CALICO, "filter-cali-FORWARD"),
    ],
  ] as const satisfies readonly (readonly [string, (transaction: Transaction) => void])[])
    it(`runs when startup finds the table ${condition}`, async () => {
      await dataplane.stop();
      host.nft.edit(change);
      host.flows.tracked = [flow(REMOTE, A, 80), flow(REMOTE, A, 81)];
      dataplane = host.start(GAPS_ONLY);
      await host.send(dataplane, ...INITIAL_MESSAGES);
      await host.advance(1000);
      assert.deepEqual(remainingPorts(), [80]);
    });

  it("gives up after four attempts when flows cannot be listed", async () => {
    host.flows.failing = "*";
    const { dumpCount } = host.flows;
    await host.editAndNotify((transaction) => transaction.deleteTable(CALICO));
    await host.advance(4000);
    assert.equal(host.flows.dumpCount, dumpCount + 4);
    assert.equal(host.status?.phase, "in-sync");
  });

  it("runs at the next startup if the agent stopped between the repair and the recheck", async () => {
    const hasMarker = (): boolean =>
      host.nft.readTable("ip", "calico-blocklist")?.chains.has("recheck-pending") === true;
    host.flows.tracked = [flow(REMOTE, A, 80), flow(REMOTE, A, 81)];
    host.flows.failing = "*";
    await host.editAndNotify((transaction) => transaction.deleteTable(CALICO));
    assert.deepEqual([remainingPorts(), hasMarker()], [[80, 81], true]);
    await dataplane.stop();
    host.flows.failing = undefined;
    assert.equal(host.table()?.chains.has("filter-cali-FORWARD"), true, "the rules are back");
    dataplane = host.start(GAPS_ONLY);
    await host.send(dataplane, ...INITIAL_MESSAGES);
    await host.advance(1000);
    assert.deepEqual([remainingPorts(), hasMarker()], [[80], false]);
    await dataplane.stop();
    host.flows.tracked.push(flow(REMOTE, A, 82));
    dataplane = host.start(GAPS_ONLY);
    await host.send(dataplane, ...INITIAL_MESSAGES);
    await host.advance(1000);
    assert.deepEqual(remainingPorts(), [80, 82], "the recheck runs only once");
  });

  it("writes its marker in the repair transaction and removes the marker when done", async () => {
    const seen: string[] = [];
    const run = host.nft.run.bind(host.nft);
    host.nft.run = (transaction) => {
      const writes = new Set(transaction.operations.map(({ table }) => `${table.family} ${table.name}`));
      const isDue = host.nft.readTable("ip", "calico-blocklist")?.chains.has("recheck-pending") === true;
      seen.push(`${[...writes].join(", ")} ${isDue}`);
      run(transaction);
    };
    await host.editAndNotify((transaction) => transaction.flushChain(CALICO, "filter-cali-FORWARD"));
    await host.advance(200);
    assert.deepEqual(seen, ["ip calico-blocklist, ip calico false", "ip calico-blocklist true"]);
    assert.equal(host.nft.readTable("ip", "calico-blocklist"), undefined);
  });

  it("records a first install before its first rules, so that a crash cannot hide a later gap", async () => {
    const settings = { ...GAPS_ONLY, StateDir: "/state" };
    await dataplane.stop();
    host.nft.edit((transaction) => transaction.deleteTable(CALICO));
    const isRecorded: boolean[] = [];
    const run = host.nft.run.bind(host.nft);
    host.nft.run = (transaction) => {
      isRecorded.push(host.files.read(enforcementRecord(settings.StateDir)) !== undefined);
      run(transaction);
    };
    host.flows.tracked = [flow(REMOTE, A, 81)];
    await host.send(host.start(settings), ...INITIAL_MESSAGES);
    await host.advance(1000);
    assert.deepEqual([isRecorded[0], remainingPorts()], [true, [81]]);
  });

  it("runs at the first ruleset of a node that joined after the install", async () => {
    await dataplane.stop();
    host.nft.edit((transaction) => transaction.deleteTable(CALICO));
    host.flows.tracked = [flow(REMOTE, A, 80), flow(REMOTE, A, 81)];
    await host.send(host.start({ ...GAPS_ONLY, StateDir: "/state" }, { hasJoinedLater: true }), ...INITIAL_MESSAGES);
    await host.advance(1000);
    assert.deepEqual(remainingPorts(), [80]);
  });

  it("runs at startup if the table is missing, but not if it is intact", async () => {
    await dataplane.stop();
    const { dumpCount } = host.flows;
    host.flows.tracked = [flow(REMOTE, A, 81)];
    dataplane = host.start(GAPS_ONLY);
    await host.send(dataplane, ...INITIAL_MESSAGES);
    await host.advance(200);
    assert.equal(host.flows.dumpCount, dumpCount);
    await dataplane.stop();
    host.nft.edit((transaction) => transaction.deleteTable(CALICO));
    host.routes.dropRoute({ destination: `${A}/32`, metric: 1024 });
    dataplane = host.start(GAPS_ONLY);
    await host.send(dataplane, ...INITIAL_MESSAGES);
    await host.advance(1000);
    assert.deepEqual(remainingPorts(), []);
  });
});
