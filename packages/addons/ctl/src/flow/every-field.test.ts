/**
 * Proves that no field of a policy is silently ignored. For each field of each kind, it searches for two valid policies
 * that differ only in that field, and requires that both the ruleset and the verdict of some flow differ.
 */
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { seededRandom } from "@bulrush/base";
import { loadFelixConfig } from "@bulrush/config";
import { convertResources } from "@bulrush/convert";
import { dataplaneConfig, renderRuleset } from "@bulrush/dataplane";
import {
  applyDefaults,
  CALICO_V3,
  formatKey,
  isClusterKind,
  isObject,
  type JsonObject,
  KIND_BY_KEY,
  type Policy,
  POLICY_KINDS,
  type PolicyKind,
  type Resource,
  sameValue,
  type Update,
  validateResource,
} from "@bulrush/model";
import { leafPaths, randomSpec, type Vocabulary } from "@bulrush/model/testing";
import { formatRuleset } from "@bulrush/nftables";
import type { ToDataplane } from "@bulrush/proto";
import { Choices } from "@bulrush/testkit";
import { Explainer, type Flow, type FlowEnd } from "@bulrush/verdict";
import { StreamedHost } from "../input/streamed-host.ts";

/** The fields that validation refuses in every policy. */
const REFUSED = /\.(?:source\.domains|ingress\.destination\.(?:domains|services)|egress\.(?:http|source\.services))\b/;

/** The fields that must change neither the ruleset nor a verdict. */
const IRRELEVANT: readonly (readonly [field: RegExp, reason: string])[] = [
  [/gress\.metadata\.annotations$/, "annotations are for display"],
  [/gress\.name$/, "the name of a rule is for display"],
  [/^spec\.ingress\.http\.(?:methods|paths\.(?:exact|prefix))$/, "nftables cannot match HTTP, and `validate` warns"],
  [/^spec\.performanceHints$/, "a hint only programs a policy before it selects an endpoint"],
  [/^spec\.stagedAction$/, "it says what enforcing the policy would do, and a staged policy is not enforced"],
];

const MAX_ATTEMPTS = 400;
const MAX_PAIRS = 120;
const CONFIG = dataplaneConfig(loadFelixConfig({ layers: [] }).values);

const calico = (kind: string, name: string, spec: object): Resource => ({
  apiVersion: CALICO_V3,
  kind,
  metadata: { name },
  spec,
});
const both = (...rules: object[]) => ({ ingress: rules, egress: rules });

const labels = { app: "web" };

function pod(
  namespace: string,
  name: string,
  nodeName: string,
  podIP: string,
  serviceAccountName = "default",
): Resource {
  const containers = [{ name: "c", ports: [{ name: "http", containerPort: 80 }] }];
  const spec = { nodeName, serviceAccountName, containers };
  return { apiVersion: "v1", kind: "Pod", metadata: { name, namespace, labels }, spec, status: { podIP } };
}

/**
 * Matches the generator's default values. Traffic of `default/a` that the tested policy does not decide passes the
 * default tier, and is denied after all others.
 */
const CLUSTER = updatesOf(
  { apiVersion: "v1", kind: "Namespace", metadata: { name: "default", labels } },
  { apiVersion: "v1", kind: "Namespace", metadata: { name: "other" } },
  {
    apiVersion: "v1",
    kind: "Node",
    metadata: { name: "m", labels },
    status: { addresses: [{ type: "InternalIP", address: "192.0.2.2" }] },
  },
  pod("default", "a", "n", "10.0.0.1"),
  pod("default", "b", "m", "10.0.0.2", "admin"),
  pod("other", "c", "m", "10.0.1.3"),
  {
    apiVersion: "discovery.k8s.io/v1",
    kind: "EndpointSlice",
    metadata: { name: "web", namespace: "default", labels: { "kubernetes.io/service-name": "web" } },
    addressType: "IPv4",
    endpoints: [{ addresses: ["10.0.0.2"] }],
    ports: [{ port: 80, protocol: "TCP" }],
  } as Resource,
  calico("Tier", "first", { order: 1, defaultAction: "Pass" }),
  calico("Tier", "last", { order: 1e9 }),
  calico("GlobalNetworkPolicy", "z-pass", both({ action: "Pass" })),
  calico("GlobalNetworkPolicy", "z-deny", { tier: "last", ...both({ action: "Deny" }) }),
);

const POD: FlowEnd = { workload: "default/a" };
const PEERS: readonly FlowEnd[] = [
  { workload: "default/b" },
  { workload: "other/c" },
  { address: "10.9.9.9" },
  { host: "m" },
];
const TRAFFIC = [
  ...["tcp", "udp", "sctp"].flatMap((protocol) => [80, 53, 443].map((port) => ({ protocol, port, sourcePort: port }))),
  ...[0, 8].map((type) => ({ protocol: "icmp", icmp: { type, code: 0 } })),
];
const FLOWS: readonly Flow[] = TRAFFIC.flatMap((traffic) => [
  ...PEERS.map((source) => ({ source, destination: POD, ...traffic })),
  ...[...PEERS, { domain: "example.com" }].map((destination) => ({ source: POD, destination, ...traffic })),
]);

