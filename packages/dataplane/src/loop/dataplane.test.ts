import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import type { DataplaneHandle } from "../api/handle.ts";
import { isCacheRenewal } from "../testing/cache-renewal.ts";
import type { FakeHost } from "../testing/fake-host.ts";
import { IN_SYNC, ipSet, ipSetDelta } from "../testing/messages.ts";
import {
  POD,
  POLICY,
  PROFILE,
  SET,
  INITIAL_MESSAGES,
  transactionError,
  readError,
  singlePodHost,
} from "../testing/single-pod-fixture.ts";

describe("createDataplane()", () => {
  let host: FakeHost;
  let dataplane: DataplaneHandle;

  const writes = (): number => host.nft.transactions.length;
  const kinds = (index = -1): string[] => host.nft.transactions.at(index)?.operations.map(({ kind }) => kind) ?? [];
  const renewalsSince = (start: number) => host.nft.transactions.slice(start).map(isCacheRenewal);

  beforeEach(() => {
    host = singlePodHost();
    dataplane = host.start();
  });

  describe("startup", () => {
    it("writes and removes nothing before the datastore is in sync", async () => {
      host.routes.putRoute({ destination: "10.65.0.9/32", device: 5, protocol: 3, metric: 0 });
      await host.send(dataplane, SET, POLICY, PROFILE, POD);
      await host.advance(30_000);
      assert.deepEqual([writes(), host.nft.reads, host.routes.writes], [0, 0, []]);
      assert.deepEqual(host.sysctls.writes, []);
      assert.equal(host.status?.phase, "waiting-datastore");
      assert.equal(host.status?.ready, false);
    });

    it("writes interval sets first, then the rules of both IP families in one transaction", async () => {
      await host.send(dataplane, ...INITIAL_MESSAGES);
      const [setsTransaction, rulesTransaction, ...remaining] = host.nft.transactions;
      assert.deepEqual(
        [...new Set(setsTransaction?.operations.map(({ kind }) => kind))],
        ["add-table", "add-set", "add-elements"],
      );
      const families = rulesTransaction?.operations.flatMap((operation) =>
        operation.kind === "add-rule" ? operation.table.family : [],
      );
      assert.deepEqual([...new Set(families)].slice(0, 2), ["ip", "ip6"]);
      assert.deepEqual(remaining.map(isCacheRenewal), [true]);
      assert.equal(host.rulesetDiff(INITIAL_MESSAGES), "");
      assert.deepEqual(host.routes.listing(), [
        "10.65.0.7/32 dev calia proto 3 metric 1024",
        "fd65::7/128 dev calia proto 3 metric 1024",
      ]);
      assert.deepEqual(host.routes.neighborListing(), ["10.65.0.7 dev calia aa:bb:cc:dd:ee:01"]);
      assert.deepEqual([host.status?.phase, host.status?.ready], ["in-sync", true]);
    });

    it("reports a fatal error and writes nothing when interfaces cannot be listed", async () => {
      host.routes.links = () => {
        throw new Error("EPERM");
      };
      await host.send(dataplane, ...INITIAL_MESSAGES);
      assert.equal(host.fatal.length, 1);
      assert.match(host.fatal[0]?.message ?? "", /Failed to watch network interfaces/);
      assert.deepEqual([writes(), host.routes.writes], [0, []]);
    });

    it("creates no IPv6 table or routes when IPv6 is disabled", async () => {
      await dataplane.stop();
      dataplane = host.start({ Ipv6Support: "false" });
      await host.send(dataplane, ...INITIAL_MESSAGES);
      assert.notEqual(host.table("ip"), undefined);
      assert.equal(host.table("ip6"), undefined);
      assert.deepEqual(host.routes.listing(), ["10.65.0.7/32 dev calia proto 3 metric 1024"]);
    });
  });

  describe("messages and marks", () => {
    it("sends DataplaneInSync once, and an endpoint status only when it changes", async () => {
      await host.send(dataplane, ...INITIAL_MESSAGES);
      await host.send(dataplane, ipSetDelta("s:web", ["10.65.0.8/32"]));
      await host.advance(1000);
      assert.deepEqual(
        host.messages.map(({ msg }) => msg),
        ["WorkloadEndpointStatusUpdate", "DataplaneInSync"],
      );
      assert.deepEqual(host.messages[0], { msg: "WorkloadEndpointStatusUpdate", id: POD.id, status: "up" });
    });

    it("acknowledges a mark only after all earlier messages are applied", async () => {
      void dataplane.send([SET, POLICY, PROFILE, POD]);
      dataplane.mark(1);
      await host.settle();
      assert.deepEqual(host.applied, []);
      void dataplane.send([IN_SYNC]);
      dataplane.mark(2);
      await host.settle();
      assert.deepEqual(host.applied, [2]);
      assert.equal(host.rulesetDiff(INITIAL_MESSAGES), "");
    });

    it("acknowledges a mark immediately when no changes are pending", async () => {
      await host.send(dataplane, ...INITIAL_MESSAGES);
      // A second apply lists the connections that conntrack picked up while the first rules were written.
      await host.advance(100);
      dataplane.mark(7);
      await host.settle();
      assert.deepEqual(host.applied, [7]);
    });

    it("does not acknowledge a mark while the apply is throttled or retrying", async () => {
      await host.send(dataplane, ...INITIAL_MESSAGES);
      void dataplane.send([ipSetDelta("s:web", ["10.65.0.8/32"])]);
      dataplane.mark(1);
      await host.settle();
      assert.deepEqual(host.applied, []);
      host.nft.failRuns(transactionError(), 3);
      await host.clock.advance(100);
      assert.deepEqual(host.applied, []);
      await host.advance(100);
      assert.deepEqual(host.applied, [1]);
    });

    it("resolves send() only when its pass has ended, so that the next batch includes the latest changes", async () => {
      host.nft.failReads(readError(), 2, "calico");
      let isResolved = false;
      void dataplane.send(INITIAL_MESSAGES).then(() => (isResolved = true));
      await host.settle();
      assert.deepEqual([isResolved, writes()], [false, 0]);
      await host.advance(100);
      assert.equal(isResolved, true);
      assert.equal(host.rulesetDiff(INITIAL_MESSAGES), "");
    });

    it("resolves a pending send() when the dataplane stops", async () => {
      const pendingSend = dataplane.send(INITIAL_MESSAGES);
      await dataplane.stop();
      await pendingSend;
    });
  });

  describe("throttle", () => {
    it("coalesces changes into at most ten applies per second", async () => {
      await host.send(dataplane, ...INITIAL_MESSAGES);
      const before = writes();
      for (let i = 0; i < 50; i++) {
        await host.send(dataplane, ipSetDelta("s:web", [`10.64.${i}.1/32`]));
        await host.advance(20);
      }
      await host.advance(200);
      const count = writes() - before;
      assert.ok(count >= 9 && count <= 11, `Expected about 10 writes, got ${count}`);
      assert.equal(host.table()?.sets.get("cali40s-web")?.elements.size, 51);
    });
  });

  describe("stop and start", () => {
    beforeEach(async () => {
      await host.send(dataplane, ...INITIAL_MESSAGES);
      await dataplane.stop();
    });

    it("stop() leaves the kernel state in place and cancels all timers", () => {
      assert.equal(host.rulesetDiff(INITIAL_MESSAGES), "");
      assert.equal(host.routes.listing().length, 2);
      assert.equal(host.clock.pending, 0);
    });

    it("only renews the verdict cache on restart when nothing changed", async () => {
      const before = { writes: writes(), routes: host.routes.writes.length };
      dataplane = host.start();
      await host.send(dataplane, ...INITIAL_MESSAGES);
      assert.deepEqual([renewalsSince(before.writes), host.routes.writes.length], [[true], before.routes]);
      assert.equal(host.status?.phase, "in-sync");
    });

    it("writes only the differences on restart, after the datastore is in sync", async () => {
      const before = writes();
      dataplane = host.start();
      await host.send(dataplane, ipSet("s:web", "NET", "10.65.0.2/32", "10.66.0.0/16", "10.65.0.9/32"), POLICY);
      await host.advance(20_000);
      assert.equal(writes(), before);
      await host.send(dataplane, PROFILE, POD, IN_SYNC);
      assert.deepEqual(renewalsSince(before), [false, true]);
      assert.deepEqual(kinds(before), ["add-elements"]);
    });

    it("retries a failed initial read before writing anything", async () => {
      const before = writes();
      host.nft.failReads(readError(), 2, "calico");
      dataplane = host.start();
      await host.send(dataplane, ...INITIAL_MESSAGES);
      assert.equal(writes(), before);
      await host.advance(100);
      assert.deepEqual(renewalsSince(before), [true]);
      assert.equal(host.status?.phase, "in-sync");
    });
  });

  it("sends a heartbeat status every 10 s", async () => {
    await host.send(dataplane, ...INITIAL_MESSAGES);
    await host.advance(100);
    host.status = undefined;
    await host.advance(10_000);
    assert.notEqual(host.status, undefined);
  });
});
