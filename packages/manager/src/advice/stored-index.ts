import { getOrInsert, setOrDelete } from "@bulrush/base";
import type { Key, NetworkSet, Update, Value, WorkloadEndpoint } from "@bulrush/model";
import type { ClusterState } from "../cluster-state.ts";

/**
 * A `member` is an endpoint or a network set, reduced to what lint reads. The scope of `host` and `hostEndpoint` is the
 * node, with the shared settings under "". That of the other groups is the namespace, or "" if there is none.
 */
type Group = "member" | "set" | "host" | "hostEndpoint" | "slice" | "policy" | "service" | "tier" | "pool";

/** A key path, or a group in one scope or in all. */
export type Ref = string | readonly [group: Group, scope?: string];

/** Reads part of the cluster's state: at most `limit` keys, and none for a path that does not exist. */
export type ReadStored = (refs: Iterable<Ref>, limit?: number) => Promise<Update[]>;

/**
 * Indexes the cluster's state by namespace, so that a review reads only what concerns its object.
 *
 * Invariant: `#groups` has the keys of the state, by group, scope and path, and has no empty scope.
 */
export class StoredIndex {
  /** Whether the state has been complete. It stays usable while Typha is unreachable. */
  isLoaded = false;
  readonly #groups = new Map<Group, Map<string, Map<string, Update>>>();
  /** The results of `#templatesOf` for the scopes that have not changed since it began. */
  readonly #templates = new WeakMap<object, { complete?: readonly Update[] }>();
  readonly #state: ClusterState;

  constructor(state: ClusterState) {
    this.#state = state;
    state.subscribe({
      onUpdates: (updates) => {
        for (const update of updates)
          for (const [group, scope] of locate(update.key)) this.#apply(update, group, scope);
      },
      onStatusUpdated: (status) => (this.isLoaded ||= status === "in-sync"),
    });
  }

  /**
   * Yields at most `limit` keys, and undefined for each step that finds none, so that the caller can pause after any
   * small amount of work. The state may change in between.
   */
  *read(refs: Iterable<Ref>, limit = Infinity): Generator<Update | undefined, undefined> {
    let count = 0;
    for (const ref of refs)
      for (const update of typeof ref === "string" ? [this.#state.get(ref)] : this.#readGroup(...ref)) {
        yield update;
        if (update !== undefined && ++count >= limit) return;
      }
  }

  *#readGroup(group: Group, only?: string): Generator<Update | undefined> {
    const scopes = this.#groups.get(group);
    for (const scope of only === undefined
      ? (scopes?.values() ?? [])
      : [scopes?.get(only) ?? new Map<string, Update>()])
      yield* group === "member" ? this.#templatesOf(scope) : scope.values();
  }

  /** Yields one of each set of members that no selector or named port can tell apart, such as the replicas of a pod. */
  *#templatesOf(members: ReadonlyMap<string, Update>): Generator<Update | undefined> {
    const cached = getOrInsert(this.#templates, members, (): { complete?: readonly Update[] } => ({}));
    if (cached.complete) return yield* cached.complete;
    const templates = new Map<string, Update>();
    for (const update of members.values()) {
      const { labels, profile_ids, ports, allowedEgressDomains } = update.value as Partial<
        WorkloadEndpoint & NetworkSet
      >;
      const value = { labels, profile_ids, ports, allowedEgressDomains: allowedEgressDomains?.slice(0, 1) };
      const id = JSON.stringify([update.key.type, [...(labels ?? [])], profile_ids, ports, !allowedEgressDomains]);
      yield templates.has(id) ? undefined : getOrInsert(templates, id, () => ({ ...update, value: value as Value }));
    }
    cached.complete = [...templates.values()];
  }

  #apply(update: Update, group: Group, name = ""): void {
    const scopes = getOrInsert(this.#groups, group, () => new Map<string, Map<string, Update>>());
    const scope = getOrInsert(scopes, name, () => new Map<string, Update>());
    this.#templates.delete(scope);
    setOrDelete(scope, update.path, update.value === undefined ? undefined : update);
    if (scope.size === 0) scopes.delete(name);
  }
}

function locate(key: Key): readonly Exclude<Ref, string>[] {
  const namespaceOf = (name: string): string => name.slice(0, Math.max(0, name.indexOf("/")));
  if (key.type === "WorkloadEndpoint") return [["member", namespaceOf(key.workload)]];
  if (key.type === "NetworkSet") return (["member", "set"] as const).map((group) => [group, namespaceOf(key.name)]);
  if (key.type === "HostEndpoint") return [["member"], ["hostEndpoint", key.hostname]];
  if (key.type === "Policy") return [["policy", key.namespace]];
  if (key.type === "Resource" && key.kind === "KubernetesService") return [["service", key.namespace]];
  if (key.type === "Resource" && key.kind === "KubernetesEndpointSlice") return [["slice", key.namespace]];
  if (key.type === "Resource" && key.kind === "Node") return [["host", key.name]];
  if (key.type === "HostConfig" || key.type === "Wireguard") return [["host", key.hostname]];
  if (key.type === "GlobalConfig" || (key.type === "Resource" && key.kind === "FelixConfiguration")) return [["host"]];
  if (key.type === "IPPool") return [["pool"]];
  return key.type === "Tier" ? [["tier"]] : [];
}
