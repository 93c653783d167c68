import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import { NFT_ERROR_CODES, NftError, type Transaction } from "@bulrush/nftables";
import type { ToDataplane } from "@bulrush/proto";
import type { InspectableDataplane } from "../api/handle.ts";
import { FakeHost } from "../testing/fake-host.ts";
import {
  encapsulation,
  IN_SYNC,
  ipSet,
  ipSetDelta,
  tunnelEndpoint,
  policy,
  policyId,
  profile,
  rule,
  tier,
  workload,
} from "../testing/messages.ts";

const P = policyId("np/default/p");
const CALICO = { family: "ip", name: "calico" } as const;
const OTHER = { family: "ip", name: "other" } as const;
const WEB = { name: "cali40s-web", key: ["ipv4_addr"], interval: false } as const;
const INITIAL_MESSAGES: readonly ToDataplane[] = [
  ipSet("s:web", "NET", "10.65.0.2/32"),
  policy(P, [rule("allow", { src_ip_set_ids: ["s:web"] })]),
  profile("kns.default", [rule("allow")], [rule("allow")]),
  workload("a", {
    mac: "aa:bb:cc:dd:ee:01",
    ipv4_nets: ["10.65.0.7/32"],
    profile_ids: ["kns.default"],
    tiers: [tier("default", [P])],
  }),
  IN_SYNC,
];
const flushWorkload = (transaction: Transaction): Transaction => transaction.flushChain(CALICO, "filter-cali-tw-calia");

