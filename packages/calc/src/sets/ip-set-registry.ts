import { assert, getOrInsert } from "@bulrush/base";
import type { PendingIpSets } from "../sequencer/pending-ip-sets.ts";
import { ActiveIpSet } from "./active-ip-set.ts";
import type { IpSetSpec } from "./ip-set-spec.ts";
import { indexFor, type MemberIndex, type MemberIndexes } from "./member-index.ts";
import type { ServiceIndex } from "./service-index.ts";

/** The indexes that populate IP sets. */
interface Indexes extends MemberIndexes {
  readonly services: ServiceIndex;
}

interface Entry {
  readonly spec: IpSetSpec;
  count: number;
  set: ActiveIpSet | undefined;
}

/**
 * Reference-counts the IP sets that active policies and profiles use. Sets are created and removed only on `flush`, so
 * a set that loses its last reference and gains another between flushes is not rebuilt.
 *
 * Invariant: after a flush, an IP set exists exactly when it has more `retain` calls than `release` calls.
 */
export class IpSetRegistry {
  readonly #entries = new Map<string, Entry>();
  readonly #dirty = new Set<Entry>();
  readonly #pending: PendingIpSets;
  readonly #indexes: Indexes;

  constructor(pending: PendingIpSets, indexes: Indexes) {
    this.#pending = pending;
    this.#indexes = indexes;
  }

  retain(spec: IpSetSpec): void {
    const entry = getOrInsert(this.#entries, spec.id, () => ({ spec, count: 0, set: undefined }));
    if (entry.count++ === 0) this.#dirty.add(entry);
  }

  release(id: string): void {
    const entry = this.#entries.get(id);
    assert(entry !== undefined && entry.count > 0, () => `IP set ${id} was released more often than retained`);
    if (--entry.count === 0) this.#dirty.add(entry);
  }

  /** Returns the definition of an IP set, or `undefined` if the set is not in use. */
  specOf(id: string): IpSetSpec | undefined {
    return this.#entries.get(id)?.spec;
  }

  /** Creates newly referenced IP sets, removes unreferenced sets and updates the members of the others. */
  flush(): void {
    const { local, members, nodes, services } = this.#indexes;
    const added = new Map<MemberIndex, ActiveIpSet[]>([members, local, nodes].map((index) => [index, []]));
    for (const entry of this.#dirty) {
      const { spec } = entry;
      if (entry.count > 0 && entry.set === undefined) {
        const set = new ActiveIpSet(spec, this.#pending);
        entry.set = set;
        this.#pending.onSetAdded(set);
        if (spec.kind === "service") services.addSet(set);
        else added.get(indexFor(this.#indexes, spec))?.push(set);
      } else if (entry.count === 0) {
        this.#entries.delete(spec.id);
        if (entry.set === undefined) continue;
        if (spec.kind === "service") services.removeSet(entry.set);
        else indexFor(this.#indexes, spec).removeSet(entry.set);
        this.#pending.onSetRemoved(entry.set);
      }
    }
    this.#dirty.clear();
    for (const [index, sets] of added) index.flush(sets);
    services.flush();
  }
}
