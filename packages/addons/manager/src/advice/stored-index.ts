import { getOrInsert, setOrDelete } from "@bulrush/base";
import type { Key, NetworkSet, Update, Value, WorkloadEndpoint } from "@bulrush/model";
import type { ClusterState } from "../cluster-state.ts";

/**
 * A `member` is an endpoint or a network set, reduced to what lint reads. The scope of `host` and `hostEndpoint` is the
 * node, with the shared settings under "". That of the other groups is the namespace, or "" if there is none.
 */
type Group = "member" | "set" | "host" | "hostEndpoint" | "slice" | "policy" | "service" | "tier" | "pool";

/** A group in one scope. A read without a scope covers all scopes. */
type GroupRef = readonly [group: Group, scope?: string];

/** A key path, or a group of keys. */
export type Ref = string | GroupRef;

interface TemplateCache {
  /** Set once a reader has gone through the whole scope. */
  complete?: readonly Update[];
}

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
  /** The results of `#templatesOf` by scope. A change deletes the entry, so a read in progress caches no stale result. */
  readonly #templates = new WeakMap<object, TemplateCache>();
  readonly #state: ClusterState;

  constructor(state: ClusterState) {
    this.#state = state;
    state.subscribe({
      onUpdates: (updates) => {
        for (const update of updates)
          for (const [group, scope] of locate(update.key)) this.#apply(update, group, scope);
      },
      onStatusUpdated: (status) => {
        if (status === "in-sync") this.isLoaded = true;
      },
    });
  }

  /**
   * Yields at most `limit` keys, and undefined for each step that finds none, so that the caller can pause after any
   * small amount of work. The state may change in between.
   */
  *read(refs: Iterable<Ref>, limit = Infinity): Generator<Update | undefined, undefined> {
    let count = 0;
    for (const ref of refs) {
      const updates = typeof ref === "string" ? [this.#state.get(ref)] : this.#readGroup(...ref);
      for (const update of updates) {
        yield update;
        if (update === undefined) continue;
        count++;
        if (count >= limit) return;
      }
    }
  }

  *#readGroup(group: Group, scopeName?: string): Generator<Update | undefined> {
    for (const scope of this.#scopesOf(group, scopeName)) {
      if (group === "member") yield* this.#templatesOf(scope);
      else yield* scope.values();
    }
  }

  #scopesOf(group: Group, scopeName: string | undefined): Iterable<ReadonlyMap<string, Update>> {
    const scopes = this.#groups.get(group);
    if (scopeName === undefined) return scopes?.values() ?? [];
    const scope = scopes?.get(scopeName);
    return scope === undefined ? [] : [scope];
  }

  /** Yields one of each set of members that no selector or named port can tell apart, such as the replicas of a pod. */
  *#templatesOf(members: ReadonlyMap<string, Update>): Generator<Update | undefined> {
    const cached = getOrInsert(this.#templates, members, (): TemplateCache => ({}));
    if (cached.complete) return yield* cached.complete;
    const templates = new Map<string, Update>();
    for (const update of members.values()) {
      const member = update.value as Partial<WorkloadEndpoint & NetworkSet>;
      const { labels, profile_ids, ports, allowedEgressDomains } = member;
      const id = JSON.stringify([update.key.type, [...(labels ?? [])], profile_ids, ports, !allowedEgressDomains]);
      if (templates.has(id)) {
        yield undefined;
        continue;
      }
      const value = { labels, profile_ids, ports, allowedEgressDomains: allowedEgressDomains?.slice(0, 1) };
      const template = { ...update, value: value as Value };
      templates.set(id, template);
      yield template;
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

/** Returns the namespace of `NAMESPACE/NAME`, or "" for a name without one. */
function namespaceOf(name: string): string {
  const slash = name.indexOf("/");
  return slash < 0 ? "" : name.slice(0, slash);
}

/** Returns the groups under which a key is indexed. An omitted scope is "". */
function locate(key: Key): readonly GroupRef[] {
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
