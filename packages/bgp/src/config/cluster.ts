/** Decides which node may advertise which prefix. */
import {
  type Address,
  canonicalAddress,
  type Cidr,
  cidrOf,
  CidrTrie,
  containsAddress,
  type Family,
  formatCidr,
  isHostCidr,
  outermostCidrs,
  subtractCidrs,
} from "@bulrush/ip";
import { nodeAddresses, type NodeResource, parseAsNumber, parsePeerAddress } from "@bulrush/model";
import { networksOf, readSettings, type Resources, type Settings } from "./resources.ts";

export const BGP_PORT = 179;
const DEFAULT_AS = 64_512;
/** Bounds the prefixes into which a pod CIDR is split. */
const MAX_HOLES = 8;
const NOT_ROUTABLE = networksOf([
  "0.0.0.0/8",
  "127.0.0.0/8",
  "224.0.0.0/4",
  "255.255.255.255",
  "::/8",
  "fe80::/10",
  "ff00::/8",
]);

/** A compromised node chooses its own addresses, subnets and most labels, but not its AS number or cluster ID. */
export interface Node {
  readonly name: string;
  readonly labels: ReadonlyMap<string, string>;
  /** The primary address of each IP family. */
  readonly addresses: readonly Cidr[];
  subnets: readonly Cidr[];
  readonly as: number;
  readonly port: number;
  /** Set on a route reflector. */
  readonly clusterId: string | undefined;
  readonly advertisesServices: boolean;
  /** The pod CIDRs, without the addresses of others. */
  pods: readonly Cidr[];
  /** The addresses of Services with `externalTrafficPolicy: Local` and an endpoint on this node. */
  readonly localServices: Cidr[];
}

/** The inputs that come from the host instead of the stream. */
export interface Host {
  readonly node: string;
  /** The addresses of Typha and the API servers. */
  readonly protectedAddresses: readonly string[];
  /** The CIDRs of the host's interfaces. A Node names its subnet only once its agent has started. */
  readonly subnets: readonly string[];
}

export interface Cluster {
  readonly resources: Resources;
  /** The settings of `self`. */
  readonly settings: Settings;
  readonly self: Node;
  /** Reflectors come first, so that another Node with a reflector's address does not take its session. */
  readonly nodes: readonly Node[];
  /** Typha and the API servers. */
  readonly servers: readonly Cidr[];
  readonly serviceRanges: readonly Cidr[];
  /** The Service prefixes that every node advertises. */
  readonly sharedServices: readonly Cidr[];
}

export function isRoutable(address: Address): boolean {
  return !NOT_ROUTABLE.some((range) => containsAddress(range, address));
}

export function isOnSubnet({ subnets }: Node, address: Address): boolean {
  return subnets.some((subnet) => containsAddress(subnet, address));
}

export function inFamily(cidrs: readonly Cidr[], family: Family): Cidr[] {
  return cidrs.filter((cidr) => cidr.family === family);
}

