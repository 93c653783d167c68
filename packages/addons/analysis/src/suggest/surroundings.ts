/** The cluster state that a draft needs. Every part may be missing, because a tenant may not read it. */
import { type Cidr, isHostCidr } from "@bulrush/ip";
import {
  allNodeAddresses,
  isObject,
  type NodeResource,
  nodeAddresses,
  type Resource,
  serviceOfSlice,
  type StringMap,
  type Update,
  type WorkloadEndpoint,
} from "@bulrush/model";
import type { FlowPeer, RecordedFlow } from "@bulrush/proto/flows";
import { listInField } from "../lint/policy-view.ts";
import { objectAt } from "../repository/object-at.ts";
import type { RepositoryResource } from "../repository/repository.ts";
import { addressCover, type NetworkBlock, draftClusterRanges, nodeSubnets, parseNetworks } from "./networks.ts";
import { matchesTerms, selectsAnyPod, type Term, termsOf, type DraftWorkload, Workloads } from "./workloads.ts";

export interface KnownState {
  /** The resources that could be read, with a stand-in Pod for each controller. */
  readonly resources: readonly RepositoryResource[];
  /** The key-value pairs of those resources, without the stand-ins. */
  readonly updates: readonly Update[];
  /** The kinds of NetworkPolicy that could not be read, so that any of their names may be taken. */
  readonly unread?: readonly ("kubernetes" | "calico")[];
}

interface ServicePort {
  /** In lowercase. */
  readonly protocol: string;
  readonly port: number;
  /** The ports of the backends. A named target port can have another number in each. */
  readonly targets: readonly number[];
}

/** The labels and named ports of a pod in the state or in the record. */
type PodPorts = Pick<FlowPeer, "namespace" | "labels" | "ports">;

export interface Service {
  readonly terms: readonly Term[];
  readonly backends: readonly DraftWorkload[];
  readonly ports: readonly ServicePort[];
  /** The addresses in its EndpointSlices. */
  readonly endpoints: readonly string[];
  /** Whether it has a node port, a load balancer or an external address. */
  readonly isExposed: boolean;
  /** Whether external clients keep their addresses, because no node forwards them to another. */
  readonly isLocal: boolean;
}

export interface Surroundings {
  readonly workloads: Workloads;
  /** By `namespace/name`. */
  readonly services: ReadonlyMap<string, Service>;
  /** The exposed Services, by namespace. */
  readonly exposed: ReadonlyMap<string | undefined, readonly Service[]>;
  readonly nodes: {
    /** The nodes' own addresses. */
    readonly own: ReadonlySet<string>;
    /** Also those of tunnels and gateways. Only those in the record if the Nodes could not be read. */
    readonly all: ReadonlySet<string>;
    /** See {@link nodeSubnets}. */
    readonly subnets: readonly Cidr[];
    /** See {@link draftClusterRanges}. */
    readonly ranges: readonly Cidr[];
    /** Whether every Node states the size of its subnet. */
    readonly hasPrefixes: boolean;
  };
  readonly cover: (addresses: readonly Cidr[]) => NetworkBlock[];
}

