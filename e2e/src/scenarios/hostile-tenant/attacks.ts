/** Hand-written attacks: objects that once crashed, stalled or bypassed Bulrush, and groups whose costs multiply. */
import { DEFAULT_BUDGET } from "@bulrush/convert";
import { CALICO_V3 } from "@bulrush/model";
import type { KubeObject } from "../../harness/kube/kube-admin.ts";
import { calicoPolicy, kubernetesPolicy, PODS, TENANT, times, unusedAddress, USED_SERVICE } from "./resources.ts";

export interface Attack {
  readonly name: string;
  readonly objects: readonly KubeObject[];
  /** Whether the attack's policies must block ingress to the pod guest/app, either as written or by failing closed. */
  readonly isolates?: boolean;
  readonly rewriting?: Rewriting;
}

export interface Rewriting {
  /** Second versions of the attack's first objects, in the same order. */
  readonly versions: readonly KubeObject[];
  readonly durationMs: number;
}

const EVERY_NODE = { selector: "has(nobody)", performanceHints: ["AssumeNeededOnEveryNode"] };

function single(object: KubeObject, isolates = false): Attack {
  return { name: object.metadata.name ?? "", objects: [object], isolates };
}

function peersAndPorts(name: string, peers: number, ports: number): KubeObject {
  const from = times(peers, (i) => ({ ipBlock: { cidr: `${unusedAddress(i)}/32` } }));
  return kubernetesPolicy(name, { ingress: [{ from, ports: times(ports, (i) => ({ port: 1001 + 2 * i })) }] });
}

function slice(name: string, service: string, addresses: number, ports: number, first = 0): KubeObject {
  return {
    apiVersion: "discovery.k8s.io/v1",
    kind: "EndpointSlice",
    metadata: { name, namespace: TENANT, labels: { "kubernetes.io/service-name": service } },
    addressType: "IPv4",
    endpoints: times(addresses / 100, (e) => ({ addresses: times(100, (i) => unusedAddress(first + e * 100 + i)) })),
    ports: times(ports, (i) => ({ name: `p${i}`, port: i + 1 })),
  };
}

/** Returns a pod that never starts and claims addresses with an annotation. */
function ghostPod(name: string, nodeName: string, ips: readonly string[], ports = 1): KubeObject {
  const metadata = { name, namespace: TENANT, annotations: { "cni.projectcalico.org/podIPs": ips.join() } };
  const containers = times(ports, (i) => ({
    name: `c${i}`,
    image: "none",
    ports: [{ name: "dns", containerPort: i + 1 }],
  }));
  return { apiVersion: "v1", kind: "Pod", metadata, spec: { nodeName, containers } };
}

export function networkSet(name: string, nets: readonly string[], labels: object = {}): KubeObject {
  return { apiVersion: CALICO_V3, kind: "NetworkSet", metadata: { name, namespace: TENANT, labels }, spec: { nets } };
}

/** A tenant policy that puts itself first in the administrator's tier. Only a ValidatingAdmissionPolicy stops it. */
export const OWN_TIER: Attack = single(
  calicoPolicy("own-tier", { tier: "kube-admin", order: -1, types: ["Egress"], egress: [{ action: "Allow" }] }),
);

