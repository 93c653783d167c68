import type { Transaction } from "@bulrush/nftables";
import { CACHE_CHAINS } from "../features/policy/render/recheck/judge-chains.ts";

const CACHE_SETS = ["conn-allowed", "conn-allowed-replies"];

/** Returns true if a transaction empties the verdict cache, whatever else it does. */
export function renewsCache({ operations }: Transaction): boolean {
  const deleted = operations.flatMap((operation) => (operation.kind === "delete-set" ? operation.set : []));
  return CACHE_SETS.every((name) => deleted.includes(name));
}

/** Returns true if a transaction empties the verdict cache and changes nothing else. */
export function isCacheRenewal(transaction: Transaction): boolean {
  const touchesOnlyCache = transaction.operations.every((operation) => {
    if (operation.kind === "delete-set") return CACHE_SETS.includes(operation.set);
    if (operation.kind === "add-set") return CACHE_SETS.includes(operation.set.name);
    return (
      (operation.kind === "flush-chain" || operation.kind === "add-rule") && CACHE_CHAINS.includes(operation.chain)
    );
  });
  return touchesOnlyCache && renewsCache(transaction);
}
