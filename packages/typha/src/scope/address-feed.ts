/**
 * When a pod loses an address, every node must end that address's flows, whatever its scope. Telling every node about
 * every pod at once would undo the savings of scopes, so most changes wait for a periodic broadcast. This module decides
 * which changes cannot wait, and which nodes need them. See docs/design/address-releases.md.
 */
import type { Clock } from "@bulrush/base";
import { AddressLog } from "@bulrush/calc";
import type { AddressChange, KindPosition, KV } from "@bulrush/proto";

/** The address changes to send now, and their recipients. */
export interface AddressPlan {
  readonly changes: readonly AddressChange[];
  /** Whether an address has a new owner, so that a recipient's pacing must not delay the changes. */
  readonly isUrgent: boolean;
  /** Returns whether a node is a recipient. See `ScopedCursor.cleanSequence`. */
  isFor(node: { readonly cleanSequence: number }): boolean;
}

/** Typha's side of address releases. The agent's side is `AddressReleases` in `@bulrush/calc`. */
export class AddressFeed {
  readonly #clock: Pick<Clock, "nowMs">;
  readonly #log = new AddressLog();
  #wasInSync = false;
  /** Only an ack beyond this sequence number shows that a node has received the last release. */
  #releasedAfter = 0;

  constructor(clock: Pick<Clock, "nowMs">) {
    this.#clock = clock;
  }

  /** Whether changes are waiting for the next broadcast. */
  get hasPending(): boolean {
    return this.#log.hasPending;
  }

  /** The position of a node that has received every broadcast so far. */
  get position(): KindPosition | undefined {
    return this.#log.position;
  }

  /** Records the change of a workload endpoint. `next` has no value if the endpoint was deleted. */
  onWorkload(old: KV | undefined, next: KV): void {
    const changedAtMs = this.#wasInSync ? this.#clock.nowMs() : undefined;
    this.#log.onWorkload(old, next, changedAtMs);
  }

  /** Records that `onWorkload` has received the initial state. Later calls do nothing. */
  onInSync(): void {
    if (this.#wasInSync) return;
    this.#wasInSync = true;
    this.#log.finishInitialSync();
  }

  /** Records that `onWorkload` has received every change of a pod up to a datastore revision. */
  onPodRevision(revision: number): void {
    if (this.#wasInSync) this.#log.advance(revision);
  }

  /** Returns the changes that a reconnecting node has missed. A node without a position has missed none. */
  missedSince(position: KindPosition | undefined): readonly AddressChange[] {
    return position === undefined ? [] : this.#log.since(position);
  }

  /**
   * Takes the changes to send with the deltas after `fromSequence`, or returns undefined if all of them can wait. If a
   * broadcast is due, the plan is for every node, even if it has no changes.
   */
  plan(fromSequence: number, isBroadcastDue: boolean): AddressPlan | undefined {
    const { hasHandover } = this.#log;
    const reused = this.#log.takeReused();

    // In a handover, the address has a new owner while every node may still have flows of the previous one.
    if (isBroadcastDue || hasHandover) {
      const changes = this.#log.take(this.#clock.nowMs());
      const hasRelease = changes.some(({ releasedBy }) => releasedBy !== undefined);
      if (hasRelease) this.#releasedAfter = fromSequence;
      return { changes, isUrgent: hasHandover || reused.length > 0, isFor: () => true };
    }

    if (reused.length === 0) return undefined;
    // Only a node that is still deleting the previous owner's flows could delete those of the new owner.
    return { changes: reused, isUrgent: true, isFor: ({ cleanSequence }) => cleanSequence <= this.#releasedAfter };
  }
}
