import type { StoredObjects } from "@bulrush/analysis/lint";
import { getOrInsert, must, setOrDelete } from "@bulrush/base";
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
/** A `member` is an endpoint or a network set. `host` has each node's keys under its name, and shared settings under "". */
type Group = "member" | "set" | "host" | "slice" | "policy" | "service" | "tier" | "pool";
type Member = Partial<Pick<WorkloadEndpoint, "labels" | "profile_ids" | "ports">>;

/** Maximum number of endpoints and network sets that one review reads. */
const MAX_MEMBERS = 50_000;
/** Maximum number of them that differ in the labels that the policies mention. */
const MAX_DISTINCT_MEMBERS = 5000;
/** Maximum length of the selectors that one review may evaluate. */
const MAX_SELECTOR_BYTES = 512 * 1024;
/** Maximum product of those two, which bounds the time to match selectors. */
const MAX_MATCH_WORK = 30_000_000;
const KIND_FIELDS = ["state", "allowedEgressDomains", "nets"];
const WORD = /^[\w./-]+$/;

/**
 * Indexes the Felix stream by namespace, so that a review reads only the namespace of its object.
 *
 * Invariant: `#groups` has the KVs of the cache's head, by group, namespace and path, and has no empty namespace.
 */
export class StoredIndex {
  /** The labels that endpoints inherit, by profile name. */
  readonly #profiles = new Map<string, LabelMap>();
  readonly #groups = new Map<Group, Map<string, Map<string, KV>>>();
  /** The results of `#templatesOf` for the namespaces that have not changed since. */
  readonly #templates = new WeakMap<object, readonly KV[]>();
  readonly #cache: SnapshotCache;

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
      ...services.map(({ value }) => JSON.stringify((value as ServiceResource).spec?.selector ?? {})),
    ].join(" ");
    if (selectors.length > MAX_SELECTOR_BYTES) return { namespace, values };
    const byNamespace = this.#groups.get("member") ?? new Map<string, Map<string, KV>>();
    // A global policy can select pods of any namespace.
    const isGlobal = namespace === "" && written.length > 0;
    const scopes = isGlobal ? [...byNamespace.values()] : [byNamespace.get(namespace) ?? new Map<string, KV>()];
    return { namespace, values: [...values, ...others, ...services, ...this.#distinctMembers(scopes, selectors)] };
  }

  /** Returns any key of the stream, or an empty list if it does not exist. */
  get(key: Key): Update[] {
    const kv = this.#cache.head.snapshot.get(formatKey(key));
    return kv === undefined ? [] : [updateOf(kv)];
  }

  /** Iterates over the keys of a group in one namespace. */
  *updates(group: Group, namespace: string): Generator<Update, undefined> {
    for (const kv of this.#groups.get(group)?.get(namespace)?.values() ?? []) yield updateOf(kv);
  }

  /** Returns one of each set of members that `selectors` cannot tell apart, with the profiles of those returned. */
  #distinctMembers(scopes: readonly ReadonlyMap<string, KV>[], selectors: string): KeyValue[] {
    if (scopes.reduce((sum, { size }) => sum + size, 0) > MAX_MEMBERS) return [];
    const words = new Set(selectors.match(/[\w./-]+/g));
    // Unless a selector matches parts of values, all values that none of them names are alike.
    const matchesParts = /contains|(?:starts|ends)\s*with/.test(selectors);
    const signatureOf = (labels: LabelMap | undefined): string => {
      let signature = "";
      labels?.forEach((value, name) => {
        if (words.has(name))
          signature += ` ${name}=${matchesParts || words.has(value) || !WORD.test(value) ? value : "?"}`;
      });
      return signature;
    };
    const inherited = new Map<string, string>();
    const limit = Math.min(MAX_DISTINCT_MEMBERS, MAX_MATCH_WORK / selectors.length);
    const members = new Map<string, KV>();
    for (const scope of scopes)
      for (const kv of this.#templatesOf(scope)) {
        const { labels, profile_ids = [], ports = [] } = kv.value as Member;
        // Network sets, with and without domain names, and host endpoints may have the same labels.
        let id = `${KIND_FIELDS.find((field) => Object.hasOwn(kv.value as object, field))}${signatureOf(labels)}`;
        for (const name of profile_ids) {
          const signature = getOrInsert(inherited, name, () => signatureOf(this.#profiles.get(name)));
          id += `;${signature}`;
        }
        for (const { name, protocol, port } of ports) id += ` ${name}:${protocol}:${port}`;
        if (members.has(id)) continue;
        if (members.size >= limit) return [];
        members.set(id, kv);
      }
    const mentioned = (labels: LabelMap = new Map()): LabelMap =>
      new Map(labels.entries().filter(([name]) => words.has(name) || name === NAMESPACE_LABEL));
    const profiles = new Set(members.values().flatMap(({ value }) => (value as Member).profile_ids ?? []));
    return [
      ...members.values().map(({ path, value }) => ({
        key: keyOf(path),
        value: { ...(value as WorkloadEndpoint), labels: mentioned((value as Member).labels) },
      })),
      ...profiles
        .values()
        .map(
          (name): KeyValue => ({ key: { type: "ProfileLabels", name }, value: mentioned(this.#profiles.get(name)) }),
        ),
    ];
  }

  /** Returns the members of a namespace without the replicas of a pod, which share its interned labels and lists. */
  #templatesOf(scope: ReadonlyMap<string, KV>): readonly KV[] {
    const byLabels = new Map<Member["labels"], Member>();
    const isFirst = ({ value }: KV): boolean => {
      const member = value as Member;
      const twin = byLabels.get(member.labels);
      byLabels.set(member.labels, member);
      return !member.profile_ids || twin?.profile_ids !== member.profile_ids || twin.ports !== member.ports;
    };
    return getOrInsert(this.#templates, scope, () => [...scope.values()].filter(isFirst));
  }

  #list(group: Group, namespace: string, exceptPath?: string): KeyValue[] {
    return [...this.updates(group, namespace)].filter(({ path }) => path !== exceptPath);
  }

  #apply(kv: KV): void {
    const key = keyOf(kv.path);
    if (key.type === "ProfileLabels") setOrDelete(this.#profiles, key.name, kv.value as LabelMap | undefined);
    const [group, namespace = ""] = locate(key);
    if (group !== undefined) this.#updateGroup(kv, group, namespace);
    if (key.type === "NetworkSet") this.#updateGroup(kv, "set", "");
    if (key.type === "HostEndpoint") this.#updateGroup(kv, "host", key.hostname);
  }

  #updateGroup(kv: KV, group: Group, namespace: string): void {
    const byNamespace = this.#groups.get(group) ?? new Map<string, Map<string, KV>>();
    const kvs = byNamespace.get(namespace) ?? new Map<string, KV>();
    this.#templates.delete(kvs);
    if (kv.value === undefined) kvs.delete(kv.path);
    else kvs.set(kv.path, kv);
    if (kvs.size === 0) byNamespace.delete(namespace);
    else byNamespace.set(namespace, kvs);
    this.#groups.set(group, byNamespace);
  }
}

function updateOf({ path, value, revision }: KV): Update {
  return { key: keyOf(path), path, value: value as Value, revision, type: "new" };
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
  if (key.type === "Resource" && key.kind === "KubernetesEndpointSlice") return ["slice", key.namespace];
  if (key.type === "Resource" && key.kind === "Node") return ["host", key.name];
  if (key.type === "HostConfig" || key.type === "Wireguard") return ["host", key.hostname];
  if (key.type === "GlobalConfig" || (key.type === "Resource" && key.kind === "FelixConfiguration")) return ["host"];
  if (key.type === "IPPool") return ["pool"];
  return key.type === "Tier" ? ["tier"] : [];
}
