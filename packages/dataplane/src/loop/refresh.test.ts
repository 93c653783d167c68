import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import { NFT_ERROR_CODES, NftError } from "@bulrush/nftables";
import type { LocalDataplane } from "../api/handle.ts";
import type { FakeHost } from "../testing/fake-host.ts";
import { CALICO, INITIAL_MESSAGES, readError, singlePodHost } from "../testing/single-pod-fixture.ts";

describe("periodic refresh", () => {
  let host: FakeHost;
  let dataplane: LocalDataplane;

  const writes = (): number => host.nft.transactions.length;

  beforeEach(() => {
    host = singlePodHost();
    dataplane = host.start({ NftablesRefreshInterval: "90" });
  });

  beforeEach(async () => {
    await host.send(dataplane, ...INITIAL_MESSAGES);
    await host.advance(1000);
  });

  const refresh = (): Promise<void> => host.advance(90_000);

  it("reads the ruleset and writes nothing when nothing changed", async () => {
    const before = writes();
    const reads = host.nft.reads;
    await refresh();
    // Two of the reads look for the blocklists that an agent of 0.4.0 may have left.
    assert.equal(host.nft.reads, reads + 9);
    assert.equal(writes(), before);
    assert.deepEqual(host.status?.counters.drift, {
      chain: 0,
      set: 0,
      map: 0,
      route: 0,
      neighbor: 0,
      device: 0,
      sysctl: 0,
    });
  });

  it("leaves the rules in place and does not retry when the read fails", async () => {
    const before = writes();
    const reads = host.nft.reads;
    host.nft.failReads(readError());
    await refresh();
    assert.equal(host.nft.reads, reads + 1);
    assert.equal(writes(), before);
    assert.equal(host.rulesetDiff(INITIAL_MESSAGES), "");
    assert.deepEqual(host.fatal, []);
  });

  it("deletes an unknown set", async () => {
    const unknown = { name: "cali40unknown", key: ["ipv4_addr"], interval: false } as const;
    host.nft.edit((transaction) => transaction.addSet(CALICO, unknown));
    await refresh();
    assert.equal(host.table()?.sets.has("cali40unknown"), false);
    assert.equal(host.status?.counters.drift.set, 1);
  });

  it("recreates a set of the wrong type, with its members and the rules that refer to it", async () => {
    host.nft.edit((transaction) =>
      transaction
        .flushChain(CALICO, "filter-cali-pi-np/default/p")
        .flushChain(CALICO, "conn-cali-pi-np/default/p")
        .deleteSet(CALICO, "cali40s-web")
        .addSet(CALICO, { name: "cali40s-web", key: ["inet_service"], interval: false }),
    );
    await refresh();
    assert.equal(host.rulesetDiff(INITIAL_MESSAGES), "");
  });

  it("restores a set after another process added, removed or flushed members", async () => {
    const shape = { name: "cali40s-web", key: ["ipv4_addr"], interval: false } as const;
    host.nft.edit((transaction) => transaction.addElements(CALICO, shape, ["1.2.3.4"]));
    await refresh();
    assert.equal(host.rulesetDiff(INITIAL_MESSAGES), "");
    host.nft.edit((transaction) => transaction.deleteElements(CALICO, shape, ["10.65.0.2"]));
    await refresh();
    assert.equal(host.rulesetDiff(INITIAL_MESSAGES), "");
    host.nft.edit((transaction) => transaction.flushSet(CALICO, "cali40s-web-net"));
    await refresh();
    assert.equal(host.rulesetDiff(INITIAL_MESSAGES), "");
    assert.equal(host.status?.counters.drift.set, 3);
  });

  it("restores a chain that another process flushed", async () => {
    host.nft.edit((transaction) => transaction.flushChain(CALICO, "filter-cali-tw-calia"));
    await refresh();
    assert.equal(host.rulesetDiff(INITIAL_MESSAGES), "");
    assert.equal(host.status?.counters.drift.chain, 1);
  });

  it("rebuilds a table that another process deleted", async () => {
    host.nft.edit((transaction) => transaction.deleteTable(CALICO));
    await refresh();
    assert.equal(host.rulesetDiff(INITIAL_MESSAGES), "");
  });

  it("restores a route that another process deleted", async () => {
    host.routes.dropRoute({ destination: "10.65.0.7/32", metric: 1024 });
    await refresh();
    assert.equal(host.routes.listing().length, 2);
    assert.equal(host.status?.counters.drift.route, 1);
  });

  it("leaves foreign tables alone", async () => {
    host.nft.edit((transaction) => transaction.addTable({ family: "ip", name: "other" }));
    await refresh();
    assert.notEqual(host.nft.readTable("ip", "other"), undefined);
  });

  it("runs immediately on resync()", async () => {
    host.nft.edit((transaction) => transaction.flushChain(CALICO, "filter-cali-tw-calia"));
    dataplane.resync();
    await host.advance(100);
    assert.equal(host.rulesetDiff(INITIAL_MESSAGES), "");
  });

  it("is disabled when the refresh intervals are zero", async () => {
    await dataplane.stop();
    dataplane = host.start({ NftablesRefreshInterval: "0", IpsetsRefreshInterval: "0" });
    await host.send(dataplane, ...INITIAL_MESSAGES);
    const reads = host.nft.reads;
    await host.advance(200_000);
    assert.equal(host.nft.reads, reads);
  });

  it("restores a deleted route on notification and counts the drift", async () => {
    await host.send(dataplane, ...INITIAL_MESSAGES);
    await host.advance(1000);
    const [route] = host.routes.routes({ family: 4 });
    assert.ok(route !== undefined);
    host.routes.dropRoute(route);
    host.routes.emit({ kind: "route-removed", route });
    await host.settle();
    assert.equal(host.routes.listing().length, 2);
    assert.equal(host.status?.counters.drift.route, 1);
  });
});

