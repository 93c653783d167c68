/** A comparison leaves out the flows that a change cannot affect. These tests try all flows to show that it loses none. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { seededRandom } from "@bulrush/base";
import { convertResources } from "@bulrush/convert";
import type { Resource } from "@bulrush/model";
import { Choices, IS_LONG, SEED } from "@bulrush/testkit";
import { Explainer, inNets } from "@bulrush/verdict";
import { parseAddress } from "@bulrush/ip";
import type { Input } from "../peers/cluster.ts";
import { compareStates } from "./compare.ts";
import type { Comparison } from "./comparison.ts";

const CLUSTERS_PER_CHANGE = IS_LONG ? 40 : 2;
const V3 = "projectcalico.org/v3";
const NAMESPACES = ["a", "b"];
const APPS = ["v", "w", "x", "y", "z"];
const NETS = ["198.51.100.0/25", "198.51.100.128/25", "10.0.0.0/29"];
const ADDRESSES = ["198.51.100.9", "198.51.100.200", "9.9.9.9"];
const TRAFFIC = [...[53, 80, 81, 443].map((port) => ({ protocol: "tcp", port })), { protocol: "udp", port: 53 }];

function object(apiVersion: string, kind: string, id: string, fields: object, labels?: object): Resource {
  const [name, namespace] = id.split("/").reverse();
  const metadata = { name, ...(namespace && { namespace }), ...(labels && { labels }) };
  return { apiVersion, kind, metadata, ...fields } as Resource;
}

function networkPolicy(id: string, spec: object): Resource {
  return object("networking.k8s.io/v1", "NetworkPolicy", id, { spec });
}

function pod(id: string, index: number, labels: object, port = 80): Resource {
  const containers = [{ name: "c", ports: [{ name: "web", containerPort: port }] }];
  const fields = { spec: { nodeName: `n${index % 2}`, containers }, status: { podIP: `10.0.0.${index + 1}` } };
  return object("v1", "Pod", id, fields, labels);
}

const withApp = (app: string): object => ({ matchLabels: { app } });

/** Each method returns a new random version of one object. */
class Generator extends Choices {
  namespace(name: string): Resource {
    return object("v1", "Namespace", name, {}, { team: this.pick(["ops", "dev"]) });
  }

  pod(index: number): Resource {
    const labels = { app: this.pick(APPS), ...(this.chance(0.3) && { role: "r" }) };
    return pod(`${NAMESPACES[index % 2]}/p${index}`, index, labels, this.pick([80, 81]));
  }

  networkSet(): Resource {
    const spec = { nets: [this.pick(NETS)] };
    return object(V3, "GlobalNetworkSet", "set", { spec }, { app: this.pick(APPS), role: "r" });
  }

  tier(): Resource {
    const spec = { order: this.pick([1, 2_000_000]), defaultAction: this.pick(["Pass", "Pass", "Deny"]) };
    return object(V3, "Tier", "extra", { spec });
  }

  kubernetesPolicy(index: number): Resource {
    const peer = (): object =>
      this.pick([
        { podSelector: withApp(this.pick(APPS)) },
        { podSelector: { matchExpressions: [{ key: "app", operator: "NotIn", values: [this.pick(APPS)] }] } },
        { namespaceSelector: { matchLabels: { team: "ops" } } },
        { namespaceSelector: { matchLabels: { team: "dev" } }, podSelector: withApp(this.pick(APPS)) },
        { ipBlock: { cidr: this.pick(NETS) } },
      ]);
    const rules = (field: string): object[] =>
      this.#some(() => ({
        [field]: [peer()],
        ...(this.chance(0.7) && { ports: [{ port: this.pick([80, 443, "web"]) }] }),
      }));
    return networkPolicy(`${NAMESPACES[Number(index > 4)]}/k${index}`, {
      podSelector: withApp(this.pick(APPS)),
      policyTypes: this.#types(),
      ingress: rules("from"),
      egress: rules("to"),
    });
  }

  globalPolicy(index: number): Resource {
    const spec = {
      tier: this.pick(["default", "extra"]),
      order: this.pick([1, 2, 3, 2000]),
      selector: this.#selector(),
      types: this.#types(),
      ingress: this.#some(() => this.calicoRule("source")),
      egress: this.#some(() => this.calicoRule("destination")),
    };
    return object(V3, "GlobalNetworkPolicy", `g${index}`, { spec });
  }

  calicoRule(side: "source" | "destination"): object {
    const ends = { source: {}, destination: {} };
    ends[side] = this.pick([
      {},
      { selector: this.#selector() },
      { notSelector: "has(role)" },
      { namespaceSelector: "team == 'ops'" },
      { notNets: [this.pick(NETS)] },
    ]);
    const ports = this.pick([
      {},
      { ports: [53, 443] },
      { ports: ["80:81"] },
      { ports: ["web", 53] },
      { notPorts: [80] },
    ]);
    const action = this.pick(["Allow", "Allow", "Deny", "Pass"]);
    return { action, protocol: "TCP", source: ends.source, destination: { ...ends.destination, ...ports } };
  }

  cluster(): Resource[] {
    return [
      ...NAMESPACES.map((name) => this.namespace(name)),
      this.networkSet(),
      this.tier(),
      ...Array.from({ length: 10 }, (_, i) => this.pod(i)),
      ...Array.from({ length: 7 }, (_, i) => this.kubernetesPolicy(i)),
      ...Array.from({ length: 3 }, (_, i) => this.globalPolicy(i)),
    ];
  }

  #selector(): string {
    return this.pick(["all()", "has(role)", `app == '${this.pick(APPS)}'`, `app != '${this.pick(APPS)}'`]);
  }

  #types(): string[] {
    return this.pick([["Ingress"], ["Ingress"], ["Egress"], ["Ingress", "Egress"]]);
  }

  #some(make: () => object): object[] {
    return Array.from({ length: this.pick([1, 2]) }, make);
  }
}

