import type { CpuClock } from "@bulrush/base";
import type { NftConnection, TableReadback } from "@bulrush/nftables";
import { type DesiredSet, LARGE_SET_ELEMENTS } from "./desired-set.ts";
import type { DesiredTable } from "./desired-table.ts";

/** One step of a drift check ends with the set that brings it to this number of elements. */
const ELEMENTS_PER_STEP = 32_768;
/** Milliseconds between steps per millisecond of CPU time that a step uses. */
const IDLE_RATIO = 2;

/** The kernel's elements of the large sets that were found to differ from the desired ones. */
export type DifferingSets = ReadonlyMap<DesiredSet, ReadonlySet<string>>;

/**
 * Reads large sets back separately from their tables. The read of a table must start again whenever that table
 * changes, so it has to be short. A drift check reads the sets in steps, between which updates are applied.
 */
export class LargeSetReader {
  readonly #nft: NftConnection;
  readonly #clock: CpuClock;
  readonly #unchecked = new Map<DesiredSet, DesiredTable>();
  #idleUntilMs = 0;

  constructor(nft: NftConnection, clock: CpuClock) {
    this.#nft = nft;
    this.#clock = clock;
  }

  /** The monotonic time at which {@link step} should be called again, or undefined if no check is in progress. */
  get nextStepAtMs(): number | undefined {
    return this.#unchecked.size === 0 ? undefined : this.#idleUntilMs;
  }

  /** Reads every large set now. Throws a NetlinkError if one cannot be read. */
  readAll(tables: readonly DesiredTable[]): DifferingSets {
    return this.#read(largeSetsOf(tables));
  }

  /** Starts a drift check. Sets that an earlier check has not reached yet come first. */
  queue(tables: readonly DesiredTable[]): void {
    for (const [set, table] of largeSetsOf(tables)) this.#unchecked.set(set, table);
  }

  /**
   * Reads the next queued sets, if a step is due. All desired changes must have been applied. Throws a NetlinkError if a
   * set cannot be read; the check then continues with the next one.
   */
  step(): DifferingSets {
    if (this.#clock.monotonicMs() < (this.nextStepAtMs ?? Infinity)) return new Map();
    const startCpuMs = this.#clock.cpuMs();
    const differing = this.#read(this.#dequeue());
    const cpuMs = this.#clock.cpuMs() - startCpuMs;
    this.#idleUntilMs = this.#clock.monotonicMs() + cpuMs * IDLE_RATIO;
    return differing;
  }

  *#dequeue(): Generator<readonly [DesiredSet, DesiredTable]> {
    let elements = 0;
    for (const [set, table] of this.#unchecked) {
      this.#unchecked.delete(set);
      if (!set.isApplied) continue;
      yield [set, table];
      if ((elements += set.size) >= ELEMENTS_PER_STEP) return;
    }
  }

  #read(sets: Iterable<readonly [DesiredSet, DesiredTable]>): DifferingSets {
    const differing = new Map<DesiredSet, ReadonlySet<string>>();
    for (const [set, { family, name }] of sets) {
      const actual = this.#nft.setElements(family, name, set.name) ?? new Set<string>();
      if (actual.size !== set.size || !actual.isSubsetOf(set.state().elements)) differing.set(set, actual);
    }
    return differing;
  }
}

/**
 * Reads a table but not the elements of its large sets, which are reported as desired unless they are in `differing`.
 * The sets that are not desired are reported as empty.
 */
export function readWithoutLargeSets(
  nft: NftConnection,
  table: DesiredTable,
  differing: DifferingSets,
): TableReadback | undefined {
  return nft.readTable(table.family, table.name, (name) => {
    const set = table.liveSet(name);
    if (set === undefined) return new Set();
    return set.size < LARGE_SET_ELEMENTS ? undefined : (differing.get(set) ?? set.state().elements);
  });
}

function* largeSetsOf(tables: readonly DesiredTable[]): Generator<readonly [DesiredSet, DesiredTable]> {
  for (const table of tables)
    for (const set of table.liveSets()) if (set.size >= LARGE_SET_ELEMENTS) yield [set, table];
}

/** Makes `NftConnection.readTable()` skip the elements of every set. */
export const withoutElements = (): ReadonlySet<string> => new Set();
