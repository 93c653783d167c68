import type { StoredObjects } from "@bulrush/analysis/lint";
import { must } from "@bulrush/base";
import { convertResources } from "@bulrush/convert";
import {
  formatKey,
  type Key,
  type LabelMap,
  NAMESPACE_LABEL,
  parseKey,
  type Policy,
  type Resource,
  type ServiceResource,
  type Update,
  type Value,
  type WorkloadEndpoint,
} from "@bulrush/model";
import type { KV } from "@bulrush/proto";
import type { SnapshotCache } from "../cache/snapshot-cache.ts";

type KeyValue = StoredObjects["values"][number];
/** A `member` is an endpoint or a network set. */
type Group = "member" | "policy" | "service" | "tier" | "pool";
type Member = Partial<Pick<WorkloadEndpoint, "labels" | "profile_ids" | "ports">>;

/** Maximum number of endpoints and network sets that one review reads. */
const MAX_MEMBERS = 50_000;
/** Maximum number of them that differ in the labels that the policies mention. */
const MAX_DISTINCT_MEMBERS = 5000;
/** Maximum length of the selectors that one review may evaluate. */
const MAX_SELECTOR_BYTES = 512 * 1024;
/** Maximum product of those two, which bounds the time to match selectors. */
const MAX_MATCH_WORK = 30_000_000;

/**
 * Indexes the Felix stream by namespace, so that a review reads only the namespace of its object.
 *
 * Invariant: `#groups` has the KVs of the cache's head, by group, namespace and path, and has no empty namespace.
 */
export class StoredIndex {
  readonly #cache: SnapshotCache;
  readonly #groups = new Map<Group, Map<string, Map<string, KV>>>();

  constructor(cache: SnapshotCache) {
    this.#cache = cache;
    let crumb = cache.head;
    for (const kv of crumb.snapshot.kvs()) this.#apply(kv);
    cache.onPublish(() => {
      for (; crumb.next !== undefined; crumb = crumb.next) for (const kv of crumb.next.deltas) this.#apply(kv);
    });
  }

  /**
   * Returns the objects to lint a resource against. For a namespaced resource, these are the tiers and the objects of
   * its namespace. Leaves out the endpoints, and then the policies, if there are too many.
   *
   * @param updates The resource in v1 form.
   * @param old The version that the resource replaces.
   */
  around(resource: Resource, updates: readonly Update[], old: Resource | undefined): StoredObjects {
    const { namespace = "" } = resource.metadata;
    const written = updates.filter(({ key }) => key.type === "Policy");
    const values = this.#list("tier", "");
    if (resource.kind === "IPPool") {
      const replaced = old && convertResources([old]).updates.find(({ key }) => key.type === "IPPool");
      return { namespace, values: this.#list("pool", "", replaced?.path) };
    }
    if (written.length === 0 && !["HostEndpoint", "FelixConfiguration"].includes(resource.kind))
      return { namespace, values };

    const others = this.#list("policy", namespace, written[0]?.path);
    const services = this.#list("service", namespace);
    const selectors = [
      ...written.map(({ value }) => JSON.stringify(value)),
      ...others.map(({ value }) => (value as Policy).selector),
      ...services.map(({ value }) => Object.keys((value as ServiceResource).spec?.selector ?? {}).join(" ")),
    ].join(" ");
    if (selectors.length > MAX_SELECTOR_BYTES) return { namespace, values };
    const byNamespace = this.#groups.get("member") ?? new Map<string, Map<string, KV>>();
    // A global policy can select pods of any namespace.
    const isGlobal = namespace === "" && written.length > 0;
    const scopes = isGlobal ? [...byNamespace.values()] : [byNamespace.get(namespace) ?? new Map<string, KV>()];
    return { namespace, values: [...values, ...others, ...services, ...this.#distinctMembers(scopes, selectors)] };
  }

  /** Returns one of each set of members that `selectors` cannot tell apart, with the profiles of those returned. */
  #distinctMembers(scopes: readonly ReadonlyMap<string, KV>[], selectors: string): KeyValue[] {
    if (scopes.reduce((sum, { size }) => sum + size, 0) > MAX_MEMBERS) return [];
    const words = new Set([NAMESPACE_LABEL, ...(selectors.match(/[\w./-]+/g) ?? [])]);
    const mentioned = (labels: LabelMap = new Map()): LabelMap =>
      new Map(labels.entries().filter(([name]) => words.has(name)));
    const limit = Math.min(MAX_DISTINCT_MEMBERS, MAX_MATCH_WORK / selectors.length);
    const members = new Map<string, KeyValue>();
    const profiles = new Set<string>();
    const byLabels = new Map<Member["labels"], Member>();
    for (const scope of scopes)
      for (const { path, value } of scope.values()) {
        const member = value as Member;
        // The pods of one template share these objects, which is much faster to see than that their contents are equal.
        const twin = byLabels.get(member.labels);
        if (member.profile_ids && twin?.profile_ids === member.profile_ids && twin.ports === member.ports) continue;
        byLabels.set(member.labels, member);
        const { labels, profile_ids = [], ports = [] } = member;
        // Network sets and host endpoints may have the same labels.
        let id = `${Object.hasOwn(value as object, "nets")} ${profile_ids.join()}`;
        labels?.forEach((text, name) => {
          if (words.has(name)) id += ` ${name}=${text}`;
        });
        for (const { name, protocol, port } of ports) id += ` ${name}:${protocol}:${port}`;
        if (members.has(id)) continue;
        if (members.size >= limit) return [];
        members.set(id, { key: keyOf(path), value: { ...(value as WorkloadEndpoint), labels: mentioned(labels) } });
        for (const name of profile_ids) profiles.add(name);
      }
    const inherited = profiles.values().map((name): KeyValue => {
      const key = { type: "ProfileLabels", name } as const;
      return { key, value: mentioned(this.#cache.head.snapshot.get(formatKey(key))?.value as LabelMap | undefined) };
    });
    return [...members.values(), ...inherited];
  }

  #list(group: Group, namespace: string, exceptPath?: string): KeyValue[] {
    const kvs = [...(this.#groups.get(group)?.get(namespace)?.values() ?? [])];
    return kvs.flatMap(({ path, value }) => (path === exceptPath ? [] : { key: keyOf(path), value: value as Value }));
  }

  #apply(kv: KV): void {
    const [group, namespace = ""] = locate(keyOf(kv.path));
    if (group === undefined) return;
    const byNamespace = this.#groups.get(group) ?? new Map<string, Map<string, KV>>();
    const kvs = byNamespace.get(namespace) ?? new Map<string, KV>();
    if (kv.value === undefined) kvs.delete(kv.path);
    else kvs.set(kv.path, kv);
    if (kvs.size === 0) byNamespace.delete(namespace);
    else byNamespace.set(namespace, kvs);
    this.#groups.set(group, byNamespace);
  }
}

function keyOf(path: string): Key {
  return must(parseKey(path), "a key of the cache");
}

function locate(key: Key): readonly [group?: Group, namespace?: string] {
  const namespaceOf = (name: string): string => name.slice(0, Math.max(0, name.indexOf("/")));
  if (key.type === "WorkloadEndpoint") return ["member", namespaceOf(key.workload)];
  if (key.type === "NetworkSet") return ["member", namespaceOf(key.name)];
  if (key.type === "HostEndpoint") return ["member"];
  if (key.type === "Policy") return ["policy", key.namespace];
  if (key.type === "Resource" && key.kind === "KubernetesService") return ["service", key.namespace];
  if (key.type === "IPPool") return ["pool"];
  return key.type === "Tier" ? ["tier"] : [];
}
