import { assert, getOrInsert } from "@bulrush/base";
import type { ToDataplane } from "@bulrush/proto";
import type { ActiveIpSet, MemberListener } from "../sets/active-ip-set.ts";
import { sortedKeys } from "./pending-table.ts";

interface Delta {
  readonly added: Set<string>;
  readonly removed: Set<string>;
}

/**
 * Buffers IP set changes until the next flush. The members of a new set are read at flush time and are not buffered.
 * Adding and removing the same member between flushes cancels out.
 */
export class PendingIpSets implements MemberListener {
  /** New IP sets to send to the dataplane, by ID. They are sent in full, so no member changes are queued for them. */
  readonly #added = new Map<string, ActiveIpSet>();
  /** IDs of previously sent IP sets to remove. Disjoint from `#added`. */
  readonly #removed = new Set<string>();
  readonly #deltas = new Map<string, Delta>();
  readonly #sent = new Set<string>();

  onSetAdded(set: ActiveIpSet): void {
    const { id } = set;
    assert(!this.#added.has(id), () => `IP set ${id} was added twice`);
    assert(!this.#sent.has(id) || this.#removed.has(id), () => `Cannot add IP set ${id}: already sent`);
    // The full update replaces any pending removal of the same IP set.
    this.#removed.delete(id);
    this.#added.set(id, set);
  }

  onSetRemoved(set: ActiveIpSet): void {
    const { id } = set;
    assert(this.#added.has(id) || (this.#sent.has(id) && !this.#removed.has(id)), () => `IP set ${id} is not known`);
    this.#added.delete(id);
    this.#deltas.delete(id);
    if (this.#sent.has(id)) this.#removed.add(id);
  }

  flushAdded(sink: (message: ToDataplane) => void): void {
    for (const id of sortedKeys(this.#added)) {
      const set = this.#added.get(id) as ActiveIpSet;
      sink({ msg: "IPSetUpdate", id, members: set.visibleMembers(), type: set.type });
      this.#sent.add(id);
    }
    this.#added.clear();
  }

  flushDeltas(sink: (message: ToDataplane) => void): void {
    for (const id of sortedKeys(this.#deltas)) {
      const { added, removed } = this.#deltas.get(id) as Delta;
      if (added.size + removed.size === 0) continue;
      sink({ msg: "IPSetDeltaUpdate", id, added_members: [...added], removed_members: [...removed] });
    }
    this.#deltas.clear();
  }

  flushRemoved(sink: (message: ToDataplane) => void): void {
    for (const id of [...this.#removed].sort()) {
      sink({ msg: "IPSetRemove", id });
      this.#sent.delete(id);
    }
    this.#removed.clear();
  }

  onMember({ id }: ActiveIpSet, member: string, change: 1 | -1): void {
    if (this.#added.has(id)) return;
    assert(
      this.#sent.has(id) && !this.#removed.has(id),
      () => `Cannot update member ${member}: IP set ${id} is not known`,
    );
    const delta = getOrInsert(this.#deltas, id, () => ({ added: new Set<string>(), removed: new Set<string>() }));
    const undo = change > 0 ? delta.removed : delta.added;
    if (!undo.delete(member)) (change > 0 ? delta.added : delta.removed).add(member);
  }
}
