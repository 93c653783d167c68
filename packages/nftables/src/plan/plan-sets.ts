import type { MapShape, SetShape } from "../operation.ts";
import type { MapReadback, SetReadback, TableReadback } from "../readback.ts";
import type { SetState, TableState, VerdictMapState } from "../state.ts";
import type { Verdict } from "../statement.ts";
import { formatNftVerdict } from "../wire/data-value.ts";

/** The changes to apply to one desired set. */
interface SetPlan<Shape = SetShape, Element = string> {
  readonly shape: Shape;
  /** Whether the set is missing and must be created. */
  readonly create: boolean;
  /** Whether the set must be recreated because its type or size differs. If so, `added` lists all elements. */
  readonly recreate: boolean;
  readonly added: readonly Element[];
  readonly removed: readonly string[];
}

/** The changes to apply to one desired verdict map. A key whose verdict changes is both removed and added. */
type MapPlan = SetPlan<MapShape, readonly [key: string, verdict: Verdict]>;

type Current = TableState | TableReadback | undefined;

/** Returns a plan for each desired set that is missing or differs. */
export function planSets(desired: TableState, current: Current): SetPlan[] {
  return [...desired.sets.values()].flatMap((set) => planSet(set, current?.sets.get(set.name)) ?? []);
}

function planSet(desired: SetState, current: SetState | SetReadback | undefined): SetPlan | undefined {
  if (desired === current) return undefined;
  const shape = shapeOf(desired);
  if (current === undefined) return { shape, create: true, recreate: false, added: [...desired.elements], removed: [] };
  if (!sameShape(desired, current))
    return { shape, create: false, recreate: true, added: [...desired.elements], removed: [] };
  if (desired.elements === current.elements) return undefined;
  const { added, removed } = difference(desired.elements, current.elements);
  if (added.length === 0 && removed.length === 0) return undefined;
  return { shape, create: false, recreate: false, added, removed };
}

function shapeOf(set: SetState): SetShape {
  const { name, key, interval, size, timeout } = set;
  return { name, key, interval, ...(timeout && { timeout }), ...(size === undefined ? {} : { size }) };
}

function sameShape(desired: SetState, current: SetState | SetReadback): boolean {
  return (
    desired.interval === current.interval &&
    desired.size === current.size &&
    desired.timeout === current.timeout &&
    desired.key.join() === current.key?.join()
  );
}

function difference(
  desired: ReadonlySet<string>,
  current: ReadonlySet<string>,
): { readonly added: string[]; readonly removed: string[] } {
  const added: string[] = [];
  const removed: string[] = [];
  for (const element of desired) if (!current.has(element)) added.push(element);
  // If the set grew by exactly the number of added elements, nothing was removed, so skip the search for removals.
  if (current.size + added.length !== desired.size)
    for (const element of current) if (!desired.has(element)) removed.push(element);
  return { added, removed };
}

/** Returns a plan for each desired verdict map that is missing or differs. */
export function planMaps(desired: TableState, current: Current): MapPlan[] {
  return [...desired.maps.values()].flatMap((map) => planMap(map, current?.maps.get(map.name)) ?? []);
}

function planMap(desired: VerdictMapState, current: VerdictMapState | MapReadback | undefined): MapPlan | undefined {
  if (desired === current) return undefined;
  const shape: MapShape = { name: desired.name, key: desired.key };
  if (current === undefined) return { shape, create: true, recreate: false, added: [...desired.elements], removed: [] };
  if (desired.key !== current.key)
    return { shape, create: false, recreate: true, added: [...desired.elements], removed: [] };
  if (desired.elements === current.elements) return undefined;
  const added: [string, Verdict][] = [];
  const removed: string[] = [];
  for (const [key, verdict] of desired.elements) {
    const existing = current.elements.get(key);
    if (existing === verdict) continue;
    if (existing !== undefined && formatNftVerdict(verdict) === formatNftVerdict(existing)) continue;
    // The kernel cannot update a verdict in place, so delete the existing element first.
    if (existing !== undefined) removed.push(key);
    added.push([key, verdict]);
  }
  for (const key of current.elements.keys()) if (!desired.elements.has(key)) removed.push(key);
  if (added.length === 0 && removed.length === 0) return undefined;
  return { shape, create: false, recreate: false, added, removed };
}
