import type { TableRef } from "../operation.ts";
import type { TableReadback } from "../readback.ts";
import type { TableState } from "../state.ts";
import { Transaction } from "../transaction.ts";
import { planChains } from "./plan-chains.ts";
import { planMaps, planSets } from "./plan-sets.ts";

/**
 * Returns the transaction that changes `current` into `desired`, deleting all other objects in the table. The
 * transaction is empty if nothing differs. This function does no I/O.
 *
 * If the table is dormant, the first operation reactivates it. The kernel rejects new base chains in the same batch, so
 * the caller must run that operation first, in a separate transaction.
 *
 * The order of operations keeps every reference valid at every step, as the kernel requires:
 *
 * 1. Create the table and new chains, so that jump targets exist.
 * 2. Delete changed rules and map elements, which releases their references.
 * 3. Delete obsolete or incompatible maps, sets and chains.
 * 4. Recreate base chains, and create sets and maps.
 * 5. Delete and then add set elements, because interval sets reject overlaps.
 * 6. Add map elements and rules.
 *
 * @param current The last written state, a readback, or `undefined` if the table does not exist. Objects are compared
 * by identity first, so reuse unchanged chains, sets and rules.
 * @param transaction A transaction to append to, so that several tables can share one batch.
 * @throws NftError `NFT_INVALID` if a compared rule cannot be encoded.
 */
export function planTable(
  desired: TableState,
  current: TableState | TableReadback | undefined,
  transaction: Transaction = new Transaction(),
): Transaction {
  const table: TableRef = { family: desired.family, name: desired.name };
  if (current === undefined) transaction.addTable(table);
  else if ("dormant" in current && current.dormant) transaction.addTable(table, false);
  const sets = planSets(desired, current);
  const maps = planMaps(desired, current);
  const recreated = new Set([...sets, ...maps].filter((plan) => plan.recreate).map((plan) => plan.shape.name));
  const chains = planChains(desired, current, recreated);

  // 1. Create the jump targets.
  for (const chain of chains) if (chain.action === "create") transaction.addChain(table, chain.name, chain.base);

  // 2. Release the references of changed rules and map elements.
  for (const chain of chains) {
    if (chain.flush) transaction.flushChain(table, chain.name);
    else for (const handle of chain.removed) transaction.deleteRule(table, chain.name, handle);
  }
  for (const map of maps) if (!map.recreate) transaction.deleteMapElements(table, map.shape, map.removed);

  // 3. Delete objects. Maps go first, because their elements hold references to chains.
  for (const map of maps) if (map.recreate) transaction.deleteMap(table, map.shape.name);
  for (const name of current?.maps.keys() ?? []) if (!desired.maps.has(name)) transaction.deleteMap(table, name);
  for (const set of sets) if (set.recreate) transaction.deleteSet(table, set.shape.name);
  for (const name of current?.sets.keys() ?? []) if (!desired.sets.has(name)) transaction.deleteSet(table, name);
  for (const chain of chains)
    if (chain.action === "delete" || chain.action === "recreate") transaction.deleteChain(table, chain.name);

  // 4. Create objects, now that their names are free.
  for (const { action, base, name } of chains)
    if (action === "recreate" || action === "update-policy") transaction.addChain(table, name, base);
  for (const set of sets) if (set.create || set.recreate) transaction.addSet(table, set.shape);
  for (const map of maps) if (map.create || map.recreate) transaction.addMap(table, map.shape);

  // 5. Update set elements.
  for (const set of sets) {
    if (!set.recreate) transaction.deleteElements(table, set.shape, set.removed);
    transaction.addElements(table, set.shape, set.added);
  }

  // 6. Add map elements and rules, now that everything they refer to exists.
  for (const map of maps) transaction.addMapElements(table, map.shape, map.added);
  for (const chain of chains) for (const rule of chain.added) transaction.addRule(table, chain.name, rule);
  return transaction;
}