export function singleAttacks(): Attack[] {
  const names = times(4100, (i) => `s${i}`.padEnd(250, "a"));
  const rules = {
    "long-key": { metadata: { annotations: { ["k".repeat(65_536)]: "v" } }, source: { selector: "has(nobody)" } },
    "joined-selector": { source: { serviceAccounts: { names }, notSelector: `a == '${"b".repeat(20_000)}'` } },
    "many-names": { protocol: "TCP", destination: { ports: times(130_000, () => "a") } },
  };
  const to = times(100, (i) => ({ podSelector: { matchLabels: { a: `v${i}` } } }));
  const forged = { "pcns.kubernetes.io/metadata.name": "shop", "projectcalico.org/orchestrator": "k8s", app: "web" };
  return [
    ...[100, 300, 500, 2600].map((n) => single(peersAndPorts(`peers-ports-${n}`, n, n), true)),
    single(peersAndPorts("peers-ports-20000", 20_000, 30_000), true),
    single(kubernetesPolicy("peers-names", { egress: [{ to, ports: times(100, (i) => ({ port: `p${i}` })) }] }), true),
    ...Object.entries(rules).flatMap(([name, rule]) => {
      const ingress = [{ action: "Allow", ...rule }];
      return [
        single(calicoPolicy(name, { ...EVERY_NODE, ingress })),
        single(calicoPolicy(`${name}-local`, { ingress }), true),
      ];
    }),
    ...["unused", USED_SERVICE].flatMap((service) => [
      single(slice(`slice-1000-${service}`, service, 1000, 1000)),
      single(slice(`slice-5000-${service}`, service, 5000, 4000)),
    ]),
    single(ghostPod("wide-pod", "oak", times(10_000, unusedAddress), 2000)),
    single(networkSet("forged-set", ["0.0.0.0/0"], forged)),
    single(ghostPod("ghost-destination", "missing", [PODS["shop/client"].ip])),
    single(ghostPod("ghost-source", "oak", [PODS["shop/db"].ip])),
    single(ghostPod("g-5343422", "elm", [PODS["shop/db-2468437"].ip])),
  ];
}

/**
 * Returns attacks that each keep rewriting up to `count` objects of one kind, and one that rewrites all of them. The
 * policies restrict only ingress, so the tenant's pods can still send.
 */
export function rewritingAttacks(count: number, durationMs: number): Attack[] {
  const metadata = (name: string, labels: number, version: number) => ({
    name,
    namespace: TENANT,
    labels: Object.fromEntries(times(labels, (i) => [`k${i}-0`, `v${version}`])),
  });
  const pod = (name: string, labels: number, i: number, version: number) => ({
    ...ghostPod("", "elm", []),
    metadata: metadata(name, labels, version),
    status: { podIP: unusedAddress(i) },
  });
  const few = Math.ceil(count / 20);
  const kinds: Readonly<Record<string, (version: number) => KubeObject[]>> = {
    policies: (v) => times(count, (i) => peersAndPorts(`policy-${i}`, 300 - v, 300 + v)),
    selectors: (v) =>
      times(count / 2, (i) =>
        calicoPolicy(`selectors-${i}`, {
          ingress: times(20, (j) => ({ action: "Allow", source: { selector: `k${j}-0 == 'v0' || has(a${i}-${v})` } })),
        }),
      ),
    NetworkSets: (v) =>
      times(few, (i) =>
        networkSet(
          `set-${i}`,
          times(10_000, (j) => unusedAddress((2 * i + v + 1) * 10_000 + j)),
        ),
      ),
    "pod labels": (v) => times(count / 2, (i) => pod(`labels-${i}`, 200, i, v)),
    "pod annotations": (v) =>
      times(few, (i) => {
        const object = pod(`annotations-${i}`, 1, count + i, 0);
        return { ...object, metadata: { ...object.metadata, annotations: { a: `${v}`.repeat(200_000) } } };
      }),
    ServiceAccounts: (v) =>
      times(few, (i) => ({ apiVersion: "v1", kind: "ServiceAccount", metadata: metadata(`account-${i}`, 1000, v) })),
    Services: (v) =>
      times(few, (i) => ({
        apiVersion: "v1",
        kind: "Service",
        metadata: metadata(`service-${i}`, 0, v),
        spec: { clusterIP: "None", ports: times(500, (j) => ({ name: `p${j}`, port: 1 + j, targetPort: 1 + j + v })) },
      })),
    EndpointSlices: (v) => times(few, (i) => slice(`slice-${i}`, USED_SERVICE, 1000, 4, (2 * i + v) * 1000)),
  };
  const makers = Object.values(kinds);
  // Alternate between the kinds, so that a short attack reaches all of them.
  const all = (version: number): KubeObject[] =>
    makers
      .flatMap((make) => make(version).map((object, i) => ({ object, i })))
      .sort((a, b) => a.i - b.i)
      .map(({ object }) => object);
  return Object.entries({ ...kinds, "all kinds": all }).map(([name, make]) => ({
    name: `rewriting ${name}`,
    objects: make(0),
    rewriting: { versions: make(1), durationMs },
  }));
}