describe("drift caused by another process", () => {
  let host: FakeHost;
  let dataplane: InspectableDataplane;
  const drift = (): unknown => host.status?.counters.drift;

  beforeEach(async () => {
    host = new FakeHost();
    host.routes.setLink(5, "calia");
    dataplane = host.start();
    await host.send(dataplane, ...INITIAL_MESSAGES);
    await host.advance(1000);
  });

  it("is repaired on notification, counted and attributed to the process", async () => {
    await host.editAndNotify(flushWorkload);
    assert.equal(host.rulesetDiff(INITIAL_MESSAGES), "");
    assert.equal(host.status?.counters.drift.chain, 1);
    const { differences, repairs } = await dataplane.inspect();
    assert.deepEqual(differences, []);
    const [repair] = repairs;
    assert.deepEqual([repair?.by, repair?.atMs, repairs.length], ["nft (1234)", host.clock.nowMs(), 1]);
    assert.deepEqual(
      repair?.items.map(({ kind, name, state }) => [kind, name, state]),
      [["chain", "ip filter-cali-tw-calia", "changed"]],
    );
    assert.match(repair?.items[0]?.detail ?? "", /^\d+ rules missing$/);
  });

  it("is repaired promptly by a starved agent, whose reads take seconds but little CPU time", async (t) => {
    let reads = 0;
    const readTable = host.nft.readTable.bind(host.nft);
    t.mock.method(host.nft, "readTable", (...args: Parameters<typeof readTable>) => {
      reads++;
      return readTable(...args);
    });
    t.mock.method(host.clock, "monotonicMs", () => host.clock.nowMs() + reads * 2000);
    t.mock.method(host.clock, "cpuMs", () => reads * 20);
    for (let repairs = 1; repairs <= 10; repairs++) {
      await host.editAndNotify(flushWorkload);
      await host.advance(100);
      assert.equal(host.status?.counters.drift.chain, repairs);
    }
  });

  it("is reported as one item for a deleted table, with each chain and set counted", async () => {
    const { chains, sets } = host.status?.counters ?? assert.fail();
    await host.editAndNotify((transaction) => transaction.deleteTable(CALICO));
    assert.equal(host.rulesetDiff(INITIAL_MESSAGES), "");
    const items = (await dataplane.inspect()).repairs[0]?.items;
    assert.deepEqual(
      items?.map(({ kind, name, state }) => [kind, name, state]),
      [["table", "ip calico", "missing"]],
    );
    assert.match(items?.[0]?.detail ?? "", new RegExp(`^${chains.ip} chains, ${sets.ip} set`));
    assert.equal(host.status?.counters.drift.chain, chains.ip);
    assert.equal(host.status?.counters.drift.set, sets.ip);
  });

  it("is repaired in a separate transaction when a table was made dormant", async () => {
    const before = host.nft.transactions.length;
    const makeDormant = (transaction: Transaction): Transaction => flushWorkload(transaction.addTable(CALICO, true));
    await host.editAndNotify(makeDormant);
    assert.equal(host.table()?.dormant, false);
    assert.equal(host.rulesetDiff(INITIAL_MESSAGES), "");
    const [reactivation] = host.nft.transactions.slice(before);
    const tableOperations = reactivation?.operations.filter(({ table }) => table.name === CALICO.name);
    // The sets that rules write have missed the packets of the dormant time.
    const written = [...(host.table()?.sets.values() ?? [])].filter(({ timeout }) => timeout);
    const flushes = written.map(({ name }) => ({ kind: "flush-set", table: CALICO, set: name }));
    assert.deepEqual(
      new Set(tableOperations),
      new Set([...flushes, { kind: "add-table", table: CALICO, dormant: false }]),
    );
    assert.deepEqual(
      (await dataplane.inspect()).repairs[0]?.items.map(({ kind, name, state }) => [kind, name, state]),
      [
        ["table", "ip calico", "changed"],
        ["chain", "ip filter-cali-tw-calia", "changed"],
      ],
    );
    assert.equal(host.status?.counters.drift.chain, 2);
  });

  it("does not trigger a read when it affects only a foreign table", async () => {
    const { reads } = host.nft;
    await host.editAndNotify((transaction) => transaction.addTable(OTHER), ["ip other"]);
    await host.advance(1000);
    assert.equal(host.nft.reads, reads);
  });

  it("is repaired after nftables notifications were lost", async () => {
    host.nft.edit(flushWorkload);
    await host.dropNotifications();
    assert.equal(host.rulesetDiff(INITIAL_MESSAGES), "");
  });

  it("is repaired and reported after route notifications were lost", async () => {
    host.routes.dropRoute({ destination: "10.65.0.7/32", metric: 1024 });
    const before = host.routes.writes.length;
    host.routes.dropNotifications();
    await host.advance(200);
    assert.deepEqual(host.routes.writes.slice(before), ["replace-route 10.65.0.7/32"]);
    assert.equal(host.status?.counters.drift.route, 1);
    assert.deepEqual(
      (await dataplane.inspect()).repairs[0]?.items.map(({ kind, name, state }) => [kind, name, state]),
      [["route", "10.65.0.7/32", "missing"]],
    );
  });

  it("triggers rate-limited reads when it recurs, and the last change is still repaired", async () => {
    const reads = (): number => host.nft.reads;
    await host.editAndNotify(flushWorkload);
    const before = reads();
    for (let i = 0; i < 20; i++) await host.editAndNotify(flushWorkload);
    assert.equal(reads(), before);
    await host.advance(200);
    assert.equal(host.rulesetDiff(INITIAL_MESSAGES), "");
    assert.ok(reads() > before);
    assert.equal(host.status?.counters.drift.chain, 2);
  });

  it("is counted without the dataplane's own pending changes when it causes a write to fail", async () => {
    host.nft.edit((transaction) => flushWorkload(transaction).deleteElements(CALICO, WEB, ["10.65.0.2"]));
    await host.send(dataplane, ipSetDelta("s:web", [], ["10.65.0.2/32"]));
    await host.advance(100);
    assert.deepEqual(drift(), { chain: 1, set: 0, map: 0, route: 0, neighbor: 0, device: 0, sysctl: 0 });
    assert.deepEqual(
      (await dataplane.inspect()).repairs[0]?.items.map(({ name }) => name),
      ["ip filter-cali-tw-calia"],
    );
  });

  it("is counted once even if the repair is retried", async () => {
    host.nft.failRuns(new NftError("Refused", { code: NFT_ERROR_CODES.refused, op: "Run transaction" }), 3);
    await host.editAndNotify(flushWorkload);
    await host.advance(100);
    assert.equal(host.rulesetDiff(INITIAL_MESSAGES), "");
    assert.equal(host.status?.counters.drift.chain, 1);
    assert.equal((await dataplane.inspect()).repairs.length, 1);
  });

  it("is not watched for during the dataplane's own writes", async () => {
    host.watchCalls.length = 0;
    await host.send(dataplane, ipSetDelta("s:web", ["10.65.0.9/32"]));
    await host.advance(200);
    assert.deepEqual(host.watchCalls, ["pause", "resume"]);
  });

  it("is repaired at the next refresh when nftables cannot be watched", async () => {
    await dataplane.stop();
    host.failNftWatch = true;
    dataplane = host.start();
    await host.send(dataplane, ...INITIAL_MESSAGES);
    await host.editAndNotify(flushWorkload, []);
    assert.notEqual(host.rulesetDiff(INITIAL_MESSAGES), "");
    await host.advance(90_000);
    assert.equal(host.rulesetDiff(INITIAL_MESSAGES), "");
    assert.ok(host.logs.some((line) => /Failed to watch nftables changes/.test(line)));
  });
});

