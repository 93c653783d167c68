/** Objects of every kind that share no name, label, selector, address or port with any other. */
import { KIND_BY_KEY, type Resource } from "@bulrush/model";

/** The node that runs an agent. */
export const LOCAL_NODE = "host-a";

/** The values that set one group of related objects apart. */
interface Identity {
  /** A DNS label that contains the round's marker. */
  readonly id: string;
  /** Like `id`, but different in each version of the objects. */
  readonly value: string;
  /** The first three bytes of an IPv4 /24. */
  readonly net: string;
  readonly port: number;
  /** The node of the group's endpoints. Policies select a local pod only if this is {@link LOCAL_NODE}. */
  readonly node: string;
}

type Fields = { readonly metadata?: object; readonly [field: string]: unknown };

const selector = ({ id, value }: Identity): string => `${id} == '${value}'`;
const matchLabels = ({ id, value }: Identity) => ({ matchLabels: { [id]: value } });
const pods = (each: Identity) => ({ pods: { namespaceSelector: matchLabels(each), podSelector: matchLabels(each) } });

function calicoRules(each: Identity): object {
  const { id, net, port, value } = each;
  const source = { selector: selector(each), namespaceSelector: `has(${id})`, serviceAccounts: { names: [id] } };
  return {
    ingress: [
      { action: "Allow", protocol: "TCP", source, destination: { ports: [port, id] } },
      { action: "Log", source: { nets: [`${net}.192/26`] }, metadata: { annotations: { [id]: value } } },
    ],
    egress: [{ action: "Allow", destination: { services: { name: id, namespace: id } } }],
  };
}

const calicoPolicy = (each: Identity): Fields => ({
  spec: { tier: each.id, order: each.port, selector: selector(each), ...calicoRules(each) },
});

function kubernetesPolicy(each: Identity): Fields {
  const from = [{ podSelector: matchLabels(each) }, { ipBlock: { cidr: `${each.net}.0/24` } }];
  return {
    spec: { podSelector: matchLabels(each), ingress: [{ from, ports: [{ port: each.id }, { port: each.port }] }] },
  };
}

function adminSpec(each: Identity, action: string, peers: object[]): object {
  const to = [pods(each), { nodes: matchLabels(each) }, { networks: [`${each.net}.0/25`] }];
  return {
    subject: pods(each),
    egress: [to, ...peers.map((peer) => [peer])].map((list) => ({ name: each.value, action, to: list })),
  };
}

const domains = ({ id, value }: Identity) => [{ domainNames: [`${value}.example.com`, `*.${id}.example.com`] }];
const blockName = ({ net }: Identity): string => `${net.replaceAll(".", "-")}-0-30`;

