import type { KubeObject } from "../../harness/kube/kube-admin.ts";

export const NAMESPACE = "world";

/** Valid and invalid test objects for one resource kind that the felix syncer watches. */
export interface KindCase {
  /** Name of the kind in the syncer's logs and metrics. */
  readonly kind: string;
  /** Returns a valid test resource of this kind, whose contents vary with `n`. */
  readonly valid: (n: number) => KubeObject;
  /** Key path at which Typha serves the valid object. */
  readonly validPath: string;
  /** An object that the API server accepts but Typha's validation rejects. */
  readonly invalid: KubeObject;
  /** A corrected version of the invalid object. */
  readonly fixed: KubeObject;
  /** Key path at which Typha serves the corrected object. */
  readonly fixedPath: string;
}

type Fields = Readonly<Record<string, unknown>>;

function calico(kind: string, name: string, spec: unknown, apiVersion: string, namespace?: string): KubeObject {
  return { apiVersion, kind, metadata: { name, ...(namespace !== undefined && { namespace }) }, spec };
}

/**
 * Returns a test case for each Calico kind. The valid and invalid objects are named `good` and `odd`, unless the kind
 * requires specific names.
 *
 * @param apiVersion The Calico API group and version installed in the cluster.
 */
export function calicoCases(apiVersion: string): readonly KindCase[] {
  const v3 = "/calico/resources/v3/projectcalico.org";
  const kindCase = (
    kind: string,
    path: (name: string, spec: Fields) => string,
    valid: (n: number) => Fields,
    invalid: Fields,
    { names = ["good", "odd"], namespace }: { names?: readonly [string, string]; namespace?: string } = {},
  ): KindCase => {
    const [validName, invalidName] = names;
    const fixed = valid(900);
    return {
      kind,
      valid: (n) => calico(kind, validName, valid(n), apiVersion, namespace),
      validPath: path(validName, valid(0)),
      invalid: calico(kind, invalidName, invalid, apiVersion, namespace),
      fixed: calico(kind, invalidName, fixed, apiVersion, namespace),
      fixedPath: path(invalidName, fixed),
    };
  };
  const namespace = NAMESPACE;
  const policy =
    (kind: string, ns = "") =>
    (name: string) =>
      `/calico/v1/policy/${kind}/${ns}/${name}`;
  const ordered = (n: number): Fields => ({
    types: ["Ingress"],
    tier: "default",
    order: n,
    selector: "all()",
    ingress: [{ action: "Allow" }],
  });
  const truncatedSelector = { tier: "default", selector: "has(", ingress: [{ action: "Allow" }] };
  const pool = (n: number): Fields => ({ cidr: n === 900 ? "10.9.0.0/16" : "10.8.0.0/16", natOutgoing: n % 2 === 1 });
  const block = (n: number): Fields => ({
    cidr: n === 900 ? "10.9.0.0/26" : "10.8.0.0/26",
    affinity: `host:n${n}`,
    allocations: [],
    unallocated: [],
    attributes: [],
  });
  const dashed = (_: string, { cidr }: Fields): string => String(cidr).replace("/", "-");
  return [
    kindCase(
      "ClusterInformation",
      (name) => (name === "default" ? "/calico/v1/config/ClusterGUID" : "/calico/v1/host/good/config/ClusterGUID"),
      (n) => ({ calicoVersion: "v3.32.0", clusterGUID: `a${n}`, datastoreReady: true }),
      { calicoVersion: "v3.32.0", clusterGUID: { odd: 1 } },
      { names: ["node.good", "default"] },
    ),
    kindCase(
      "FelixConfiguration",
      (name) => `/calico/v1/host/${name.slice(5)}/config/IpInIpMtu`,
      (n) => ({ ipipMTU: 1000 + n }),
      { ipipMTU: { odd: 1 } },
      { names: ["node.good", "node.odd"] },
    ),
    kindCase("GlobalNetworkPolicy", policy("GlobalNetworkPolicy"), ordered, truncatedSelector),
    kindCase("StagedGlobalNetworkPolicy", policy("StagedGlobalNetworkPolicy"), ordered, {
      tier: "default",
      order: "first",
    }),
    kindCase("NetworkPolicy", policy("NetworkPolicy", namespace), ordered, truncatedSelector, { namespace }),
    kindCase("StagedNetworkPolicy", policy("StagedNetworkPolicy", namespace), ordered, truncatedSelector, {
      namespace,
    }),
    kindCase(
      "StagedKubernetesNetworkPolicy",
      policy("StagedKubernetesNetworkPolicy", namespace),
      (n) => ({ podSelector: { matchLabels: { n: `v${n}` } }, policyTypes: ["Ingress"] }),
      { podSelector: { matchLabels: 5 } },
      { namespace },
    ),
    kindCase(
      "Tier",
      (name) => `/calico/v1/policy/tier/${name}/metadata`,
      (n) => ({ order: n }),
      { order: "first" },
    ),
    kindCase(
      "GlobalNetworkSet",
      (name) => `/calico/v1/netset/${name}`,
      (n) => ({ nets: [`10.1.${n % 250}.0/24`] }),
      { nets: ["10.0.0.0/8", 7] },
    ),
    kindCase(
      "NetworkSet",
      (name) => `/calico/v1/netset/${namespace}%2f${name}`,
      (n) => ({ nets: [`10.1.${n % 250}.0/24`] }),
      { nets: "10.0.0.0/8" },
      { namespace },
    ),
    kindCase("IPPool", (name, spec) => `/calico/v1/ipam/v4/pool/${dashed(name, spec)}`, pool, { cidr: "no net" }),
    kindCase(
      "HostEndpoint",
      (name) => `/calico/v1/host/n1/endpoint/${name}`,
      (n) => ({ node: "n1", interfaceName: "eth0", expectedIPs: [`192.0.2.${n % 250}`] }),
      { node: 5 },
    ),
    kindCase(
      "BGPConfiguration",
      (name) => `${v3}/bgpconfigurations/${name}`,
      (n) => ({ asNumber: 64_000 + n }),
      { serviceClusterIPs: [{ cidr: "no net" }] },
    ),
    kindCase(
      "IPAMBlock",
      (name, spec) => `/calico/ipam/v2/assignment/ipv4/block/${dashed(name, spec)}`,
      block,
      { cidr: "no net" },
      { names: ["10-8-0-0-26", "odd"] },
    ),
  ];
}