export function surroundingsOf({ resources, updates }: KnownState, flows: readonly RecordedFlow[]): Surroundings {
  const peers = flows.flatMap(({ source, destination }) => [source, destination]);
  const addressesOf = (kind: string): string[] => peers.flatMap((peer) => (peer.kind === kind ? peer.address : []));
  const ofKind = (kind: string): Resource[] =>
    resources.flatMap(({ resource }) => (resource.kind === kind ? resource : []));
  const called = new Set(flows.map(({ service }) => service?.name));
  const selectors = ofKind("Service").map(({ metadata: { namespace = "default", name }, spec }) => {
    const terms = termsOf(Object.entries(objectAt(spec, "selector") as StringMap));
    return { namespace, name, spec, terms, isCalled: terms.length > 0 && called.has(`${namespace}/${name}`) };
  });
  const workloads = new Workloads(resources, peers, selectors);
  const nodes = updates.flatMap(({ key, value }) =>
    key.type === "Resource" && key.kind === "Node" ? (value as NodeResource) : [],
  );
  const recordedNodeAddresses = nodes.length > 0 ? [] : addressesOf("node").filter((address) => !isLinkLocal(address));
  const slices = Map.groupBy(ofKind("EndpointSlice"), serviceOfSlice);
  const podsByNamespace = Map.groupBy([...ofKind("Pod").map(podPortsOf), ...peers], ({ namespace }) => namespace);
  const services = selectors.map(({ namespace, name, spec, terms }): [string, Service] => {
    const endpoints = slices.get(`${namespace}/${name}`)?.flatMap((slice) => listInField(slice, "endpoints")) ?? [];
    const { type, externalTrafficPolicy } = objectAt(spec);
    const service = {
      terms,
      backends: workloads.in(namespace).filter((each) => terms.length > 0 && each.exists && selectsAnyPod(terms, each)),
      ports: servicePortsOf(spec, terms, podsByNamespace.get(namespace)),
      endpoints: endpoints.filter(isObject).flatMap((endpoint) => listInField(endpoint, "addresses").map(String)),
      isExposed: type === "NodePort" || type === "LoadBalancer" || listInField(spec, "externalIPs").length > 0,
      isLocal: externalTrafficPolicy === "Local",
    };
    return [`${namespace}/${name}`, service];
  });
  const endpoints = updates.flatMap(({ key, value }) =>
    key.type === "WorkloadEndpoint" ? (value as WorkloadEndpoint) : [],
  );
  const podNetworks = parseNetworks([
    ...["workload", "unknown"].flatMap(addressesOf),
    ...endpoints.flatMap(({ ipv4_nets, ipv6_nets }) => [...ipv4_nets, ...ipv6_nets]),
    ...nodes.flatMap(({ status }) => listInField(status, "podCIDRs").map(String)),
    ...ofKind("IPPool").map(({ spec }) => String(objectAt(spec)["cidr"])),
  ]);
  const exposed = services.map(([, service]) => service).filter(({ isExposed }) => isExposed);
  return {
    workloads,
    exposed: Map.groupBy(exposed, ({ backends }) => backends[0]?.namespace),
    services: new Map(services),
    nodes: describeNodes(nodes, recordedNodeAddresses, podNetworks),
    cover: addressCover(podNetworks),
  };
}

function describeNodes(
  nodes: readonly NodeResource[],
  recordedAddresses: readonly string[],
  podNetworks: readonly Cidr[],
): Surroundings["nodes"] {
  const addresses = nodes.map(nodeAddresses);
  const networks = addresses.flatMap(({ ipv4, ipv6, subnet4, subnet6 }) => [
    ...(subnet4 ? [subnet4] : parseNetworks([ipv4])),
    ...(subnet6 ? [subnet6] : parseNetworks([ipv6])),
  ]);
  return {
    own: new Set(addresses.flatMap(({ ipv4, ipv6 }) => [ipv4, ipv6])),
    all: new Set([...recordedAddresses, ...nodes.flatMap(allNodeAddresses)]),
    subnets: nodeSubnets(networks, podNetworks),
    ranges: draftClusterRanges(nodes.length === 0 ? [] : [...networks, ...podNetworks]),
    hasPrefixes: !networks.some(isHostCidr),
  };
}

function podPortsOf({ metadata, spec }: Resource): PodPorts {
  const containers = [...listInField(spec, "containers"), ...listInField(spec, "initContainers")];
  const ports = containers
    .flatMap((container) => listInField(container, "ports"))
    .filter(isObject)
    .map(({ name, protocol = "TCP", containerPort }) => ({
      name: String(name),
      protocol: String(protocol),
      port: Number(containerPort),
    }));
  return { namespace: metadata.namespace ?? "default", labels: metadata.labels ?? {}, ports };
}

/** @param pods The pods of the Service's namespace, which give the numbers of named target ports. */
function servicePortsOf(spec: unknown, terms: readonly Term[], pods: readonly PodPorts[] = []): ServicePort[] {
  const numbersOf = (name: string): number[] => {
    const backendPorts = pods
      .filter(({ labels = {} }) => matchesTerms(terms, labels))
      .flatMap(({ ports = [] }) => ports);
    const numbers = backendPorts.filter((each) => each.name === name).map(({ port }) => port);
    return [...new Set(numbers)].sort((a, b) => a - b);
  };
  return listInField(spec, "ports")
    .filter(isObject)
    .map(({ protocol = "TCP", port, targetPort }) => {
      const target = targetPort || port;
      const targets = typeof target === "string" ? numbersOf(target) : [Number(target)];
      return { protocol: String(protocol).toLowerCase(), port: Number(port), targets };
    });
}

/** Returns true for a pod's lookup at an address of its own node. */
export function isLookupAtNode({ source, destination, port, answered, service }: RecordedFlow): boolean {
  return port === 53 && answered > 0 && !service && destination.kind === "node" && destination.name === source.node;
}

/** Returns true for an address that means the same on every node, such as a DNS cache or a metadata server. */
export function isLinkLocal(address: string): boolean {
  return /^(?:169\.254\.|fe80:)/.test(address);
}