function replaced(cluster: readonly Resource[], resource: Resource): Resource[] {
  return [...cluster.filter(({ metadata }) => metadata.name !== resource.metadata.name), resource];
}

function edited(cluster: readonly Resource[], name: string, edit: (spec: { ingress: object[] }) => object): Resource[] {
  return cluster.map((each) => {
    const spec = each.spec as { ingress: object[] };
    return each.metadata.name === name ? { ...each, spec: { ...spec, ...edit(spec) } } : each;
  });
}

const CHANGES: Readonly<Record<string, (cluster: Resource[], generate: Generator) => Resource[]>> = {
  "a policy is added or deleted": (cluster, generate) => [...cluster, generate.kubernetesPolicy(7)],
  "a global policy is added or deleted": (cluster, generate) => [...cluster, generate.globalPolicy(3)],
  "a policy is replaced": (cluster, generate) => replaced(cluster, generate.kubernetesPolicy(0)),
  "a rule is inserted or deleted": (cluster, generate) =>
    edited(cluster, "g0", ({ ingress }) => ({ ingress: ingress.toSpliced(1, 0, generate.calicoRule("source")) })),
  "rules are reordered": (cluster) => edited(cluster, "g0", ({ ingress }) => ({ ingress: ingress.toReversed() })),
  "policies are reordered": (cluster) => edited(cluster, "g0", () => ({ order: 3000 })),
  "a policy selects other pods": (cluster) => edited(cluster, "k0", () => ({ podSelector: withApp("v") })),
  "a tier changes": (cluster, generate) => replaced(cluster, generate.tier()),
  "a pod's labels or ports change": (cluster, generate) => replaced(cluster, generate.pod(0)),
  "a namespace's labels change": (cluster, generate) => replaced(cluster, generate.namespace("a")),
  "a network set changes": (cluster, generate) => replaced(cluster, generate.networkSet()),
  "a default deny is added or deleted": (cluster) => [
    ...cluster,
    networkPolicy("a/deny", { podSelector: {}, policyTypes: ["Ingress", "Egress"] }),
  ],
};

function inputOf(resources: readonly Resource[]): Input {
  const { updates, problems } = convertResources(resources);
  assert.deepEqual(
    problems.filter(({ severity }) => severity === "error"),
    [],
  );
  return { updates };
}

const podName = ({ metadata }: Resource): string => `${metadata.namespace}/${metadata.name}`;

/** Returns the flows between the pods and addresses for which `isChanged` is true, as text. */
function flowsWhere(
  pods: readonly string[],
  isChanged: (from: string, to: string, traffic: (typeof TRAFFIC)[number]) => boolean,
): string[] {
  const pairs = [...pods, ...ADDRESSES].flatMap((from) =>
    (pods.includes(from) ? [...pods, ...ADDRESSES] : pods).filter((to) => to !== from).map((to) => [from, to] as const),
  );
  return pairs.flatMap(([from, to]) =>
    TRAFFIC.filter((traffic) => isChanged(from, to, traffic)).map((it) => `${from} ${to} ${it.protocol} ${it.port}`),
  );
}

