import type { Ack, ProtectionReport } from "@bulrush/proto";

/** The maximum number of unacknowledged marks. Dropping the oldest is safe because acks are cumulative. */
const MAX_PENDING = 1024;

/**
 * Maps marks (client-side sequence numbers that keep increasing across servers) to the current server's sequence
 * numbers. Marks from an earlier epoch are meaningless to that server and are discarded.
 *
 * Invariant: `#pending` is sorted by both mark and sequence number, and all entries belong to `#epoch`.
 */
export class AckTracker {
  /** The protection report to include in every ack, regardless of the server. */
  protection: ProtectionReport | undefined;
  #epoch: string | undefined;
  #nextMark = 1;
  #pending: { readonly mark: number; readonly sequence: number }[] = [];
  #applied: number | undefined;

  /** The last sequence number of the current epoch that the consumer has applied. */
  get applied(): number | undefined {
    return this.#applied;
  }

  /** Returns the ack to send, or undefined if the consumer has applied nothing from the current epoch. */
  message(): Ack | undefined {
    const { applied, protection } = this;
    return applied === undefined ? undefined : { type: "ack", sequence: applied, ...(protection && { protection }) };
  }

  /** Sets the epoch of the new stream. Resets the ack state if the epoch changed. */
  startEpoch(epoch: string): void {
    if (epoch === this.#epoch) return;
    this.#epoch = epoch;
    this.#pending = [];
    this.#applied = undefined;
  }

  /** Allocates a client-side mark for a server sequence number in the current epoch. */
  mark(sequence: number): number {
    const mark = this.#nextMark++;
    if (this.#pending.length >= MAX_PENDING) this.#pending.splice(0, MAX_PENDING / 2);
    this.#pending.push({ mark, sequence });
    return mark;
  }

  /** Records that all updates up to `mark` are applied. Returns whether the applied sequence number changed. */
  ack(mark: number): boolean {
    const covered = this.#pending.findLastIndex((entry) => entry.mark <= mark);
    const sequence = this.#pending[covered]?.sequence;
    if (sequence === undefined) return false;
    this.#pending.splice(0, covered + 1);
    if (sequence === this.#applied) return false;
    this.#applied = sequence;
    return true;
  }
}
