import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import type { DataplaneHandle } from "../api/handle.ts";
import { isCacheRenewal } from "../testing/cache-renewal.ts";
import type { FakeHost } from "../testing/fake-host.ts";
import { ipSet, ipSetDelta, workload, workloadRemove } from "../testing/messages.ts";
import {
  CALICO,
  POD,
  POLICY,
  PROFILE,
  SET,
  INITIAL_MESSAGES,
  transactionError,
  singlePodHost,
} from "../testing/single-pod-fixture.ts";

describe("nftables writes", () => {
  let host: FakeHost;
  let dataplane: DataplaneHandle;

  const writes = (): number => host.nft.transactions.length;
  const kinds = (): string[] => host.nft.transactions.at(-1)?.operations.map(({ kind }) => kind) ?? [];

  beforeEach(() => {
    host = singlePodHost();
    dataplane = host.start();
  });

  beforeEach(async () => {
    await host.send(dataplane, ...INITIAL_MESSAGES);
    await host.advance(1000);
  });

  it("does not access the kernel when an update changes nothing", async () => {
    const before = [writes(), host.nft.reads, host.routes.writes.length, host.routes.routeListings];
    await host.send(dataplane, SET, POLICY, PROFILE, POD);
    await host.send(dataplane);
    await host.advance(1000);
    assert.deepEqual([writes(), host.nft.reads, host.routes.writes.length, host.routes.routeListings], before);
  });

  it("writes only the changed members of an IP set", async () => {
    await host.send(dataplane, ipSetDelta("s:web", ["10.65.0.8/32"], ["10.65.0.2/32"]));
    const written = host.nft.transactions.at(-1) ?? assert.fail();
    const [, rest] = written.partition(({ kind }) => kind.endsWith("-elements"));
    assert.deepEqual(
      kinds().filter((kind) => kind.endsWith("-elements")),
      ["delete-elements", "add-elements"],
    );
    assert.ok(isCacheRenewal(rest));
    assert.deepEqual([...(host.table()?.sets.get("cali40s-web")?.elements ?? [])], ["10.65.0.8"]);
  });

  it("replaces a CIDR with an overlapping CIDR in one transaction", async () => {
    await host.send(dataplane, ipSetDelta("s:web", ["10.66.0.0/15"], ["10.66.0.0/16"]));
    assert.deepEqual(host.fatal, []);
    assert.deepEqual([...(host.table()?.sets.get("cali40s-web-net")?.elements ?? [])], ["10.66.0.0/15"]);
  });

  it("switches between hash and interval sets and updates their rules in one transaction", async () => {
    const before = writes();
    await host.send(dataplane, ipSetDelta("s:web", [], ["10.66.0.0/16"]));
    assert.equal(writes(), before + 1);
    assert.equal(host.rulesetDiff([ipSet("s:web", "NET", "10.65.0.2/32"), POLICY, PROFILE, POD]), "");
    await host.send(dataplane, ipSetDelta("s:web", ["10.66.0.0/16"], ["10.65.0.2/32"]));
    assert.equal(host.rulesetDiff([ipSet("s:web", "NET", "10.66.0.0/16"), POLICY, PROFILE, POD]), "");
  });

  it("removes a policy's chain and sets once unused, and an endpoint's state when it is deleted", async () => {
    await host.send(dataplane, workload("a", { profile_ids: ["kns.default"] }));
    const sets = [...(host.table()?.sets.keys() ?? [])].filter((name) => !name.startsWith("conn-"));
    assert.deepEqual(sets.sort(), ["cali-foreign-interfaces", "cali-tunnel-hosts", "cali-tunnel-nodes"]);
    assert.equal(host.table()?.chains.has("conn-cali-pi-np/default/p"), false);
    assert.equal(host.table()?.chains.has("filter-cali-pi-np/default/p"), false);
    await host.send(dataplane, workloadRemove("a"));
    await host.advance(100);
    assert.equal(host.rulesetDiff([SET, POLICY, PROFILE]), "");
    assert.deepEqual(host.routes.listing(), []);
  });

  it("rebuilds the table through a standby table after six failed attempts", async () => {
    host.nft.failRuns(transactionError(), 6);
    const before = writes();
    await host.send(dataplane, ipSetDelta("s:web", ["10.65.0.8/32"]));
    await host.advance(200);
    const rebuild = host.nft.transactions.slice(before);
    // Four transactions build and activate the standby table, and deactivate and empty the main table. Four more do the
    // reverse. table-swap.test.ts checks each step. The last one renews the verdict cache.
    assert.deepEqual(rebuild.map(isCacheRenewal), [...Array(8).fill(false), true]);
    assert.ok(rebuild[4]?.operations.some(({ kind }) => kind === "add-map-elements"));
    assert.deepEqual(host.fatal, []);
    assert.equal(host.rulesetDiff([...INITIAL_MESSAGES, ipSetDelta("s:web", ["10.65.0.8/32"])]), "");
  });

  it("reports a fatal error after ten attempts and leaves the previous ruleset in place", async () => {
    host.nft.failRuns(transactionError(), 1000);
    const before = writes();
    await host.send(dataplane, ipSetDelta("s:web", ["10.65.0.8/32"]));
    await host.advance(2000);
    assert.equal(host.fatal.length, 1);
    assert.match(host.fatal[0]?.message ?? "", /10 attempts/);
    assert.equal(writes(), before);
    assert.equal(host.rulesetDiff(INITIAL_MESSAGES), "");
    assert.equal(host.status?.phase, "stopped");
  });

  it("reads the kernel state after a failed write and repairs the drift", async () => {
    host.nft.edit((transaction) => transaction.deleteTable(CALICO));
    await host.send(dataplane, ipSetDelta("s:web", ["10.65.0.8/32"]));
    await host.advance(200);
    assert.equal(host.rulesetDiff([...INITIAL_MESSAGES, ipSetDelta("s:web", ["10.65.0.8/32"])]), "");
  });
});
