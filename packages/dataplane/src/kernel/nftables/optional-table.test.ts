import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import { NFT_ERROR_CODES, NftError, type TableFamily, type Transaction } from "@bulrush/nftables";
import { describeOperation, type NftFailure } from "@bulrush/nftables/testing";
import type { DataplaneHandle } from "../../api/handle.ts";
import { FakeHost } from "../../testing/fake-host.ts";
import { ipSetDelta } from "../../testing/messages.ts";
import { INITIAL_MESSAGES } from "../../testing/single-pod-fixture.ts";

const WARNING = "warn Skipping nftables table that the kernel keeps rejecting";
const FAILED = "warn Failed to apply nftables transaction";

// In projectcalico/calico#13987 the kernel always rejected the ARP table. That must not block the other tables, which
// share its transaction.
describe("a table that the kernel rejects", () => {
  let host: FakeHost;
  let dataplane: DataplaneHandle;

  beforeEach(() => {
    host = new FakeHost();
    host.routes.setLink(2, "eth0");
    host.routes.setLink(5, "calia");
    dataplane = host.start();
  });

  /** Fails the next `times` transactions that touch our tables in these families, with one error per operation. */
  const reject = (families: readonly TableFamily[], times: number, errnoName = "EOPNOTSUPP"): void => {
    const run = host.nft.run.bind(host.nft);
    let remaining = times;
    host.nft.run = (transaction: Transaction, options): void => {
      const failures = transaction.operations.flatMap((operation, index): NftFailure[] =>
        remaining > 0 && families.includes(operation.table.family)
          ? [{ index, operation: describeOperation(operation), errno: 1, errnoName }]
          : [],
      );
      if (failures.length === 0) return run(transaction, options);
      remaining--;
      throw new NftError("Transaction refused", { code: NFT_ERROR_CODES.refused, op: "Run transaction", failures });
    };
  };

  const count = (line: string): number => host.logs.filter((log) => log === line).length;
  const hasElement = (element: string): boolean =>
    [...(host.table()?.sets.values() ?? [])].some(({ elements }) => new Set(elements).has(element));

  it("is left out if the probe finds no support for its family, and the other tables are programmed", async () => {
    host.missingOptions = ["NF_TABLES_ARP"];
    dataplane = host.start();
    await host.send(dataplane, ...INITIAL_MESSAGES);
    assert.equal(host.table("arp"), undefined);
    assert.match(
      host.rulesetDiff(INITIAL_MESSAGES),
      /^add-table( add-(chain|rule|map|map-elements))+$/,
      "only the ARP table is missing",
    );
    assert.equal(hasElement("10.65.0.8"), false);
    await host.send(dataplane, ipSetDelta("s:web", ["10.65.0.8/32"]));
    await host.advance(1000);
    assert.equal(hasElement("10.65.0.8"), true);
    assert.deepEqual([host.status?.ready, host.fatal, count(FAILED)], [true, [], 0]);
  });

  it("is not skipped after a transient error", async () => {
    reject(["arp"], 5, "EBUSY");
    await host.send(dataplane, ...INITIAL_MESSAGES);
    await host.advance(1000);
    assert.equal(host.rulesetDiff(INITIAL_MESSAGES), "");
    assert.deepEqual([host.status?.ready, count(WARNING), count(FAILED)], [true, 0, 5]);
  });

  it("is not skipped when a policy table is rejected too", async () => {
    reject(["ip", "arp"], 5);
    await host.send(dataplane, ...INITIAL_MESSAGES);
    await host.advance(1000);
    assert.equal(host.rulesetDiff(INITIAL_MESSAGES), "");
    assert.deepEqual([host.status?.ready, count(WARNING), count(FAILED)], [true, 0, 5]);
  });

  for (const rejected of ["ip", "ip6"] as const)
    it(`is fatal if it is the ${rejected} policy table`, async () => {
      reject([rejected], Number.POSITIVE_INFINITY);
      await host.send(dataplane, ...INITIAL_MESSAGES);
      await host.advance(2000);
      assert.deepEqual([host.status?.ready, host.fatal.length, count(FAILED)], [false, 1, 10]);
      assert.equal(host.table(rejected), undefined);
    });

  it("is not skipped if it enforces policy", async () => {
    reject(["ip6"], 5);
    await host.send(dataplane, ...INITIAL_MESSAGES);
    await host.advance(1000);
    assert.equal(host.rulesetDiff(INITIAL_MESSAGES), "");
    assert.deepEqual([host.status?.ready, count(WARNING), count(FAILED)], [true, 0, 5]);
  });
});
