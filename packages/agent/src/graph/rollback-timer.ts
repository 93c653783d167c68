import type { CancelTimer, Clock } from "@bulrush/base";
import { rollbackOf, type Update, updateInEffect } from "@bulrush/model";

/** Timers do not follow the wall clock when it is set or the host is suspended, so it is read at least this often. */
const MAX_SLEEP_MS = 1000;

/**
 * Reverts unconfirmed policy changes at their deadlines, by this host's clock.
 *
 * Invariant: `#pending` has the updates whose written version `resolve` last returned although they have a deadline.
 */
export class RollbackTimer {
  readonly #clock: Clock;
  readonly #onDue: () => void;
  readonly #pending = new Map<string, Update>();
  #cancel: CancelTimer | undefined;

  /** @param onDue Called when {@link takeDue} may have updates. The timer resumes with that call. */
  constructor(clock: Clock, onDue: () => void) {
    this.#clock = clock;
    this.#onDue = onDue;
  }

  get hasPending(): boolean {
    return this.#pending.size > 0;
  }

  /** Returns the version in effect of each update, and remembers those that will revert. */
  resolve(updates: readonly Update[]): readonly Update[] {
    if (!updates.some((update) => rollbackOf(update) || this.#pending.has(update.path))) return updates;
    const nowMs = this.#clock.nowMs();
    const resolved = updates.map((update) => updateInEffect(update, nowMs));
    for (const update of resolved) {
      if (rollbackOf(update)) this.#pending.set(update.path, update);
      else this.#pending.delete(update.path);
    }
    this.#schedule();
    return resolved;
  }

  /** Forgets the changes whose deadline has passed, and returns the updates that revert them. */
  takeDue(): readonly Update[] {
    const nowMs = this.#clock.nowMs();
    const due = [...this.#pending.values()]
      .map((update) => updateInEffect(update, nowMs))
      .filter((update) => !rollbackOf(update));
    for (const { path } of due) this.#pending.delete(path);
    this.#schedule();
    return due;
  }

  /** Forgets all changes and stops the timer. */
  clear(): void {
    this.#pending.clear();
    this.#schedule();
  }

  #schedule(): void {
    this.#cancel?.();
    if (!this.hasPending) return;
    const waitMs = firstDeadlineMs(this.#pending.values()) - this.#clock.nowMs();
    this.#cancel = this.#clock.after(Math.max(0, Math.min(waitMs, MAX_SLEEP_MS)), this.#onDue);
  }
}

/** Returns the earliest deadline of an unconfirmed change after `afterMs`, or Infinity. Both are Unix milliseconds. */
export function firstDeadlineMs(updates: Iterable<Update>, afterMs = 0): number {
  let first = Infinity;
  for (const update of updates) {
    const deadlineMs = rollbackOf(update)?.deadlineMs ?? 0;
    if (deadlineMs > afterMs) first = Math.min(first, deadlineMs);
  }
  return first;
}
