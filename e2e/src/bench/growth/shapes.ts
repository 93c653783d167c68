/** The inputs of the growth benchmark. Each grows in one dimension, and keeps the others at a usual size. */
import type { Resource } from "@bulrush/model";
import {
  address,
  admit,
  allow,
  appPods,
  calicoObject,
  cluster,
  deployment,
  globalPolicy,
  kubernetesPolicy,
  NAMESPACE,
  namespace,
  nodes,
  pod,
  podAddress,
  times,
} from "./resources.ts";

export interface Shape {
  /** The usual size. The benchmark also measures ten times that. */
  readonly usual: number;
  readonly make: (size: number) => Resource[];
  /** Default: 2,000. */
  readonly resourcesPerFile?: number;
  /** Whether the size is also the number of cases in the file that `bulrushctl test` gets. */
  readonly isTestCount?: true;
}

const fromApp = (i: number): object => ({ selector: `app == 'a${i % 30}'` });
const hostNets = (count: number, first = 0): string[] => times(count, (i) => `${address(2 * (first + i), 11)}/32`);

function policiesInNamespace(size: number): Resource[] {
  return [...cluster(), ...times(size, (i) => admit(`p${i}`, `a${i % 30}`, [appPods(`a${(i + 1) % 300}`)], 1 + i))];
}

/** Each of 100 namespaces has one pod on the node. */
function policiesOnNode(size: number): Resource[] {
  const tenants = times(100, (n) => [
    namespace(`t${n}`),
    pod(1000 + n, { namespace: `t${n}`, isLocal: true, labels: { app: "db" } }),
    ...times(size / 100, (i) => admit(`p${i}`, "db", [appPods(`client-${i % 10}`)], 1 + i, `t${n}`)),
  ]);
  return [...cluster(10), ...tenants.flat()];
}

function negations(size: number): Resource[] {
  const policies = times(size, (i) => globalPolicy(`g${i}`, [allow([1 + i], { selector: `app != 'a${i}'` })]));
  return [...cluster(30, 970, 1000), ...policies];
}

function namespaces(size: number): Resource[] {
  const tenants = times(size, (n) => [
    namespace(`t${n}`),
    ...times(3, (i) => pod(1000 + 3 * n + i, { namespace: `t${n}`, isLocal: false, labels: { app: `a${i}` } })),
    admit("db", "a0", [appPods("a1")], 5432, `t${n}`),
  ]);
  return [...policiesInNamespace(30), ...tenants.flat()];
}

function tiers(size: number): Resource[] {
  const tiered = times(size, (i) => [
    calicoObject("Tier", `t${i}`, { order: i, defaultAction: "Pass" }),
    globalPolicy(`t${i}.p`, [allow([1 + i], fromApp(i))], { tier: `t${i}` }),
  ]);
  return [...cluster(110), ...tiered.flat()];
}

/** Ten policies select all workers in different ways, and reach them on a named port. */
function podsInNamespace(size: number): Resource[] {
  const shared = Object.fromEntries(times(10, (i) => [`role-${i}`, "worker"]));
  const workers = times(size, (i) => pod(i, { isLocal: i < 30, isDualStack: true, labels: { app: "a0", ...shared } }));
  const policies = times(10, (i) => {
    const peers = [{ podSelector: { matchLabels: { [`role-${i}`]: "worker" } } }];
    const ports = [{ port: "http" }];
    const spec = { podSelector: {}, ingress: [{ from: peers, ports }], egress: [{ to: peers, ports }] };
    return kubernetesPolicy(`role-${i}`, spec);
  });
  return [...nodes(), namespace(NAMESPACE), ...workers, ...policies];
}

/** Each service has two pods, and calls six or seven others. Both ends allow each connection. */
function microservices(size: number): Resource[] {
  const calls = times(6.2 * size, (i) => ({ from: i % size, to: (i + 1 + Math.floor(i / size)) % size }));
  const callers = Map.groupBy(calls, ({ to }) => to);
  const callees = Map.groupBy(calls, ({ from }) => from);
  const ports = [{ port: 8080 }];
  const policies = times(size, (i) =>
    kubernetesPolicy(`a${i}`, {
      ...appPods(`a${i}`),
      ingress: [{ from: callers.get(i)?.map(({ from }) => appPods(`a${from}`)), ports }],
      egress: [{ to: callees.get(i)?.map(({ to }) => appPods(`a${to}`)), ports }],
    }),
  );
  return [...cluster(110, 2 * size - 110, size), ...policies];
}

function deployments(size: number): Resource[] {
  const peersOf = (i: number): object[] => [1, 2, 3].map((step) => appPods(`a${(i + step) % size}`));
  const apps = times(size, (i) => [deployment(`a${i}`), admit(`a${i}`, `a${i}`, peersOf(i), 8080)]);
  return [...cluster(2, 0), ...apps.flat()];
}