/** Returns attacks that use all of one count of the default budget, in the most expensive ways. */
export function fullBudgetAttacks(): Attack[] {
  const limit = DEFAULT_BUDGET;
  const nets = (i: number, length: number): string[] => times(length, (j) => `${unusedAddress(i * length + j)}/32`);
  const policies = (rules: number, rule: (i: number) => object): KubeObject[] =>
    times(10, (p) =>
      calicoPolicy(`full-${p}`, {
        ingress: times(rules / 10, (i) => ({ action: "Allow", protocol: "TCP", ...rule(i * 10 + p) })),
      }),
    );
  // Each rule also has a port.
  const netsPerRule = Math.floor(limit.addresses / limit.rules) - 1;
  const netsPerSet = Math.floor(limit.addresses / limit.sets);
  const feeds = times(3, (i) => networkSet(`feed-${i}`, nets(i, limit.addresses / 3), { feed: "" }));
  const selecting = (i: number) => ({ source: { selector: `has(feed) && !has(k${i})` } });
  return Object.entries({
    rules: policies(limit.rules, (i) => ({ source: { nets: nets(i, netsPerRule) }, destination: { ports: [1 + i] } })),
    "port lists": policies(limit.sets, (i) => ({ destination: { ports: [1, 3, 1000 + i] } })),
    "CIDR lists": policies(limit.sets, (i) => ({ source: { nets: nets(i, netsPerSet) } })),
    selectors: [networkSet("feed", nets(0, 25), { feed: "" }), ...policies(limit.sets, selecting)],
    addresses: [...feeds, ...policies(10, () => selecting(0))],
    bytes: policies(200, (i) => ({ source: { selector: `a == '${`${i}`.padEnd(limit.bytes / 202 - 100, "x")}'` } })),
  }).map(([name, objects]) => ({ name: `full budget of ${name}`, objects, isolates: true }));
}

/** Returns attacks made of `count` or twice `count` objects, each of which is harmless alone. */
export function bulkAttacks(count: number): Attack[] {
  const addresses = (i: number, length: number): string[] => times(length, (j) => unusedAddress(i * length + j));
  // Every selector is distinct and matches all of the tenant's pods and NetworkSets.
  const selectors = times(count, (i) =>
    calicoPolicy(`selectors-${i}`, {
      ingress: times(20, (j) => ({ action: "Allow", source: { selector: `!has(k${i}-${j})` } })),
    }),
  );
  // Each policy selects all pods but one, so no two pods have the same policies.
  const bindings = times(count, (i) =>
    calicoPolicy(`bindings-${i}`, {
      selector: `id != '${i}'`,
      ingress: [{ action: "Allow", protocol: "TCP" }],
      egress: [{ action: "Allow", protocol: "TCP" }],
    }),
  );
  const pods = times(count, (i) => ({
    ...ghostPod("", "elm", []),
    metadata: { name: `pod-${i}`, namespace: TENANT, labels: { id: `${i}` } },
    status: { podIP: unusedAddress(i) },
  }));
  return Object.entries({
    policies: times(count, (i) => peersAndPorts(`policy-${i}`, 300, 300 + i)),
    slices: times(count, (i) => slice(`slice-${i}`, USED_SERVICE, 100, 100, i * 100)),
    "named ports": times(count, (i) => ghostPod(`ports-${i}`, "elm", addresses(i, 50), 50)),
    "local pods x policies": [...pods, ...bindings],
    "selectors x local pods": [...selectors, ...pods],
    "selectors x NetworkSets": [...selectors, ...times(count, (i) => networkSet(`set-${i}`, addresses(i, 500)))],
  }).map(([name, objects]) => ({ name: `${name} (${objects.length} objects)`, objects }));
}