describe("the nftables refresh interval", () => {
  for (const [settings, seconds] of [
    [{}, 3600],
    [{ IpsetsRefreshInterval: "0" }, 3600],
    [{ IpsetsRefreshInterval: "90" }, 90],
    [{ NftablesRefreshInterval: "180" }, 180],
    [{ NftablesRefreshInterval: "4000" }, 4000],
    [{ IptablesRefreshInterval: "30" }, 30],
    [{ NftablesRefreshInterval: "20", IpsetsRefreshInterval: "40" }, 20],
    [{ NftablesRefreshInterval: "none", IpsetsRefreshInterval: "40" }, 40],
  ] as const)
    it(`is ${seconds} s with the settings ${JSON.stringify(settings)}`, async () => {
      const host = singlePodHost();
      await host.send(host.start(settings), ...INITIAL_MESSAGES);
      for (let i = 0; i < 2; i++) {
        const { reads } = host.nft;
        await host.advance((seconds - 1) * 1000);
        assert.equal(host.nft.reads, reads);
        await host.advance(1000);
        assert.ok(host.nft.reads > reads);
      }
    });

  it("is 90 s by default while the kernel has rejected a policy", async () => {
    const host = singlePodHost();
    const operation = "add-rule ip calico filter-cali-pi-np/default/p";
    const failures = [{ index: 0, operation, errno: 12, errnoName: "ENOMEM" }];
    const dataplane = host.start();
    await host.send(dataplane, ...INITIAL_MESSAGES.slice(0, -1));
    host.nft.failRuns(new NftError("Refused", { code: NFT_ERROR_CODES.refused, op: "Run transaction", failures }), 3);
    void dataplane.send(INITIAL_MESSAGES.slice(-1));
    await host.settle();
    await host.advance(1000);
    assert.equal(host.status?.rejectedPolicies?.length, 1);
    await host.advance(90_000);
    assert.equal(host.rulesetDiff(INITIAL_MESSAGES), "");
  });

  it("is 90 s by default after a failed read, until a read succeeds", async () => {
    const host = singlePodHost();
    const dataplane = host.start();
    await host.send(dataplane, ...INITIAL_MESSAGES);
    host.nft.edit((transaction) => transaction.flushChain(CALICO, "filter-cali-tw-calia"));
    host.nft.failReads(readError());
    dataplane.resync();
    await host.advance(1000);
    assert.notEqual(host.rulesetDiff(INITIAL_MESSAGES), "");
    await host.advance(90_000);
    assert.equal(host.rulesetDiff(INITIAL_MESSAGES), "");
    const { reads } = host.nft;
    await host.advance(180_000);
    assert.equal(host.nft.reads, reads);
  });
});
