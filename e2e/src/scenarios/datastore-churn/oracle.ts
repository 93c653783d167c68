import type { SyncStatus, UpdateType } from "@bulrush/model";

/** An update that a syncer emitted for one key. */
export interface ObservedUpdate {
  readonly path: string;
  readonly type: UpdateType;
  /** Hash of the value's content, or undefined for a deletion. */
  readonly hash: string | undefined;
  /** ID of the write that produced the value, or undefined if the value has no field that carries the ID. */
  readonly mark: number | undefined;
}

/** One entry in a key's write history: the ID (mark) of a write, or a deletion. */
type Step = number | "deleted";

interface KnownValue {
  readonly hash: string;
}

/** The output of one syncer so far, tracked for comparison with the write history. */
interface Syncer {
  readonly name: string;
  readonly known: Map<string, KnownValue>;
  /** For each key, the earliest index in its write history that can explain the syncer's latest update. */
  readonly positions: Map<string, number>;
  status: SyncStatus | undefined;
  updateCount: number;
}

const MAX_VIOLATIONS = 50;

/**
 * Records the write history of each key and checks that syncer updates are consistent with it.
 *
 *     history:  7, 9, deleted, 12
 *     emitted:  new 7, deleted, new 12         valid: writes may be coalesced
 *     emitted:  new 7, updated 9, updated 12   valid
 *     emitted:  new 12, deleted                invalid: spurious deletion
 *     emitted:  new 9, updated 7               invalid: stale value
 *
 * A write is recorded before its request is sent, because the response may be lost or arrive after the syncer's update.
 * {@link ChurnOracle.differences} checks the final state once writes have stopped.
 *
 * Invariant: a syncer's position in a key's history never moves backward.
 */
export class ChurnOracle {
  /** Descriptions of the first 50 consistency violations. */
  readonly violations: string[] = [];
  readonly #steps = new Map<string, Step[]>();
  readonly #syncers: readonly Syncer[];

  constructor(names: readonly string[]) {
    this.#syncers = names.map((name) => ({
      name,
      known: new Map(),
      positions: new Map(),
      status: undefined,
      updateCount: 0,
    }));
  }

  /**
   * Records that the keys in `paths` are about to be written. `mark` identifies the write. From now on, the test
   * accepts syncer updates that carry this mark for those keys.
   */
  recordWrite(paths: readonly string[], mark: number): void {
    for (const path of paths) this.#stepsOf(path).push(mark);
  }

  /** Records an upcoming deletion of these keys. */
  recordDelete(paths: readonly string[]): void {
    for (const path of paths) this.#stepsOf(path).push("deleted");
  }

  /** Returns the number of updates that a syncer has emitted, including deletions. */
  updateCount(syncer: number): number {
    return this.#syncers[syncer]?.updateCount ?? 0;
  }

  statusOf(syncer: number): SyncStatus | undefined {
    return this.#syncers[syncer]?.status;
  }

  onStatus(index: number, status: SyncStatus): void {
    const syncer = this.#syncer(index);
    if (syncer.status === undefined && status !== "wait-for-ready")
      this.#addViolation(syncer, `started with status ${status}`);
    if (syncer.status === status) this.#addViolation(syncer, `reported status ${status} twice`);
    syncer.status = status;
  }

  onUpdate(index: number, update: ObservedUpdate): void {
    const syncer = this.#syncer(index);
    const { path, type, hash } = update;
    syncer.updateCount++;
    if (syncer.status === undefined || syncer.status === "wait-for-ready")
      this.#addViolation(syncer, `emitted ${path} while its status was ${syncer.status ?? "none"}`);
    const expected = hash === undefined ? "deleted" : syncer.known.has(path) ? "updated" : "new";
    if (type !== expected) this.#addViolation(syncer, `emitted ${path} as ${type}, expected ${expected}`);
    if (hash === undefined) {
      if (!syncer.known.delete(path)) this.#addViolation(syncer, `deleted ${path}, which it never emitted`);
      this.#checkDelete(syncer, path);
    } else {
      syncer.known.set(path, { hash });
      this.#checkValue(syncer, update);
    }
  }

  /** Compares a syncer's state with `expected` (key path to content hash) and returns up to ten differences. */
  differences(index: number, expected: ReadonlyMap<string, string>): string[] {
    const { known } = this.#syncer(index);
    const out: string[] = [];
    for (const [path, hash] of expected) {
      const actual = known.get(path);
      if (actual === undefined) out.push(`missing: ${path}`);
      else if (actual.hash !== hash) out.push(`stale: ${path}`);
    }
    for (const path of known.keys()) if (!expected.has(path)) out.push(`unexpected: ${path}`);
    return out.slice(0, 10);
  }

  #checkValue(syncer: Syncer, { path, mark }: ObservedUpdate): void {
    const steps = this.#steps.get(path);
    if (steps === undefined) return; // Built-in objects have no write history.
    const position = syncer.positions.get(path) ?? -1;
    // If the syncer's update has no write ID, several recorded writes may have caused it. Assume the earliest possible
    // write, so that later updates are not wrongly reported as stale.
    const matches = (step: Step): boolean => (mark === undefined ? step !== "deleted" : step === mark);
    const next = steps.findIndex((step, i) => i >= position && matches(step));
    if (next >= 0) {
      syncer.positions.set(path, next);
      return;
    }
    const isStale = steps.some(matches);
    this.#addViolation(
      syncer,
      isStale ? `emitted a stale value: ${path} ${mark}` : `emitted a value that was never written: ${path} ${mark}`,
    );
  }

  #checkDelete(syncer: Syncer, path: string): void {
    const position = syncer.positions.get(path) ?? -1;
    const next = (this.#steps.get(path) ?? []).findIndex((step, i) => i > position && step === "deleted");
    if (next < 0) this.#addViolation(syncer, `deleted ${path}, which still exists`);
    else syncer.positions.set(path, next);
  }

  #syncer(index: number): Syncer {
    const syncer = this.#syncers[index];
    if (syncer === undefined) throw new Error(`Unknown syncer index ${index}`);
    return syncer;
  }

  #stepsOf(path: string): Step[] {
    let steps = this.#steps.get(path);
    if (steps === undefined) this.#steps.set(path, (steps = []));
    return steps;
  }

  #addViolation({ name }: Syncer, text: string): void {
    if (this.violations.length < MAX_VIOLATIONS) this.violations.push(`${name} ${text}`);
  }
}
