import { formatKey, type Policy, type Update } from "@bulrush/model";
import type { PolicyVersion, Rollout, RolloutRequest } from "@bulrush/proto/admin";
import type { SnapshotCache } from "../cache/snapshot-cache.ts";

/** Changes of policy rejections that are remembered. A caller with an older cursor gets `changed: null`. */
const MAX_CHANGES = 1000;

/**
 * Records which revision of each policy is in the cache, and since which sequence number. The cache itself keeps the
 * old revision if an update leaves the value unchanged.
 *
 * Invariant: `#changed` has the policies whose rejection changed, oldest first. Its first entry has number `#offset`.
 */
export class PolicyVersions {
  readonly #cache: SnapshotCache;
  readonly #versions = new Map<string, PolicyVersion>();
  readonly #changed: string[] = [];
  #offset = 0;

  constructor(cache: SnapshotCache) {
    this.#cache = cache;
  }

  /** Call right after the cache has published `updates`. */
  onPublished(updates: readonly Update[]): void {
    const { head } = this.#cache;
    for (const { key, path, value, revision, type, rejection: problem } of updates) {
      // A tier can affect any policy. Skipping a number makes every cursor too old.
      if (key.type === "Tier" && type !== "updated") this.#offset += this.#changed.splice(0).length + 1;
      if (key.type !== "Policy") continue;
      const before = this.#versions.get(path);
      const isNewValue = before === undefined || head.snapshot.get(path)?.value === value;
      const sequence = isNewValue ? head.sequence : before.sequence;
      if (value === undefined) this.#versions.delete(path);
      else this.#versions.set(path, { revision, sequence, problem });
      if (problem !== before?.problem) this.#changed.push(path);
    }
    this.#offset += this.#changed.splice(0, this.#changed.length - MAX_CHANGES).length;
  }

  view({ policies, cursor = "" }: RolloutRequest): Pick<Rollout, "policies" | "cursor" | "changed"> {
    const { epoch } = this.#cache;
    const start = cursor.startsWith(`${epoch}/`) ? Number(cursor.slice(epoch.length + 1)) - this.#offset : -1;
    return {
      policies: Object.fromEntries(policies.flatMap((path) => this.#entry(path))),
      cursor: `${epoch}/${this.#offset + this.#changed.length}`,
      changed: start >= 0 ? this.#changed.slice(start) : null,
    };
  }

  #entry(path: string): [string, PolicyVersion][] {
    const { snapshot } = this.#cache.head;
    const version = this.#versions.get(path);
    const policy = snapshot.get(path)?.value as Policy | undefined;
    if (version === undefined || policy === undefined) return [];
    const { tier, rollback: change } = policy;
    const hasTier = snapshot.get(formatKey({ type: "Tier", name: tier })) !== undefined;
    const problem = version.problem ?? (hasTier ? undefined : `Tier ${tier} does not exist`);
    const rollback = change && { deadlineMs: change.deadlineMs, hasPrevious: change.previous !== undefined };
    return [[path, { ...version, problem, rollback }]];
  }
}