function labels(size: number): Resource[] {
  const extra = Object.fromEntries(times(size, (i) => [`example.com/k${i}`, "value"]));
  const pods = times(300, (i) => pod(1000 + i, { isLocal: false, labels: { app: `a${i % 30}`, ...extra } }));
  return [...policiesInNamespace(30), ...pods];
}

function networkSets(size: number): Resource[] {
  const sets = times(size / 10_000, (i) =>
    calicoObject("GlobalNetworkSet", `feed-${i}`, { nets: hostNets(10_000, 10_000 * i) }, { feed: "yes" }),
  );
  return [...cluster(), ...sets, globalPolicy("feed", [allow([80], { selector: "has(feed)" })])];
}

function services(size: number): Resource[] {
  const ports = [{ name: "http", port: 8080, protocol: "TCP" }];
  const objects = times(size, (i): Resource[] => {
    const metadata = { name: `s${i}`, namespace: NAMESPACE };
    const spec = { clusterIP: address(i, 12), selector: { app: `a${i % 30}` }, ports };
    const slice = {
      apiVersion: "discovery.k8s.io/v1",
      kind: "EndpointSlice",
      metadata: { ...metadata, labels: { "kubernetes.io/service-name": metadata.name } },
      addressType: "IPv4",
      endpoints: times(3, (n) => ({ addresses: [podAddress((i % 30) + 30 * n)] })),
      ports,
    };
    return [{ apiVersion: "v1", kind: "Service", metadata, spec }, slice];
  });
  return [...policiesInNamespace(30), ...objects.flat()];
}

function hostEndpoints(size: number): Resource[] {
  const hosts = times(size, (i) =>
    calicoObject("HostEndpoint", `h${i}`, { node: `h${i}`, expectedIPs: [address(i, 13)] }, { role: "host" }),
  );
  return [...cluster(), ...hosts, globalPolicy("hosts", [allow([22], { selector: "role == 'host'" })])];
}

function withPolicy(policy: (size: number) => Resource): Shape["make"] {
  return (size) => [...cluster(), policy(size)];
}

export const SHAPES: Readonly<Record<string, Shape>> = {
  "policies-in-namespace": { usual: 300, make: policiesInNamespace },
  "policies-on-node": { usual: 1000, make: policiesOnNode },
  negations: { usual: 30, make: negations },
  "pods-on-node": {
    usual: 110,
    make: (size) => [...cluster(size), ...times(30, (i) => admit(`p${i}`, `a${i}`, [appPods(`a${(i + 1) % 30}`)]))],
  },
  namespaces: { usual: 500, make: namespaces },
  tiers: { usual: 20, make: tiers },
  files: { usual: 1000, make: (size) => namespaces(size / 5), resourcesPerFile: 1 },
  "pods-in-namespace": { usual: 2500, make: podsInNamespace },
  microservices: { usual: 150, make: microservices },
  deployments: { usual: 20, make: deployments },
  "global-policies": {
    usual: 100,
    make: (size) => [...cluster(110), ...times(size, (i) => globalPolicy(`g${i}`, [allow([1 + i], fromApp(i))]))],
  },
  "rules-in-policy": {
    usual: 500,
    make: withPolicy((size) =>
      globalPolicy(
        "rules",
        times(size, (i) => allow([1 + i], fromApp(i))),
      ),
    ),
  },
  "in-lists": {
    usual: 100,
    make: withPolicy((size) =>
      globalPolicy("list", [allow([80], { selector: `app in {${times(size, (i) => `'a${i}'`).join()}}` })]),
    ),
  },
  labels: { usual: 20, make: labels },
  ports: {
    usual: 500,
    make: withPolicy((size) => {
      const ports = times(size, (i) => 1 + 2 * i);
      return globalPolicy("ports", [allow(ports, fromApp(1))]);
    }),
  },
  excepts: {
    usual: 2000,
    make: withPolicy((size) => admit("except", "a0", [{ ipBlock: { cidr: "0.0.0.0/0", except: hostNets(size) } }])),
  },
  blocks: {
    usual: 500,
    make: withPolicy((size) => {
      const blocks = hostNets(size).map((cidr) => ({ ipBlock: { cidr } }));
      return admit("blocks", "a0", blocks);
    }),
  },
  "set-entries": { usual: 10_000, make: networkSets },
  services: { usual: 500, make: services },
  "host-endpoints": { usual: 300, make: hostEndpoints },
  "test-cases": { usual: 1000, make: () => policiesInNamespace(30), isTestCount: true },
};
