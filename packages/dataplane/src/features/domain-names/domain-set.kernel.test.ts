import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { openLoopbackSender } from "@bulrush/netlink";
import { kernelTests, waitFor } from "@bulrush/testkit";
import { testConfig } from "../../testing/config.ts";
import { startKernelDataplane } from "../../testing/kernel-dataplane.ts";
import { IN_SYNC, policy, policyId, rule, tier, workload } from "../../testing/messages.ts";
import { listId } from "../policy/render/rule/domain-match.ts";
import { KernelDomainSet, elementOf, readDomainSets } from "./domain-set.ts";
import { encodeResolutions, resolutionsRecord } from "./saved-resolutions.ts";

const [POD, POD6, PEER, SITE] = ["10.65.0.7", "fd00::7", "10.65.1.2", "203.0.113.1"];
const P = policyId("gnp/names");
const LIST = listId(["example.com"]);
const MESSAGES = [
  policy(
    P,
    [],
    [rule("allow", { dst_domains: ["example.com"], protocol: { name: "tcp" }, dst_ports: [{ first: 1, last: 443 }] })],
  ),
  workload("a", { ipv4_nets: [`${POD}/32`], ipv6_nets: [`${POD6}/128`], tiers: [tier("default", [], [P])] }),
  IN_SYNC,
];

kernelTests(import.meta.filename, () => {
  test("the set changes without a transaction, and only for datagrams with the agent's mark", async (t) => {
    execFileSync("ip", ["link", "set", "lo", "up"]);
    const dataplane = startKernelDataplane();
    t.after(() => dataplane.stop());
    await dataplane.send(...MESSAGES);
    const { nft } = dataplane.kernel;
    const generation = nft.generation();
    const set = new KernelDomainSet(openLoopbackSender, testConfig().marks);
    const unmarked = new KernelDomainSet((_mark, port) => openLoopbackSender(0, port), testConfig().marks);
    for (const element of [elementOf(LIST, POD, SITE, PEER), elementOf(LIST, POD6, "2001:db8::1", "fd00::2")]) {
      assert.equal(unmarked.write(element, 60_000), "the set is missing or full");
      assert.deepEqual(readDomainSets(nft), []);
      for (const lifetimeMs of [86_400_000, 600_000]) {
        assert.equal(set.write(element, lifetimeMs), undefined);
        const [found, ...others] = readDomainSets(nft);
        assert.deepEqual([found?.element, others], [element, []]);
        assert.ok(found && found.timeoutMs >= lifetimeMs && found.timeoutMs <= 2 * lifetimeMs);
      }
      assert.match(execFileSync("nft", ["list ruleset"], { encoding: "utf8" }), /update @cali-dns/);
      assert.equal(set.write(element, 0), undefined);
      assert.deepEqual(readDomainSets(nft), []);
    }
    assert.equal(nft.generation(), generation);
  });

  test("a restarted agent closes the addresses that expired without it, and gives the others a margin", async (t) => {
    const StateDir = mkdtempSync(join(tmpdir(), "resolutions-"));
    const previous = startKernelDataplane();
    await previous.send(...MESSAGES);
    await previous.stop();
    const [overdue, unsaved] = ["203.0.113.2", "203.0.113.3"];
    const expiresAtMs = Date.now() + 120_000;
    const saved = [
      { names: ["example.com"], address: SITE, expiresAtMs },
      { names: ["example.com"], address: overdue, expiresAtMs: Date.now() - 1000 },
    ];
    writeFileSync(resolutionsRecord(StateDir), encodeResolutions([[`calia default/a ${POD} ${POD6}`, saved]], 0));
    const set = new KernelDomainSet(openLoopbackSender, testConfig().marks);
    for (const address of [overdue, unsaved])
      assert.equal(set.write(elementOf(LIST, POD, address, address), 300_000), undefined);

    const dataplane = startKernelDataplane({ StateDir });
    t.after(async () => {
      await dataplane.stop();
      rmSync(StateDir, { recursive: true });
    });
    await dataplane.send(...MESSAGES);
    await waitFor("two addresses close", () => readDomainSets(dataplane.kernel.nft).length === 1);
    const [kept] = readDomainSets(dataplane.kernel.nft);
    assert.equal(kept?.element, elementOf(LIST, POD, SITE, SITE));
    assert.ok(Date.now() + kept.timeoutMs >= expiresAtMs + 300_000);
  });

  test("a restart keeps a pod's addresses, saved or not, until they or the pod's address are released", async (t) => {
    const StateDir = mkdtempSync(join(tmpdir(), "resolutions-"));
    const previous = startKernelDataplane();
    await previous.send(...MESSAGES);
    await previous.stop();
    const saved = [{ names: ["example.com"], address: PEER, expiresAtMs: Date.now() + 3_600_000 }];
    writeFileSync(resolutionsRecord(StateDir), encodeResolutions([[`calia default/a ${POD} ${POD6}`, saved]], 0));
    const set = new KernelDomainSet(openLoopbackSender, testConfig().marks);
    for (const pod of [POD, "10.65.0.8"]) set.write(elementOf(LIST, pod, SITE, SITE), 3_600_000);

    const dataplane = startKernelDataplane({ StateDir, DNSAllowedInternalNetworks: "10.65.1.0/24" });
    t.after(async () => {
      await dataplane.stop();
      rmSync(StateDir, { recursive: true });
    });
    const open = (): string[] =>
      readDomainSets(dataplane.kernel.nft)
        .map(({ element }) => element)
        .sort();
    await dataplane.send(...MESSAGES);
    assert.deepEqual(open(), [elementOf(LIST, POD, PEER, PEER), elementOf(LIST, POD, SITE, SITE)]);
    assert.equal(dataplane.status()?.counters.drift.chain, 0);
    // A tenant can have an external address released, which must not close it.
    await dataplane.send({ msg: "AddressNotices", owned: [], vacant: [PEER, SITE] });
    assert.deepEqual(open(), [elementOf(LIST, POD, SITE, SITE)]);
    // A pod of the same name has replaced the local pod, so its endpoint is unchanged.
    await dataplane.send({ msg: "AddressesReleased", addresses: [POD], reassigned: [POD] });
    assert.deepEqual(open(), []);
  });
});
