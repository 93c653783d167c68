import type { TableReadback } from "../readback.ts";
import type { FlowtableState, TableState } from "../state.ts";
import type { SetPlan } from "./plan-sets.ts";

/** The flowtable changes for a table. A flowtable in `recreated` is also listed in `removed` and `added`. */
export interface FlowtablePlans {
  readonly removed: readonly string[];
  readonly added: readonly string[];
  readonly recreated: readonly string[];
}

/** Returns a key for a flowtable that cannot collide with set and map names, which contain no spaces. */
export function flowtableKey(name: string): string {
  return `flowtable ${name}`;
}

export function planFlowtables(
  desired: TableState,
  current: TableState | TableReadback | undefined,
  sets: readonly SetPlan[],
): FlowtablePlans {
  const removed: string[] = [];
  const added: string[] = [];
  const recreated: string[] = [];
  for (const name of current?.flowtables?.keys() ?? []) if (desired.flowtables?.has(name) !== true) removed.push(name);
  for (const flowtable of desired.flowtables?.values() ?? []) {
    const present = current?.flowtables?.get(flowtable.name);
    if (present === undefined) added.push(flowtable.name);
    else if (("isSupported" in present && !present.isSupported) || gainsExceptions(flowtable, sets))
      recreated.push(flowtable.name);
  }
  return { removed: [...removed, ...recreated], added: [...added, ...recreated], recreated };
}

function gainsExceptions({ except }: FlowtableState, sets: readonly SetPlan[]): boolean {
  return sets.some(({ added, shape }) => shape.name === except && added.length > 0);
}
