/** Small random clusters with every kind that can affect a verdict. The value pools are small, so that rules overlap. */
import type { Random } from "@bulrush/base";
import { type Direction, isObject, type PolicyKind, type Resource } from "@bulrush/model";
import { randomRule } from "@bulrush/model/testing";
import { Choices } from "@bulrush/testkit";

const V3 = "projectcalico.org/v3";
const NAMESPACES = ["a", "b", "c"];
export const NODES: readonly string[] = ["n0", "n1", "n2"];
const NETS = ["10.0.0.0/24", "10.0.1.0/24", "10.0.0.0/8", "192.0.2.0/24", "198.51.100.0/24", "0.0.0.0/0"];
const KUBERNETES_PORTS = [80, 8080, 53, "http"];
const RULE_VALUES = {
  protocol: ["TCP", "TCP", "UDP"],
  nets: NETS,
  ports: [22, 80, 8080, "http", "1:100"],
  domains: ["*.example.com"],
  namespaceSelector: ["team == 'ops'", "all()", "global()"],
  serviceAccounts: [{ names: ["sa"] }, { selector: "team == 'ops'" }],
  services: ["a", "b"].map((namespace) => ({ name: "svc", namespace })),
};
const RULE_CHANCES = { "*": 0.02, protocol: 0.6, "destination.ports": 0.8, selector: 0.06 };
const PEER_CHANCES = {
  selector: 0.6,
  namespaceSelector: 0.25,
  notSelector: 0.1,
  nets: 0.2,
  serviceAccounts: 0.15,
  services: 0.15,
};

/** The kinds that a repository may lack although the cluster has them. */
export const PEER_KINDS: readonly string[] = [
  "Pod",
  "Namespace",
  "ServiceAccount",
  "Service",
  "Node",
  "HostEndpoint",
  "NetworkSet",
  "GlobalNetworkSet",
];

