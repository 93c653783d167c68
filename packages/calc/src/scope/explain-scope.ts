/** Names the rules and settings that bring the most keys into a node's scope, by reading the topics that the node has. */
import { getOrInsert } from "@bulrush/base";
import { type Key, objectName, type Policy, ruleCounts } from "@bulrush/model";
import type { ScopeRequest } from "@bulrush/proto";
import type { Dependencies } from "./dependencies.ts";
import { TAGS } from "./tags.ts";
import type { Dependency, Topic, Topics } from "./topics.ts";

const MAX_CAUSES = 10;

/** Why a node has some keys. Several causes can account for the same key. */
export interface ScopeCause {
  readonly object: string;
  readonly reason: string;
  readonly keys: number;
}

/** A cause whose keys have not been counted. */
interface Candidate extends Omit<ScopeCause, "keys"> {
  readonly topics: readonly Topic[];
}

/** One node's subscription, and the parts of the index that explain it. */
export interface ExplainedScope {
  readonly node: string;
  readonly request: ScopeRequest;
  readonly root: Topic;
  /** The topics that the node keeps although it no longer needs them. */
  readonly retained: readonly Topic[];
  readonly topics: Pick<Topics, "exists" | "find">;
  readonly dependencies: Dependencies;
  readonly kvAt: (path: string) => { readonly key: Key; readonly value: unknown } | undefined;
}

/** Returns the largest causes, the largest first. */
export function explainScope(scope: ExplainedScope): ScopeCause[] {
  const candidates = [...nodeCauses(scope), ...objectCauses(scope)];
  // An upper bound picks the causes, because counting each of a thousand wide rules would stall Typha.
  const bounded = candidates.map((cause) => ({
    cause,
    bound: cause.topics.reduce((sum, { paths }) => sum + paths.size, 0),
  }));
  const largest = bounded.sort((a, b) => b.bound - a.bound).slice(0, MAX_CAUSES);
  return largest
    .map(({ cause: { object, reason, topics } }) => {
      const paths = new Set(topics.flatMap((topic) => [...topic.paths.keys()]));
      return { object, reason, keys: [...paths].filter((path) => scope.topics.exists(path)).length };
    })
    .filter(({ keys }) => keys > 0)
    .sort((a, b) => b.keys - a.keys);
}

function* nodeCauses({ node, request, retained, topics }: ExplainedScope): Generator<Candidate> {
  const object = `Node ${node}`;
  const find = (...tags: string[]): Topic[] => tags.flatMap((tag) => topics.find(tag) ?? []);
  yield { object: "Cluster", reason: "Nodes, pools, blocks, tiers and settings", topics: find(TAGS.everyNode) };
  const endpoints = find(TAGS.endpoints(node));
  yield { object, reason: "Its own endpoints", topics: endpoints };
  const selecting = endpoints.flatMap(({ children }) => [...children.keys()]);
  yield { object, reason: "Policies and profiles of its endpoints", topics: selecting };
  if (request.allPeers) yield { object, reason: "The agent's RouteSource setting", topics: find(TAGS.peerGroups) };
  if (request.namespaces.length > 0) {
    const tags = ["", ...request.namespaces].map(TAGS.policies);
    yield { object, reason: "Policies that may select its static pods", topics: find(...tags) };
  }
  yield { object, reason: "No longer needed, and kept for up to 5 minutes", topics: retained };
}

function* objectCauses(scope: ExplainedScope): Generator<Candidate> {
  const needed = new Set([scope.root]);
  const seen = new Set<string>();
  for (const topic of needed) {
    for (const child of topic.children.keys()) needed.add(child);
    for (const [path, dependencies] of topic.members) {
      const topics = topicsOf(scope, dependencies);
      const kv = topics.length === 0 || seen.has(path) ? undefined : scope.kvAt(path);
      if (kv === undefined) continue;
      seen.add(path);
      const { key, value } = kv;
      if (key.type === "Policy") {
        const object = objectName({ ...key, kind: key.kind.replace(/^Kubernetes/, "") });
        yield* ruleCauses(scope, object, value as Policy, key.namespace, topics);
      } else if (key.type === "ProfileRules") {
        yield* ruleCauses(scope, `Profile ${key.name}`, value as Policy, "", topics);
      } else {
        const cause = describeSetting(key, topics);
        if (cause !== undefined) yield { ...cause, topics };
      }
    }
  }
}

/** Divides the topics that a policy or profile needs among the rules of its manifest. */
function* ruleCauses(
  scope: ExplainedScope,
  object: string,
  policy: Policy,
  namespace: string,
  linked: readonly Topic[],
): Generator<Candidate> {
  const linkedSet = new Set(linked);
  const unexplained = new Set(linked);
  for (const direction of ["ingress", "egress"] as const) {
    const list = direction === "ingress" ? "inbound_rules" : "outbound_rules";
    // One Kubernetes rule converts to a rule for each of its peers and protocols.
    const positions = ruleCounts(policy, direction)?.flatMap((count, position) => Array<number>(count).fill(position));
    const byPosition = new Map<number, Set<Topic>>();
    for (const [index, rule] of (policy[list] ?? []).entries()) {
      const alone = { ...policy, inbound_rules: [], outbound_rules: [], [list]: [rule] };
      const topics = getOrInsert(byPosition, positions?.[index] ?? index, () => new Set());
      for (const topic of topicsOf(scope, [...scope.dependencies.ofRules(alone, namespace)])) {
        if (linkedSet.has(topic)) topics.add(topic);
        unexplained.delete(topic);
      }
    }
    for (const [position, topics] of byPosition)
      yield { object, reason: `${direction}[${position}] ${describeNeed([...topics])}`, topics: [...topics] };
  }
  const reason = "Rules of its rollback version, or beyond the limit on selectors";
  yield { object, reason, topics: [...unexplained] };
}

function describeNeed(topics: readonly Topic[]): string {
  const names = topics.map(({ name }) => name);
  if (names.includes(TAGS.peerGroups)) return "has a named port but no destination selector";
  return names.includes(TAGS.reducedGroups) ? "has domain names" : "selects these peers";
}

/** Describes a key other than a policy that widens a scope. See `Dependencies.of`. */
function describeSetting(key: Key, topics: readonly Topic[]): Omit<ScopeCause, "keys"> | undefined {
  const routeSource = (name: string): Omit<ScopeCause, "keys"> => ({
    object: `FelixConfiguration ${name}`,
    reason: "routeSource is not CalicoIPAM",
  });
  if (key.type === "Tier") return { object: `Tier ${key.name}`, reason: "Its order is invalid" };
  if (key.type === "GlobalConfig") return routeSource("default");
  if (key.type === "HostConfig") return routeSource(`node.${key.hostname}`);
  if (key.type === "Resource" && key.kind === "FelixConfiguration") return routeSource(key.name);
  if (key.type !== "NetworkSet") return undefined;
  const isOverBudget = topics.some(({ name }) => name === TAGS.peerGroups);
  return {
    object: `${key.name.includes("/") ? "NetworkSet" : "GlobalNetworkSet"} ${key.name}`,
    reason: isOverBudget ? "It is over budget, and a deny rule may match it" : "It has domain names",
  };
}

function topicsOf({ topics }: ExplainedScope, dependencies: readonly Dependency[]): Topic[] {
  return dependencies.flatMap((each) => (typeof each === "string" ? [] : (topics.find(each.name) ?? [])));
}