/**
 * Test cases for the Kubernetes kinds that can pass API server validation and still be invalid for Typha. See {@link
 * REJECTED_BY_API_SERVER} for the other kinds. Node is omitted because Typha ignores an invalid annotation and keeps
 * using the node.
 */
export const KUBERNETES_CASES: readonly KindCase[] = [
  {
    kind: "WorkloadEndpoint",
    valid: (n) => pod("good", `10.65.0.${1 + (n % 100)}`),
    validPath: podPath("good"),
    invalid: pod("odd", "10.65.0.201", { "cni.projectcalico.org/allowedSourcePrefixes": '["garbage"]' }),
    fixed: pod("odd", "10.65.0.201", { "cni.projectcalico.org/allowedSourcePrefixes": '["10.7.0.0/16"]' }),
    fixedPath: podPath("odd"),
  },
  {
    kind: "KubernetesClusterNetworkPolicy",
    valid: (n) => clusterPolicy("good", "Admin", n),
    validPath: "/calico/v1/policy/KubernetesClusterNetworkPolicy//good",
    invalid: clusterPolicy("odd", "Nowhere", 901),
    fixed: clusterPolicy("odd", "Admin", 901),
    fixedPath: "/calico/v1/policy/KubernetesClusterNetworkPolicy//odd",
  },
];

const named = (name: string): KubeObject["metadata"] => ({ name, namespace: NAMESPACE });

/** An invalid object of each Kubernetes kind that the API server validates fully. */
export const REJECTED_BY_API_SERVER: readonly KubeObject[] = [
  { apiVersion: "v1", kind: "Namespace", metadata: { name: "odd", labels: { odd: "not a label" } } },
  { apiVersion: "v1", kind: "ServiceAccount", metadata: { ...named("odd"), labels: { "not a key": "" } } },
  { apiVersion: "v1", kind: "Service", metadata: named("odd"), spec: { ports: [{ port: 70_000 }] } },
  {
    apiVersion: "discovery.k8s.io/v1",
    kind: "EndpointSlice",
    metadata: named("odd"),
    addressType: "IPv4",
    endpoints: [{ addresses: ["nowhere"] }],
    ports: [],
  },
  {
    apiVersion: "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata: named("odd"),
    spec: { podSelector: {}, ingress: [{ from: [{ ipBlock: { cidr: "10.0.0.0/99" } }] }] },
  },
];

function podPath(name: string): string {
  return `/calico/v1/host/n1/workload/k8s/${NAMESPACE}%2f${name}/endpoint/eth0`;
}

function pod(name: string, ip: string, annotations: Fields = {}): KubeObject {
  return {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name, namespace: NAMESPACE, annotations },
    spec: {
      nodeName: "n1",
      serviceAccountName: "default",
      containers: [{ name: "main", image: "registry.invalid/none" }],
    },
    status: { phase: "Running", podIP: ip, podIPs: [{ ip }] },
  };
}

function clusterPolicy(name: string, tier: string, priority: number): KubeObject {
  return {
    apiVersion: "policy.networking.k8s.io/v1alpha2",
    kind: "ClusterNetworkPolicy",
    metadata: { name },
    spec: {
      tier,
      priority,
      subject: { namespaces: {} },
      ingress: [{ action: "Deny", from: [{ namespaces: {} }] }],
    },
  };
}