/** Returns one generator for each object of a cluster. Each call of a generator gives a new version of its object. */
export function clusterGenerators(random: Random): readonly (() => Resource)[] {
  const pick = <T>(...list: readonly T[]): T => list[Math.floor(random() * list.length)] as T;
  const maybe = (chance: number, fields: () => object): object => (random() < chance ? fields() : {});
  const times = <T>(most: number, make: () => T): T[] =>
    Array.from({ length: Math.floor(random() * (most + 1)) }, make);
  const app = (): string => pick("web", "db", "web-2");
  const labels = (): object => ({ app: app(), ...maybe(0.4, () => ({ role: pick("r", "s") })) });
  const team = (): object => ({ team: pick("ops", "dev") });
  const selector = (): string =>
    pick(`app == '${app()}'`, `app != '${app()}'`, "has(role)", "app starts with 'web' && role == 'r'", "all()");
  const match = (key: string, value: string): object =>
    pick<object>(
      { matchLabels: { [key]: value } },
      { matchExpressions: [{ key, operator: "NotIn", values: [value] }] },
      {},
    );
  const podSelector = (): object => pick(match("app", app()), match("role", pick("r", "s")));
  const namespaceSelector = (): object =>
    pick(match("team", pick("ops", "dev")), match("kubernetes.io/metadata.name", pick(...NAMESPACES)));
  const choices = new Choices(random);
  const kubernetesRule = (kind: PolicyKind, direction: Direction): object =>
    randomRule(choices, kind, direction, {
      values: { ...RULE_VALUES, podSelector, namespaceSelector, ports: KUBERNETES_PORTS },
      chances: { ports: 0.67, endPort: 0.1, protocols: 0.15, nodes: 0.3, domainNames: 0.5, pods: 0.1, networks: 0.1 },
      maxLength: 2,
    });
  const calicoRule = (direction: Direction, action: readonly string[]): object => {
    const [peer, own] = direction === "ingress" ? ["source", "destination"] : ["destination", "source"];
    return randomRule(choices, "GlobalNetworkPolicy", direction, {
      values: { ...RULE_VALUES, action, selector },
      chances: {
        ...RULE_CHANCES,
        ...Object.fromEntries(Object.entries(PEER_CHANCES).map(([name, chance]) => [`${peer}.${name}`, chance])),
        [peer]: 1,
        [own]: 0.8,
      },
      maxLength: 1,
    });
  };
  const types = (): string[] => pick(["Ingress"], ["Egress"], ["Ingress", "Egress"]);
  const calicoSpec = (actions = ["Allow", "Allow", "Deny", "Pass"]): object => ({
    tier: pick("default", "default", "first"),
    order: pick(1, 2, 2000),
    selector: selector(),
    types: types(),
    ingress: times(2, () => calicoRule("ingress", actions)),
    egress: times(2, () => calicoRule("egress", actions)),
  });
  const object =
    (apiVersion: string, kind: string, id: string, fields: () => object, metadata: () => object = () => ({})) =>
    (): Resource => {
      const [name, namespace] = id.split("/").reverse();
      return {
        apiVersion,
        kind,
        metadata: { name, ...(namespace && { namespace }), ...metadata() },
        ...fields(),
      } as Resource;
    };
  const labeled = (make: () => object) => (): object => ({ labels: make() });
  const none = (): object => ({});
  const pod = (index: number): object => ({
    spec: {
      nodeName: pick(...NODES),
      serviceAccountName: pick("default", "sa"),
      containers: [{ name: "c", ports: times(1, () => ({ name: "http", containerPort: pick(80, 8080) })) }],
    },
    status: { podIP: `10.0.${index % 2}.${index + 10}` },
  });
  const node = (index: number): object => ({
    spec: {
      bgp: { ipv4Address: `192.0.2.${index + 1}/${pick(24, 31)}` },
      ipv4VXLANTunnelAddr: `10.0.0.${index + 200}`,
    },
  });
  const hostSpec = (): object => {
    const kind = pick("normal", "normal", "forward", "preDNAT", "doNotTrack");
    const spec = {
      ...calicoSpec(["Allow", "Allow", "Deny"]),
      selector: pick("has(host)", "has(host) && app == 'web'"),
    };
    if (kind === "preDNAT") return { ...spec, preDNAT: true, applyOnForward: true, types: ["Ingress"], egress: [] };
    return { ...spec, applyOnForward: kind !== "normal", doNotTrack: kind === "doNotTrack" };
  };
  return [
    ...NAMESPACES.flatMap((namespace, n) => [
      object("v1", "Namespace", namespace, none, labeled(team)),
      object("v1", "ServiceAccount", `${namespace}/sa`, none, labeled(team)),
      ...[0, 1, 2].map((i) => object("v1", "Pod", `${namespace}/p${i}`, () => pod(3 * n + i), labeled(labels))),
    ]),
    ...["a", "b"].flatMap((namespace) => [
      object("v1", "Service", `${namespace}/svc`, () => ({
        spec: {
          selector: { app: app() },
          ports: [{ port: 80, targetPort: pick<number | string>(80, 8080, "http") }],
          type: pick("ClusterIP", "LoadBalancer", "LoadBalancer"),
          externalTrafficPolicy: pick("Cluster", "Local"),
          internalTrafficPolicy: pick("Cluster", "Cluster", "Cluster", "Local"),
        },
        status: { loadBalancer: { ingress: [{ ip: `198.18.0.${NAMESPACES.indexOf(namespace) + 1}` }] } },
      })),
      ...["k0", "k1"].map((name) =>
        object("networking.k8s.io/v1", "NetworkPolicy", `${namespace}/${name}`, () => ({
          spec: {
            podSelector: podSelector(),
            policyTypes: types(),
            ingress: times(2, () => kubernetesRule("KubernetesNetworkPolicy", "ingress")),
            egress: times(2, () => kubernetesRule("KubernetesNetworkPolicy", "egress")),
          },
        })),
      ),
    ]),
    ...NODES.map((name, i) => object(V3, "Node", name, () => node(i), labeled(labels))),
    ...[0, 1].map((i) =>
      object(
        V3,
        "HostEndpoint",
        `h${i}`,
        () => ({ spec: { node: NODES[i], interfaceName: pick("eth0", "*"), expectedIPs: [`192.0.2.${i + 1}`] } }),
        labeled(() => ({ ...labels(), host: "" })),
      ),
    ),
    object(
      V3,
      "NetworkSet",
      "a/set",
      () => ({ spec: { nets: [pick("198.51.100.0/25", "198.51.100.128/25")] } }),
      labeled(labels),
    ),
    object(
      V3,
      "GlobalNetworkSet",
      "set",
      () => ({ spec: { nets: [pick("203.0.113.0/25", "203.0.113.128/25")] } }),
      labeled(labels),
    ),
    object(V3, "Tier", "first", () => ({
      spec: { order: pick(1, 2_000_000), defaultAction: pick("Pass", "Pass", "Deny") },
    })),
    object(V3, "NetworkPolicy", "a/calico", () => ({ spec: calicoSpec() })),
    object(V3, "GlobalNetworkPolicy", "global", () => ({ spec: calicoSpec() })),
    ...["host0", "host1"].map((name) => object(V3, "GlobalNetworkPolicy", name, () => ({ spec: hostSpec() }))),
    object("policy.networking.k8s.io/v1alpha2", "ClusterNetworkPolicy", "admin", () => ({
      spec: {
        tier: pick("Admin", "Baseline"),
        priority: 1,
        subject: { namespaces: namespaceSelector() },
        egress: times(2, () => kubernetesRule("KubernetesClusterNetworkPolicy", "egress")),
      },
    })),
    object(V3, "IPPool", "pool", () => ({
      spec: { cidr: "10.0.0.0/16", vxlanMode: pick("Always", "CrossSubnet", "Never") },
    })),
    ...["default", "node.n0", "selected"].map((name) =>
      object(V3, "FelixConfiguration", name, () => ({
        spec: {
          ...(name === "selected" && { nodeSelector: selector() }),
          failsafeInboundHostPorts: [{ protocol: "tcp", port: pick(22, 80) }],
          failsafeOutboundHostPorts: [{ protocol: "udp", port: pick(53, 80) }],
          defaultEndpointToHostAction: pick("Accept", "Drop"),
          allowVXLANPacketsFromWorkloads: pick(true, false),
        },
      })),
    ),
  ];
}

/** Returns `value` with one of the parts in which `other` differs from it taken from `other`. */
export function withOnePartOf(value: unknown, other: unknown, random: Random): unknown {
  const isSameShape = Array.isArray(value) ? Array.isArray(other) : isObject(value) && isObject(other);
  if (!isSameShape) return other;
  const [a, b] = [value, other] as Record<string, unknown>[];
  const keys = Object.keys({ ...a, ...b }).filter((key) => JSON.stringify(a?.[key]) !== JSON.stringify(b?.[key]));
  const key = keys[Math.floor(random() * keys.length)];
  if (key === undefined) return value;
  const changed = { ...a, [key]: withOnePartOf(a?.[key], b?.[key], random) };
  return Array.isArray(value) ? Object.values(changed).filter((item) => item !== undefined) : changed;
}