/** Returns the cluster as one node sees it, or undefined, with a problem, if that node cannot be configured. */
export function readCluster(
  resources: Resources,
  { node: name, protectedAddresses, subnets }: Host,
  problems: Set<string>,
): Cluster | undefined {
  for (const other of resources.configurations.keys())
    if (other !== "default" && !other.startsWith("node."))
      problems.add(`BGPConfiguration ${other} is ignored; name it "default" or "node.NAME"`);
  const defaults = readSettings(resources, "default", problems);
  const overrides = readSettings(resources, `node.${name}`, problems);
  if (defaults === undefined || overrides === undefined) return undefined;

  const byName = new Map<string, Node>();
  for (const [each, resource] of resources.nodes) {
    // Each node reports the problems of its own BGPConfiguration.
    byName.set(each, readNode(each, resource, { ...defaults, ...readSettings(resources, `node.${each}`, new Set()) }));
  }
  const self = byName.get(name);
  if (!self?.addresses.length) {
    problems.add(self ? "The Node has no usable address" : "The Node does not exist");
    return undefined;
  }
  if (self.pods.length === 0) problems.add("The Node has no pod CIDR to advertise; IPAM blocks are not supported");
  for (const { family } of self.pods)
    if (inFamily(self.addresses, family).length === 0)
      problems.add(`The Node has an IPv${family} pod CIDR but no IPv${family} address`);

  const attached = [...self.subnets, ...networksOf(subnets).filter(isRoutable)];
  self.subnets = self.addresses.flatMap(({ family }) => outermostCidrs(inFamily(attached, family)));
  const servers = networksOf(protectedAddresses);
  const nodes = [...byName.values()].sort((a, b) => Number(!a.clusterId) - Number(!b.clusterId));
  const routers = [...resources.peers.values()].flatMap(
    ({ spec }) => parsePeerAddress(spec?.peerIP ?? "")?.address ?? [],
  );
  const hosts = { 4: new CidrTrie<true>(), 6: new CidrTrie<true>() };
  for (const host of [...servers, ...routers.map(cidrOf), ...nodes.flatMap(({ addresses }) => addresses)])
    hosts[host.family].set(host, true);
  for (const node of nodes)
    node.pods = node.pods.flatMap((cidr) => withoutHosts(node, cidr, hosts[cidr.family], problems));

  const rangesOf = (list: Settings["serviceClusterIPs"]) => networksOf((list ?? []).map(({ cidr }) => cidr));
  const internal = rangesOf(defaults.serviceClusterIPs);
  const external = [defaults.serviceExternalIPs, defaults.serviceLoadBalancerIPs].flatMap(rangesOf);
  // A single address is advertised only while a Service has it.
  const sharedServices = [
    ...internal,
    ...external.flatMap((cidr) => (isHostCidr(cidr) ? [] : subtractCidrs(cidr, servers))),
  ];
  // Typha decides between a Service and a Node, which may have claimed the address falsely.
  const reserved = new Set([...servers, ...routers.map(cidrOf)].map(formatCidr));
  for (const [text, service] of resources.serviceAddresses) {
    const [cidr] = networksOf([text]);
    if (cidr === undefined || reserved.has(formatCidr(cidr)))
      problems.add(`Service address ${text} belongs to a server or BGP peer; it is not advertised`);
    else if (service.nodes) for (const each of service.nodes) byName.get(each)?.localServices.push(cidr);
    else sharedServices.push(cidr);
  }
  const settings = { ...defaults, ...overrides };
  return { resources, settings, self, nodes, servers, serviceRanges: [...internal, ...external], sharedServices };
}

function readNode(name: string, resource: NodeResource, settings: Settings): Node {
  const { ipv4, ipv6, subnet4, subnet6 } = nodeAddresses(resource);
  const labels = new Map(Object.entries(resource.metadata.labels ?? {}));
  const bgp = resource.spec?.bgp;
  return {
    name,
    labels,
    addresses: networksOf([ipv4, ipv6]).filter(isRoutable),
    subnets: [subnet4, subnet6].filter((subnet) => subnet !== undefined),
    as: parseAsNumber(bgp?.asNumber || settings.asNumber || "") ?? DEFAULT_AS,
    port: settings.listenPort || BGP_PORT,
    clusterId: canonicalAddress(bgp?.routeReflectorClusterID ?? ""),
    advertisesServices: labels.get("node.kubernetes.io/exclude-from-external-load-balancers") !== "true",
    pods: outermostCidrs(networksOf([resource.status?.podCIDRs].flat())),
    localServices: [],
  };
}

/** Splits a pod CIDR around hosts. Refusing all of it would let a node cut off another by claiming one address. */
function withoutHosts(node: Node, cidr: Cidr, hosts: CidrTrie<true>, problems: Set<string>): Cidr[] {
  const holes = Array.from(hosts.descendants(cidr).take(MAX_HOLES + 1), ([host]) => host);
  if (holes.length === 0) return [cidr];
  const isRefused = holes.length > MAX_HOLES;
  problems.add(
    `Node ${node.name}: pod CIDR ${formatCidr(cidr)} covers a node, server or BGP peer (${holes.map(formatCidr).join(", ")}); ` +
      (isRefused ? "it is not routed" : "only the rest is routed"),
  );
  return isRefused ? [] : subtractCidrs(cidr, holes);
}
