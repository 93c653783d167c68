import { maxOf } from "@bulrush/base";
import { SYNCER_TYPES } from "@bulrush/proto";
import type { ServerLoad } from "@bulrush/proto/admin";

/** A type counts if at least this share of the nodes open it. Rarer types together fit in the limit's 20% headroom. */
const MIN_SHARE = 0.05;
/**
 * How long complete counts must stay lower before the multiplier follows, so that a restart of agents cannot lower it.
 */
const STABLE_MS = 600_000;

type Load = Pick<ServerLoad, "nodeTypes" | "syncerTypes">;

/**
 * Determines how many stream types nodes open. The number rises at once. It falls only after ten minutes of counts
 * that include every replica.
 *
 * Replicas agree because each uses the highest `counted` of all. `counted` never depends on another replica's
 * `counted`, or two replicas would keep echoing an outdated value to each other.
 */
export class StreamTypes {
  /** Undefined until the first complete count. */
  #counted: number | undefined;
  /** Undefined until this or another replica has made a complete count. */
  #multiplier: number | undefined;
  /** The start and the highest value of the current run of lower counts. */
  #lower: { readonly sinceMs: number; readonly highest: number } | undefined;

  get counted(): number | undefined {
    return this.#counted;
  }

  /** The multiplier of the connection limit. Until some replica has counted, it assumes that nodes open every type. */
  get multiplier(): number {
    return this.#multiplier ?? SYNCER_TYPES.length;
  }

  /** Takes the load of every replica, or undefined for a replica that does not respond. `nowMs` is monotonic. */
  update(loads: readonly (Load | undefined)[], nowMs: number): void {
    const isComplete = !loads.includes(undefined);
    const seen = countCommonTypes(loads);
    const counted = this.#counted;
    if (counted !== undefined && isComplete && seen > 0 && seen < counted) {
      this.#lower = { sinceMs: this.#lower?.sinceMs ?? nowMs, highest: Math.max(seen, this.#lower?.highest ?? 0) };
      if (nowMs - this.#lower.sinceMs >= STABLE_MS) {
        this.#counted = this.#lower.highest;
        this.#lower = undefined;
      }
    } else {
      this.#lower = undefined;
      if (isComplete || counted !== undefined) this.#counted = Math.max(1, seen, counted ?? 0);
    }
    const highestCounted = Math.max(this.#counted ?? 0, maxOf(loads.map((load) => load?.syncerTypes ?? 0)));
    if (highestCounted === 0) return;
    const highest = Math.max(seen, highestCounted);
    this.#multiplier = isComplete ? highest : Math.max(highest, this.#multiplier ?? 0);
  }
}

function countCommonTypes(loads: readonly (Load | undefined)[]): number {
  const nodes = SYNCER_TYPES.map((type) => loads.reduce((sum, load) => sum + (load?.nodeTypes[type] ?? 0), 0));
  return nodes.filter((count) => count > 0 && count >= MIN_SHARE * maxOf(nodes)).length;
}
