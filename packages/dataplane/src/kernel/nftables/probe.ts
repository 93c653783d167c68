import { CodedError } from "@bulrush/base";
import {
  type NftConnection,
  NftError,
  type Statement,
  type TableFamily,
  type TableRef,
  Transaction,
} from "@bulrush/nftables";

/**
 * Tests whether the kernel accepts the operations that `build` adds to an empty table. The transaction ends with an
 * operation that always fails, so nothing is written. Returns `undefined` if it failed for an unrelated reason.
 */
export function probe(
  nft: NftConnection,
  family: TableFamily,
  build: (transaction: Transaction, table: TableRef) => void,
): boolean | undefined {
  const table = { family, name: "calico-probe" };
  // The table is dormant, because the rollback of a registered hook would drop all queued packets.
  const transaction = new Transaction().addTable(table, true);
  build(transaction, table);
  const sentinel = transaction.operations.length;
  try {
    nft.run(transaction.deleteChain(table, "none"));
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    const rejected = error instanceof NftError ? error.failures.filter(({ index }) => index >= 0) : [];
    if (rejected.length > 0) return rejected.every(({ index }) => index === sentinel);
  }
  return undefined;
}

export type QueueStatement = Extract<Statement, { kind: "queue" }>;

/** Returns the statement by which this kernel sends packets to an NFQUEUE, with `bypass` set, if it has one. */
export function probeQueue(nft: NftConnection, queue: number): QueueStatement | undefined {
  return [false, true]
    .map((xt): QueueStatement => ({ kind: "queue", queue, bypass: true, xt }))
    .find((statement) =>
      probe(nft, "inet", (transaction, table) => {
        transaction.addChain(table, "probe").addRule(table, "probe", { statements: [statement] });
      }),
    );
}
