/** Forecasts what a change costs the fan-out, by replaying it through the index that Typha uses. */
import { type Policy, POLICY_KINDS, type ProfileResource, sameValue, type Update } from "@bulrush/model";
import { tryParseSelector } from "@bulrush/selector";
import { IndexedItem, IndexedSelector } from "../labels/indexed.ts";
import { LabelIndex } from "../labels/label-index.ts";
import { makeLabelSet } from "../labels/label-set.ts";
import { ProfileLabelIndex } from "../labels/profile-labels.ts";
import { ALL_SELECTOR } from "../sets/ip-set-spec.ts";
import { type Selectable, widen } from "./peer-index.ts";
import { ScopeIndex } from "./scope-index.ts";
import { TAGS, tagsOf, versionsOf } from "./tags.ts";
import type { Subscriber } from "./topics.ts";

/** The effect of a change on the scopes, if every node has an agent. */
export interface ScopeForecast {
  readonly nodes: number;
  /** The nodes to which Typha sends a part of the change. */
  readonly reachedNodes: number;
  /** The scope that gains the most keys, with its size before the change. Null if no scope grows. */
  readonly largestGrowth: { readonly node: string; readonly keys: number; readonly addedKeys: number } | null;
}

/** Takes the whole `felix` stream before and after a change. */
export function forecastScopes(
  before: readonly Update[],
  after: readonly Update[],
  isKubernetes: boolean,
): ScopeForecast {
  const nodes = new Set([...before.flatMap(nodeOf), ...after.flatMap(nodeOf)]);
  const { changes, replaced } = changesBetween(before, after);
  const announcesAbsence = isKubernetes && before.some(isEnforcedPolicy) !== after.some(isEnforcedPolicy);
  const selected = announcesAbsence ? undefined : nodesSelectedBy([...replaced, ...changes], before);
  const candidates = selected ?? nodes;
  if (candidates.size === 0) return { nodes: nodes.size, reachedNodes: 0, largestGrowth: null };

  const index = new ScopeIndex({ isKubernetes: () => isKubernetes });
  const apply = (updates: readonly Update[]): void =>
    index.apply(updates.map(({ key, path, value }) => ({ key, path, value, revision: "", updateType: "updated" })));
  apply(before);
  const reached = new Map<Subscriber, string>();
  for (const node of candidates) {
    const subscriber: Subscriber = () => void reached.set(subscriber, node);
    index.subscribe(node, subscriber).request({ allPeers: false, namespaces: [] });
  }
  reached.clear();
  const oldCounts = index.topics.countKeys();
  apply(changes);
  index.announceAbsence();
  // Time stands still, so large topics stay in the scopes, as they do for some minutes in Typha.
  while (index.topics.pruneAtMs <= 0) index.topics.prune(0, Infinity);
  const counts = index.topics.countKeys();

  let largestGrowth: ScopeForecast["largestGrowth"] = null;
  for (const [subscriber, node] of reached) {
    const keys = oldCounts.get(subscriber) ?? 0;
    const addedKeys = (counts.get(subscriber) ?? 0) - keys;
    if (addedKeys > (largestGrowth?.addedKeys ?? 0)) largestGrowth = { node, keys, addedKeys };
  }
  return { nodes: nodes.size, reachedNodes: reached.size, largestGrowth };
}

function nodeOf({ key }: Update): string | [] {
  if (key.type === "WorkloadEndpoint" || key.type === "HostEndpoint") return key.hostname || [];
  return key.type === "Resource" && key.kind === "Node" ? key.name : [];
}

function isEnforcedPolicy({ key }: Update): boolean {
  return key.type === "Policy" && !POLICY_KINDS[key.kind].staged;
}

/** Returns the updates that turn one state into another, and the previous versions of their keys. */
function changesBetween(before: readonly Update[], after: readonly Update[]): Record<"changes" | "replaced", Update[]> {
  const remaining = new Map(before.map((update) => [update.path, update]));
  const changes: Update[] = [];
  const replaced: Update[] = [];
  for (const update of after) {
    const old = remaining.get(update.path);
    remaining.delete(update.path);
    if (old === update || sameValue(old?.value, update.value)) continue;
    changes.push(update);
    if (old !== undefined) replaced.push(old);
  }
  for (const old of remaining.values()) {
    changes.push({ ...old, value: undefined });
    replaced.push(old);
  }
  return { changes, replaced };
}

/** Returns at least the nodes that have any of some policies. Returns undefined if any node may have one of the keys. */
function nodesSelectedBy(updates: readonly Update[], state: readonly Update[]): Set<string> | undefined {
  const selectors: IndexedSelector[] = [];
  for (const { key, value } of updates) {
    if (key.type !== "Policy" || tagsOf(key, value).includes(TAGS.everyNode)) return undefined;
    // A staged policy also goes to the nodes of the policy that it replaces.
    if (key.namespace === "" && POLICY_KINDS[key.kind].staged) return undefined;
    for (const { selector: text = "" } of value === undefined ? [] : versionsOf(value as Policy)) {
      const parsed = tryParseSelector(text);
      const selector = parsed.ok ? parsed.selector : ALL_SELECTOR;
      // In a namespace with too many selectors, a policy goes to every node that runs one of the namespace's pods.
      selectors.push(new IndexedSelector(key.namespace === "" ? selector : widen(selector)));
    }
  }
  return selectors.length === 0 ? new Set() : nodesMatching(selectors, state);
}

class Endpoint extends IndexedItem<IndexedSelector> {
  readonly node: string;

  constructor(node: string) {
    super();
    this.node = node;
  }
}

function nodesMatching(selectors: readonly IndexedSelector[], state: readonly Update[]): Set<string> {
  const profiles = new ProfileLabelIndex();
  for (const { key, value } of state) {
    if (key.type !== "Resource" || key.kind !== "Profile") continue;
    const labels = (value as ProfileResource).spec?.labelsToApply ?? {};
    profiles.set(key.name, makeLabelSet(new Map(Object.entries(labels))));
  }
  const nodes = new Set<string>();
  const endpoints = new Map<string, Endpoint>();
  const index = new LabelIndex<Endpoint, IndexedSelector>((_, { node }) => void nodes.add(node), endpoints, profiles);
  for (const selector of selectors) index.addSelector(selector);
  for (const { key, path, value } of state) {
    if (key.type !== "WorkloadEndpoint" && key.type !== "HostEndpoint") continue;
    if (key.hostname === "" || nodes.has(key.hostname)) continue;
    const { labels = new Map(), profile_ids: profileIds = [] } = value as Selectable;
    const endpoint = new Endpoint(key.hostname);
    endpoints.set(path, endpoint);
    index.setItem(endpoint, makeLabelSet(labels), profileIds);
  }
  return nodes;
}
