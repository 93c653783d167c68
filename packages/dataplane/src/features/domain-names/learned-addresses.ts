import { truncate } from "@bulrush/base";
import { type Family, familyOf } from "@bulrush/ip";
import { failedWith, type NftConnection, type SetShape, type TableRef, Transaction } from "@bulrush/nftables";
import { standbyName } from "../../kernel/nftables/table-swap.ts";
import { TABLE_NAME } from "../../kernel/nftables/tables.ts";
import { DOMAIN_SET_PREFIX } from "../policy/render/rule/domain-match.ts";
import { addressKey } from "../policy/render/statements.ts";

/** An address that one pod may reach under one domain name pattern: an element of that pattern's set. */
export interface LearnedAddress {
  readonly set: string;
  /** The pod as `namespace/name`, or a hash of that if it is long. */
  readonly pod: string;
  readonly podAddress: string;
  /** The name that the pod looked up. It is shortened if it is very long. */
  readonly name: string;
  readonly address: string;
  /** Monotonic time in milliseconds at which the kernel removes the element. */
  readonly expiresAtMs: number;
}

/** Limits on the two parts of an element's comment, which holds 253 bytes. */
export const MAX_POD_LENGTH = 120;
const MAX_NAME_LENGTH = 128;

export function keyOf({ address, podAddress, set }: Pick<LearnedAddress, "set" | "podAddress" | "address">): string {
  return `${set} ${podAddress} ${address}`;
}

/**
 * Reads the learned addresses from the kernel, which is their only persistent store. Expiry times are relative to
 * `nowMs`. Throws a NetlinkError.
 */
export function readLearnedAddresses(nft: Pick<NftConnection, "timeoutSets">, nowMs: number): LearnedAddress[] {
  return ([4, 6] as const).flatMap((family) => {
    const { family: tableFamily, name: tableName } = tableOf(family);
    const sets = [tableName, standbyName(tableName)]
      .flatMap((table) => nft.timeoutSets(tableFamily, table))
      .filter(({ name }) => name.startsWith(DOMAIN_SET_PREFIX));
    return sets.flatMap(({ expiring = [], name: set }) =>
      expiring.map(({ comment, element, timeoutMs }) => {
        const [podAddress = "", address = ""] = element.split(" . ");
        const [pod = "", name = ""] = comment.split(" ");
        return { set, pod, podAddress, name, address, expiresAtMs: nowMs + timeoutMs };
      }),
    );
  });
}

/** Deletes the `removed` addresses if they exist, and adds the `added` ones, in one transaction. Throws an NftError. */
export function writeLearnedAddresses(
  run: (transaction: Transaction) => void,
  {
    added = [],
    removed = [],
  }: { readonly added?: readonly LearnedAddress[]; readonly removed?: readonly LearnedAddress[] },
  nowMs: number,
): void {
  const transaction = new Transaction();
  // Adding an element first makes its deletion succeed even if it has expired.
  for (const { elements, set, table } of bySet(removed, () => 60_000))
    transaction.addExpiringElements(table, set, elements).deleteElements(
      table,
      set,
      elements.map(({ element }) => element),
    );
  for (const { elements, set, table } of bySet(added, ({ expiresAtMs }) => Math.max(1, expiresAtMs - nowMs)))
    transaction.addExpiringElements(table, set, elements);
  try {
    run(transaction);
  } catch (error) {
    // An element can still expire between the two operations.
    if (!failedWith(error, "ENOENT")) throw error;
    run(transaction);
  }
}

function bySet(entries: readonly LearnedAddress[], timeoutOf: (entry: LearnedAddress) => number) {
  return [...Map.groupBy(entries, ({ address }) => familyOf(address))].flatMap(([family, ofFamily]) =>
    [...Map.groupBy(ofFamily, ({ set }) => set)].map(([name, members]) => ({
      table: tableOf(family),
      set: { name, key: [addressKey(family), addressKey(family)], interval: false } satisfies SetShape,
      elements: members.map((entry) => ({
        element: `${entry.podAddress} . ${entry.address}`,
        timeoutMs: timeoutOf(entry),
        comment: `${entry.pod} ${truncate(entry.name, MAX_NAME_LENGTH)}`,
      })),
    })),
  );
}

function tableOf(family: Family): TableRef {
  return { family: family === 4 ? "ip" : "ip6", name: TABLE_NAME };
}