describe("inspect()", () => {
  let host: FakeHost;
  let dataplane: InspectableDataplane;

  beforeEach(async () => {
    host = new FakeHost();
    host.routes.setLink(5, "calia");
    dataplane = host.start({ FelixHostname: "oak" });
  });

  const start = async (): Promise<void> => {
    await host.send(dataplane, ...INITIAL_MESSAGES);
    await host.advance(11_000);
  };
  const inspect = async (): Promise<string[]> => {
    const report = dataplane.inspect();
    await host.settle();
    return (await report).differences
      .map(({ detail, kind, name, state }) => `${kind} ${name} ${state}: ${detail}`)
      .sort();
  };

  it("returns an empty, not-ready report before the first apply", async () => {
    const report = dataplane.inspect();
    await host.settle();
    assert.deepEqual(await report, {
      ready: false,
      pending: false,
      differences: [],
      omitted: 0,
      problems: [],
      repairs: [],
    });
  });

  it("reports no differences after an apply", async () => {
    await start();
    assert.deepEqual(await inspect(), []);
  });

  it("reports missing, unknown and changed objects without repairing them", async () => {
    await start();
    host.nft.edit((transaction) =>
      transaction
        .addChain(CALICO, "foreign")
        .addElements(CALICO, WEB, ["1.2.3.4", "1.2.3.5"])
        .deleteElements(CALICO, WEB, ["10.65.0.2"]),
    );
    host.routes.dropRoute({ destination: "10.65.0.7/32", metric: 1024 });
    host.routes.putRoute({ destination: "10.65.0.99/32", device: 5, protocol: 3, metric: 0 });
    const writes = [host.nft.transactions.length, host.routes.writes.length];
    assert.deepEqual(await inspect(), [
      "chain ip foreign unknown: ",
      "route 10.65.0.7/32 missing: dev calia",
      "route 10.65.0.99/32 unknown: dev calia",
      "set ip cali40s-web changed: 1 element missing, 2 elements unknown",
    ]);
    assert.deepEqual([host.nft.transactions.length, host.routes.writes.length], writes);
  });

  it("reports neighbor and sysctl drift without repairing it", async () => {
    host.routes.setLink(2, "eth0");
    host.routes.addAddress(2, "192.168.0.1/24");
    await host.send(
      dataplane,
      encapsulation({ vxlan_enabled: true }),
      tunnelEndpoint("oak", "10.66.0.0, 66:00:00:00:00:0a, 192.168.0.1"),
      tunnelEndpoint("elm", "10.66.1.0, 66:00:00:00:00:0b, 192.168.0.2"),
    );
    await start();
    assert.deepEqual(await inspect(), []);
    host.sysctls.write("net/ipv4/conf/calia/forwarding", "0");
    host.sysctls.write("net/ipv4/ip_forward", "0");
    const device = host.routes.link("vxlan.calico")?.index ?? assert.fail();
    host.routes.apply([{ kind: "delete-neighbor", neighbor: { device, address: "10.66.1.0" } }]);
    const writes = host.routes.writes.length;
    assert.deepEqual(await inspect(), [
      "neighbor 10.66.1.0 on vxlan.calico changed: expected 66:00:00:00:00:0b",
      "sysctl net/ipv4/conf/calia/forwarding changed: 0 instead of 1",
      "sysctl net/ipv4/ip_forward changed: 0 instead of 1",
    ]);
    assert.equal(host.routes.writes.length, writes);
  });

  it("reports read errors", async () => {
    await start();
    host.nft.failReads(new NftError("Read failed", { code: NFT_ERROR_CODES.readFailed, op: "Read table" }));
    const report = dataplane.inspect();
    await host.settle();
    assert.deepEqual((await report).problems, ["policy: Read failed"]);
  });

  it("resolves after the dataplane has stopped", async () => {
    await start();
    await dataplane.stop();
    assert.equal((await dataplane.inspect()).ready, false);
  });
});