/** The oracle: explains every flow in both states. */
function changedFlows(states: readonly Resource[][], pods: readonly string[]): string[] {
  const explainers = states.map((resources) => {
    const explainer = new Explainer();
    explainer.update(inputOf(resources).updates);
    return explainer;
  });
  const endOf = (name: string) => (pods.includes(name) ? { workload: name } : { address: name });
  return flowsWhere(pods, (from, to, traffic) => {
    const flow = { source: endOf(from), destination: endOf(to), ...traffic };
    const [before, after] = explainers.map((explainer) => explainer.explain(flow).verdict);
    return before !== after;
  });
}

function reportedFlows({ changes, members }: Comparison, pods: readonly string[]): string[] {
  const covers = (party: string, name: string): boolean =>
    members[party]?.some(({ id, cidr, except = [] }) => {
      const address = parseAddress(name);
      return id === name || (cidr !== undefined && inNets([cidr], address) && !inNets(except, address));
    }) === true;
  return flowsWhere(pods, (from, to, { protocol, port }) =>
    changes
      .filter((change) => covers(change.from, from) && covers(change.to, to))
      .flatMap(({ traffic }) => traffic)
      .filter((each) => each.protocol === protocol && each.ipVersions.includes(4))
      .some(({ ports }) => ports?.some(({ first, last }) => first <= port && port <= last) ?? true),
  );
}

for (const [title, change] of Object.entries(CHANGES))
  test(`compareStates() reports exactly the flows that change when ${title}`, () => {
    for (let seed = SEED, comparisons = 0; comparisons < CLUSTERS_PER_CHANGE; seed++) {
      assert.ok(comparisons > 0 || seed < SEED + 500, "the generator changes no flow");
      const generate = new Generator(seededRandom(seed));
      const cluster = generate.cluster();
      const states = [cluster, change(cluster, generate)];
      if (generate.chance(0.5)) states.reverse();
      const pods = cluster.filter(({ kind }) => kind === "Pod").map(podName);
      if (changedFlows(states, pods).length === 0) continue;
      comparisons++;

      // The input lacks some or all of the pods that do not change.
      const share = generate.pick([0, 0.7, 1, 1]);
      const kept = pods.filter((name) => name === "a/p0" || generate.chance(share));
      const isKept = (resource: Resource): boolean => resource.kind !== "Pod" || kept.includes(podName(resource));
      const [before, after] = states.map((resources) => inputOf(resources.filter(isKept)));
      const comparison = compareStates(before ?? assert.fail(), after ?? assert.fail(), 10_000_000);
      assert.deepEqual(comparison.incomplete, [], `BULRUSH_SEED=${seed}`);
      assert.notDeepEqual(comparison.changes, [], `BULRUSH_SEED=${seed}`);
      assert.deepEqual(reportedFlows(comparison, kept), changedFlows(states, kept), `BULRUSH_SEED=${seed}`);
    }
  });

/** Each service admits the next three, and may reach the three before it. */
function services(count: number): Resource[] {
  const peers = (index: number, steps: number[]): object[] =>
    steps.map((step) => ({ podSelector: withApp(`s${(index + step + count) % count}`) }));
  return Array.from({ length: count }, (_, i) => [
    pod(`a/p${i}`, i, { app: `s${i}` }),
    networkPolicy(`a/s${i}`, {
      podSelector: withApp(`s${i}`),
      ingress: [{ from: peers(i, [1, 2, 3]), ports: [{ port: 8080 }] }],
      egress: [{ to: peers(i, [-1, -2, -3]) }],
    }),
  ]).flat();
}

test("compareStates() evaluates no more flows for one new policy if the namespace has more services", () => {
  const namespace = object("v1", "Namespace", "a", {});
  const ingress = [{ from: [{ podSelector: withApp("s1") }], ports: [{ port: 7 }] }];
  const added = networkPolicy("a/new", { podSelector: withApp("s0"), ingress });
  const [small, large] = [10, 100].map((count) => {
    const cluster = [namespace, ...services(count)];
    return compareStates(inputOf(cluster), inputOf([...cluster, added]), 1000);
  });
  assert.deepEqual(
    large?.changes.map(({ from, to }) => [from, to]),
    [["a/p1", "a/p0"]],
  );
  assert.deepEqual([large?.incomplete, large?.evaluatedFlows], [[], small?.evaluatedFlows]);
});