/** The type makes a new kind an error until it has an entry. */
const KINDS: Readonly<Record<keyof typeof KIND_BY_KEY, (each: Identity) => Fields>> = {
  BGPConfiguration: ({ id, port }) => ({ metadata: { name: `node.${id}` }, spec: { listenPort: port } }),
  BGPFilter: ({ net }) => ({ spec: { exportV4: [{ action: "Accept", matchOperator: "In", cidr: `${net}.0/24` }] } }),
  BGPPeer: (each) => ({ spec: { nodeSelector: selector(each), peerIP: `${each.net}.9`, asNumber: each.port } }),
  BlockAffinity: (each) => ({
    metadata: { name: `${each.node}-${blockName(each)}` },
    spec: { node: each.node, type: "host", cidr: `${each.net}.0/30`, state: "confirmed", deleted: false },
  }),
  CalicoNodeStatus: ({ id }) => ({ spec: { node: id, classes: ["BGP"], updatePeriodSeconds: 10 } }),
  ClusterInformation: ({ value }) => ({ spec: { clusterGUID: value } }),
  FelixConfiguration: (each) =>
    each.node === LOCAL_NODE
      ? { spec: { nodeSelector: selector(each), vxlanPort: each.port } }
      : { metadata: { name: `node.${each.id}` }, spec: { logPrefix: each.value } },
  GlobalNetworkPolicy: calicoPolicy,
  GlobalNetworkSet: ({ net }) => ({ spec: { nets: [`${net}.128/26`] } }),
  HostEndpoint: ({ id, net, node, port }) => ({
    spec: {
      node,
      interfaceName: id,
      expectedIPs: [`${net}.10`],
      profiles: [id],
      ports: [{ name: id, protocol: "TCP", port }],
    },
  }),
  IPAMBlock: (each) => ({
    metadata: { name: blockName(each) },
    spec: {
      cidr: `${each.net}.0/30`,
      affinity: `host:${each.node}`,
      allocations: [0, 1, null, null],
      unallocated: [2, 3],
      attributes: [
        { handle_id: each.id, secondary: { node: each.id } },
        { handle_id: each.value, secondary: { node: each.node } },
      ],
    },
  }),
  IPAMConfig: ({ port }) => ({ spec: { autoAllocateBlocks: true, strictAffinity: true, maxBlocksPerHost: port } }),
  IPAMConfiguration: ({ port }) => ({
    spec: { autoAllocateBlocks: true, strictAffinity: true, maxBlocksPerHost: port },
  }),
  IPAMHandle: ({ id, net }) => ({ spec: { handleID: id, block: { [`${net}.0/30`]: 1 } } }),
  IPPool: (each) => ({
    spec: {
      cidr: `${each.net}.0/29`,
      blockSize: 30,
      vxlanMode: "Always",
      natOutgoing: true,
      nodeSelector: selector(each),
    },
  }),
  IPReservation: ({ net }) => ({ spec: { reservedCIDRs: [`${net}.4/30`] } }),
  KubeControllersConfiguration: ({ port }) => ({ spec: { prometheusMetricsPort: port } }),
  NetworkPolicy: calicoPolicy,
  NetworkSet: ({ net }) => ({ spec: { nets: [`${net}.64/26`] } }),
  Node: ({ id, net }) => ({ metadata: { name: `${id}-calico` }, spec: { bgp: { ipv4Address: `${net}.12/24` } } }),
  Profile: (each) => ({ spec: { labelsToApply: { [`${each.id}-inherited`]: each.value }, ...calicoRules(each) } }),
  StagedGlobalNetworkPolicy: calicoPolicy,
  StagedKubernetesNetworkPolicy: kubernetesPolicy,
  StagedNetworkPolicy: calicoPolicy,
  Tier: ({ port }) => ({ spec: { order: port } }),
  WorkloadEndpoint: ({ id, net, node }) => ({
    metadata: { name: `${node.replaceAll("-", "--")}-stack-${id}-eth0` },
    spec: {
      orchestrator: "stack",
      node,
      workload: id,
      endpoint: "eth0",
      interfaceName: `cali${id}`,
      ipNetworks: [`${net}.13/32`],
      profiles: [id, `${id}-missing`],
    },
  }),
  KubernetesNamespace: () => ({}),
  KubernetesNode: ({ id, net }) => ({
    metadata: {
      annotations: {
        "projectcalico.org/IPv4VXLANTunnelAddr": `${net}.0`,
        "projectcalico.org/WireguardPublicKey": `${id.padEnd(43, "A")}=`,
      },
    },
    spec: { podCIDRs: [`${net}.32/27`] },
    status: { addresses: [{ type: "InternalIP", address: `${net}.11` }] },
  }),
  KubernetesPod: ({ id, net, node, port }) => ({
    metadata: { generateName: id, annotations: { "qos.projectcalico.org/egressPacketRate": String(port - 9000) } },
    spec: {
      nodeName: node,
      serviceAccountName: id,
      containers: [{ name: id, ports: [{ name: id, containerPort: port }] }],
    },
    status: { phase: "Running", podIPs: [{ ip: `${net}.1` }] },
  }),
  KubernetesService: (each) => ({
    spec: { clusterIP: `${each.net}.14`, selector: matchLabels(each).matchLabels, ports: [{ port: each.port }] },
  }),
  KubernetesServiceAccount: () => ({}),
  KubernetesNetworkPolicy: kubernetesPolicy,
  KubernetesEndpointSlice: ({ id, net, port }) => ({
    metadata: { labels: { "kubernetes.io/service-name": id } },
    addressType: "IPv4",
    endpoints: [{ addresses: [`${net}.1`] }],
    ports: [{ name: id, port, protocol: "TCP" }],
  }),
  KubernetesClusterNetworkPolicy: (each) => ({
    spec: { tier: "Admin", priority: each.port % 1000, ...adminSpec(each, "Accept", domains(each)) },
  }),
  KubernetesAdminNetworkPolicy: (each) => ({
    spec: { priority: each.port % 1000, ...adminSpec(each, "Allow", domains(each)) },
  }),
  KubernetesBaselineAdminNetworkPolicy: (each) => ({ spec: adminSpec(each, "Allow", []) }),
};

/** Kinds that allow only the name `default`. Their objects with other names are invalid. */
const SINGLETONS: ReadonlySet<string> = new Set([
  "BaselineAdminNetworkPolicy",
  "IPAMConfig",
  "KubeControllersConfiguration",
]);

/** Matches the names and addresses of a round. */
export function markerOf(round: number): RegExp {
  return new RegExp(`gone${round}x|\\b10[.-]${200 + round}[.-]\\d+[.-]\\d`);
}

/**
 * Returns one object of every kind. The objects refer to each other, and those of an even group run on the local node.
 *
 * @param group From 0 to 255.
 * @param version Changes the labels and selectors, but not the names and addresses.
 */
export function uniqueObjects(round: number, group: number, version: number): Resource[] {
  const id = `gone${round}x${group}`;
  const node = group % 2 === 0 ? LOCAL_NODE : id;
  const each = {
    id,
    value: `${id}v${version}`,
    net: `10.${200 + round}.${group}`,
    port: 10_000 + 256 * round + group,
    node,
  };
  return Object.entries(KIND_BY_KEY).map(([key, { apiVersion, kind, namespaced }]) => {
    const { metadata, ...fields } = KINDS[key as keyof typeof KINDS](each);
    const name = group === 0 && SINGLETONS.has(kind) ? "default" : id;
    const common = { name, ...(namespaced && { namespace: id }), labels: matchLabels(each).matchLabels };
    return { apiVersion, kind, metadata: { ...common, ...metadata }, ...fields } as Resource;
  });
}

/** Returns the object with an invalid label name, and with malformed selectors and addresses. */
export function invalidCopy({ metadata, ...rest }: Resource): Resource {
  const text = JSON.stringify(rest)
    .replaceAll("==", "=?")
    .replaceAll(/"(10\.[\d./]+)"/g, '"$1?"')
    .replaceAll('"matchLabels":{"', "$&?");
  return {
    ...(JSON.parse(text) as Resource),
    metadata: { ...metadata, labels: { ...metadata.labels, [`?${metadata.name}`]: "" } },
  };
}