/** Objects that make the fields which place a policy matter: a host endpoint, or a policy to precede. */
const SURROUNDINGS: readonly (readonly [field: RegExp, updates: readonly Update[]])[] = [
  [/^spec\.applyOnForward$/, updatesOf(calico("HostEndpoint", "h", { node: "n", interfaceName: "eth0" }))],
  [
    /^spec\.(?:tier|order|priority)$/,
    updatesOf(
      calico("GlobalNetworkPolicy", "rival", { order: 5, ...both({ action: "Deny" }) }),
      calico("GlobalNetworkPolicy", "admin", {
        tier: "kube-admin",
        order: 5,
        ...both({ action: "Deny", protocol: 17 }),
      }),
    ),
  ],
];

function updatesOf(...resources: Resource[]): readonly Update[] {
  const { updates, problems } = convertResources(resources.map(applyDefaults));
  assert.deepEqual(problems, []);
  return updates;
}

function resourceOf(key: PolicyKind, spec: unknown): Resource {
  const { apiVersion, kind, namespaced } = KIND_BY_KEY[key];
  return applyDefaults({
    apiVersion,
    kind,
    metadata: { name: "default", ...(namespaced && { namespace: "default" }) },
    spec,
  });
}

/** Converts a policy, and enforces it if it is staged. */
function enforced(resource: Resource): Update[] {
  return updatesOf(resource).flatMap((update) => {
    if (update.key.type !== "Policy") return [];
    const { kind } = update.key;
    // The predecessors of ClusterNetworkPolicy are converted to it, so they can share its results.
    const key = {
      ...update.key,
      kind: isClusterKind(kind) ? "KubernetesClusterNetworkPolicy" : (kind.replace("Staged", "") as PolicyKind),
    };
    const { staged_action: _, ...value } = update.value as Policy;
    return { ...update, key, path: formatKey(key), value };
  });
}

/** Returns the value at a dotted path, in which a list stands for its first entry. */
function valueAt(value: unknown, [name, ...rest]: readonly string[]): unknown {
  if (name === undefined) return value;
  const parent: unknown = Array.isArray(value) ? value[0] : value;
  return isObject(parent) ? valueAt(parent[name], rest) : undefined;
}

function withValueAt(value: unknown, [name, ...rest]: readonly string[], leaf: unknown): unknown {
  if (name === undefined) return leaf;
  if (Array.isArray(value)) return value.with(0, withValueAt(value[0], [name, ...rest], leaf));
  const { [name]: old, ...others } = value as JsonObject;
  const child = withValueAt(old, rest, leaf);
  return child === undefined ? others : { ...others, [name]: child };
}

/** Returns a spec that probably has the field. Most attempts have no other field, which could hide its effect. */
function specWith(kind: PolicyKind, path: string, attempt: number, options: Vocabulary = {}): JsonObject {
  const names = path.split(".");
  const chances = {
    "*": attempt < 16 || attempt % 2 === 0 ? 0.001 : 0.25,
    ...(/ports$|icmp/i.test(path) && { protocol: 1, type: 1 }),
    ...(path.endsWith(".endPort") && { port: 1 }),
    ...(!path.includes("gress.") && { "spec.ingress": 1 }),
    ...Object.fromEntries(names.map((_, i) => [names.slice(0, i + 1).join("."), 1])),
  };
  const values = {
    ...(!path.endsWith(".action") && { action: path === "spec.applyOnForward" ? ["Deny"] : ["Allow", "Accept"] }),
    protocol: /icmp/i.test(path) ? ["ICMP"] : ["TCP", "UDP"],
    ...(path.endsWith(".code") && { type: [8] }),
    ...(path.endsWith(".values") && { operator: ["In"], "matchExpressions.key": ["app"] }),
    selector: ["app == 'db'", "app == 'web'"],
    nets: ["10.0.0.0/24", "10.0.0.1/32", "10.0.0.2/32"],
    tier: ["default", "first", "Admin", "Baseline"],
    stagedAction: ["Set", "Learn"],
  };
  // The seed is fixed, because this searches for an example instead of sampling.
  return randomSpec(new Choices(seededRandom(attempt)), kind, { values, chances, maxLength: 1, ...options });
}

/** Yields pairs of valid policies that differ only in one field. The second lacks the field if it can. */
function* pairsOf(kind: PolicyKind, path: string): Generator<readonly [Resource, Resource]> {
  const names = path.split(".").slice(1);
  for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
    const spec = specWith(kind, path, attempt);
    const leaf = valueAt(spec, names);
    if (leaf === undefined) continue;
    for (const other of [undefined, valueAt(specWith(kind, path, attempt + 1), names)]) {
      const pair = [resourceOf(kind, spec), resourceOf(kind, withValueAt(spec, names, other))] as const;
      if (!sameValue(pair[0], pair[1]) && pair.every((it) => validateResource(it).length === 0)) yield pair;
    }
  }
}

function rulesetOf(updates: readonly Update[]): string {
  const messages: ToDataplane[] = [];
  const streamed = new StreamedHost("n");
  streamed.onUpdates(updates);
  for (const message of streamed.setInSync()) if (message.msg !== "DatastoreNotReady") messages.push(message);
  return renderRuleset(messages, CONFIG)
    .map(formatRuleset)
    .join("")
    .replaceAll(/ comment ".*"/g, "");
}

/** The cluster with one policy. It computes results on demand, and keeps them. */
class State {
  readonly #updates: readonly Update[];
  readonly #verdicts = new Map<Flow, string>();
  #explainer: Explainer | undefined;
  #ruleset: string | undefined;

  constructor(updates: readonly Update[]) {
    this.#updates = updates;
  }

  get ruleset(): string {
    return (this.#ruleset ??= rulesetOf(this.#updates));
  }

  /** Returns the verdict of the flow and those of the pod and its host, which another side could hide. */
  verdictOf(flow: Flow): string {
    const known = this.#verdicts.get(flow);
    if (known !== undefined) return known;
    if (this.#explainer === undefined) (this.#explainer = new Explainer()).update(this.#updates);
    const { verdict, egress, ingress, hosts = [] } = this.#explainer.explain(flow);
    const result = `${verdict} ${(flow.source === POD ? egress : ingress)?.verdict} ${hosts.some((host) => host.verdict === "deny")}`;
    this.#verdicts.set(flow, result);
    return result;
  }
}

/** Many policies convert to the same v1 policy, also across kinds. */
const states = new Map<string, State>();
after(() => states.clear());

function stateOf(path: string, policy: Resource): State {
  const index = SURROUNDINGS.findIndex(([field]) => field.test(path));
  const updates = enforced(policy);
  const key = JSON.stringify([index, updates.map(({ path, value }) => [path, value])], (_, value: unknown) =>
    value instanceof Map ? [...value] : value,
  );
  const state = states.get(key) ?? new State([...CLUSTER, ...(SURROUNDINGS[index]?.[1] ?? []), ...updates]);
  states.set(key, state);
  return state;
}

/** Returns what is wrong with a field, if anything. */
function problemOf(kind: PolicyKind, path: string): string | undefined {
  if (REFUSED.test(path)) {
    const chances = Object.fromEntries(path.split(".").map((name) => [name, 1]));
    const options = { chances: { "*": 0, ...chances }, isUnchecked: true };
    const specs = Array.from({ length: 10 }, (_, attempt) => specWith(kind, path, attempt, options)).filter(
      (spec) => valueAt({ spec }, path.split(".")) !== undefined,
    );
    const isRefused = (spec: JsonObject): boolean =>
      validateResource(resourceOf(kind, spec)).some(
        (issue) => issue.severity === "error" && REFUSED.test(issue.path.filter((key) => key !== 0).join(".")),
      );
    return specs.length > 0 && specs.every(isRefused) ? undefined : "is not refused";
  }
  const reason = IRRELEVANT.find(([field]) => field.test(path))?.[1];
  let problem = "is in no valid policy that was generated";
  const flows = FLOWS.filter(({ source }) => !path.startsWith(source === POD ? "spec.ingress" : "spec.egress"));
  for (const pair of pairsOf(kind, path).take(MAX_PAIRS)) {
    const [a, b] = [stateOf(path, pair[0]), stateOf(path, pair[1])];
    const hasNewVerdict = a !== b && flows.some((flow) => a.verdictOf(flow) !== b.verdictOf(flow));
    if (reason) return hasNewVerdict || a.ruleset !== b.ruleset ? `has an effect, although ${reason}` : undefined;
    // Another condition can hide a change from the verdicts, but nothing may hide one from the ruleset.
    if (hasNewVerdict) return a.ruleset !== b.ruleset ? undefined : `changes only a verdict: ${JSON.stringify(pair)}`;
    problem = "changes no verdict";
  }
  return problem;
}

for (const kind of Object.keys(POLICY_KINDS) as PolicyKind[])
  test(`every field of ${kind} is refused, changes the ruleset and a verdict, or is declared irrelevant`, () => {
    const problems = leafPaths(kind).flatMap((path) => {
      const problem = problemOf(kind, path);
      return problem === undefined ? [] : `${path} ${problem}`;
    });
    assert.deepEqual(problems, []);
  });
