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
} from "@bulrush/ip";
import {
  type BGPPeerResource,
  nodeAddresses,
  type NodeResource,
  parseAsNumber,
  parsePeerAddress,
} from "@bulrush/model";
import {
  networksOf,
  type PasswordLookup,
  readPassword,
  readSettings,
  type Resources,
  type Settings,
} from "./resources.ts";
import type { Versions } from "./versions.ts";

export const BGP_PORT = 179;
const DEFAULT_AS = 64_512;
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
  advertisesServices: boolean;
  /** The pod CIDRs that are routed. */
  pods: readonly Cidr[];
  /** The addresses of Services with `externalTrafficPolicy: Local` and an endpoint on this node. */
  readonly localServices: Cidr[];
}

/** The host's subnets and address prefixes, as read from the kernel. All CIDRs are canonical. */
export interface HostNetwork {
  /** The interface of each subnet that the kernel reaches without a gateway. */
  readonly subnets: ReadonlyMap<string, string>;
  /** The parts of those subnets that a longer route sends to a gateway. */
  readonly routed: ReadonlySet<string>;
  /** The prefixes of the host's addresses. BIRD regards only the hosts within them as its neighbors. */
  readonly prefixes: ReadonlySet<string>;
}

/** The inputs that come from the host instead of the stream. */
export interface BgpHost {
  readonly node: string;
  readonly network: HostNetwork;
  readonly password: PasswordLookup;
}

export interface BgpCluster {
  readonly resources: Resources;
  /** The settings of `self`. */
  readonly settings: Settings;
  readonly self: Node;
  /** Reflectors come first, so that another Node with a reflector's address does not take its session. */
  readonly nodes: readonly Node[];
  /** The attached subnets of `self`, longest prefix first. */
  readonly links: readonly { readonly subnet: Cidr; readonly device: string }[];
  /** The parts of `links` that are behind a gateway. */
  readonly routed: readonly Cidr[];
  /** The prefixes of the addresses of `self`. */
  readonly prefixes: readonly Cidr[];
  readonly serviceRanges: readonly Cidr[];
  /** The Service prefixes that every node advertises. */
  readonly sharedServices: readonly Cidr[];
}

export function isRoutable(address: Address): boolean {
  return !NOT_ROUTABLE.some((range) => containsAddress(range, address));
}

/** Returns the interface on which the kernel reaches `address` without a gateway. */
export function deviceOf({ links, routed }: BgpCluster, address: Address): string | undefined {
  const link = links.find(({ subnet }) => containsAddress(subnet, address));
  if (link === undefined) return undefined;
  const isRouted = routed.some(
    (cidr) => cidr.prefixLength > link.subnet.prefixLength && containsAddress(cidr, address),
  );
  return isRouted ? undefined : link.device;
}

/** Returns whether both the kernel and BIRD regard `address` as a neighbor. */
export function isOnSubnet(cluster: BgpCluster, address: Address): boolean {
  const isInPrefix = cluster.prefixes.some((prefix) => containsAddress(prefix, address));
  return isInPrefix && deviceOf(cluster, address) !== undefined;
}

export function inFamily(cidrs: readonly Cidr[], family: Family): Cidr[] {
  return cidrs.filter((cidr) => cidr.family === family);
}

/** Returns the cluster as one node sees it, or undefined, with a problem, if that node cannot be configured. */
export function readCluster(resources: Resources, host: BgpHost, versions: Versions): BgpCluster | undefined {
  const { problems } = versions;
  const settingsOf = readConfigurations(resources, host, versions);
  const defaults = settingsOf.get("default");
  const overrides = settingsOf.get(`node.${host.node}`);
  if (defaults === undefined || overrides === undefined) return undefined;

  // Without its sessions, a node whose Node was deleted might lose the routes that it needs to register again.
  const own = resources.nodes.get(host.node) ?? (versions.previous["Node"] as NodeResource | undefined);
  versions.working["Node"] = own;
  const byName = new Map<string, Node>();
  for (const [name, resource] of own ? new Map(resources.nodes).set(host.node, own) : [])
    byName.set(name, readNode(name, resource, { ...defaults, ...settingsOf.get(`node.${name}`) }));
  const self = byName.get(host.node);
  if (!self?.addresses.length) {
    problems.add(self ? "The Node has no usable address" : "The Node does not exist");
    return undefined;
  }
  if (!resources.nodes.has(host.node)) {
    problems.add("The Node does not exist, so its pod CIDRs and Services are not advertised");
    self.pods = [];
    self.advertisesServices = false;
  } else if (self.pods.length === 0)
    problems.add("The Node has no pod CIDR to advertise; IPAM blocks are not supported");
  for (const { family } of self.pods)
    if (inFamily(self.addresses, family).length === 0)
      problems.add(`The Node has an IPv${family} pod CIDR but no IPv${family} address`);

  const links = [...host.network.subnets]
    .flatMap(([text, device]) => networksOf([text]).map((subnet) => ({ subnet, device })))
    .filter(({ subnet }) => isRoutable(subnet))
    .sort((a, b) => b.subnet.prefixLength - a.subnet.prefixLength);
  const routed = networksOf([...host.network.routed]);
  const prefixes = networksOf([...host.network.prefixes]).filter(isRoutable);
  // Peers may not send routes within these. A Node names its subnet only once its agent has started.
  const attached = [...self.subnets, ...prefixes, ...links.map(({ subnet }) => subnet)];
  self.subnets = self.addresses.flatMap(({ family }) => outermostCidrs(inFamily(attached, family)));
  const nodes = [...byName.values()].sort((a, b) => Number(!a.clusterId) - Number(!b.clusterId));
  const routers = [...resources.peers.values()].flatMap(
    ({ spec }) => parsePeerAddress(String(spec?.peerIP))?.address ?? [],
  );
  refuseCapturingPods(self, nodes, routers, problems);

  const rangesOf = (list: Settings["serviceClusterIPs"]) => networksOf((list ?? []).map(({ cidr }) => cidr));
  const internal = rangesOf(defaults.serviceClusterIPs);
  const external = [defaults.serviceExternalIPs, defaults.serviceLoadBalancerIPs].flatMap(rangesOf);
  // A single address is advertised only while a Service has it.
  const sharedServices = [...internal, ...external.filter((cidr) => !isHostCidr(cidr))];
  // Typha decides between a Service and a Node, which may have claimed the address falsely.
  const reserved = new Set(routers.map(cidrOf).map(formatCidr));
  for (const [text, service] of resources.serviceAddresses) {
    const [cidr] = networksOf([text]);
    if (cidr === undefined || reserved.has(formatCidr(cidr)))
      problems.add(`Service address ${text} belongs to a BGP peer; it is not advertised`);
    else if (service.nodes) for (const each of service.nodes) byName.get(each)?.localServices.push(cidr);
    else sharedServices.push(cidr);
  }
  const settings = { ...defaults, ...overrides };
  return {
    resources,
    settings,
    self,
    nodes,
    links,
    routed,
    prefixes,
    serviceRanges: [...internal, ...external],
    sharedServices,
  };
}

/** Returns the settings of each BGPConfiguration, or undefined for one that must not be guessed. */
function readConfigurations(
  resources: Resources,
  host: BgpHost,
  versions: Versions,
): Map<string, Settings | undefined> {
  const faultOf = ({ bindMode, nodeMeshPassword, nodeToNodeMeshEnabled }: Settings): string | undefined => {
    const isUnbound = (version: unknown) => (version as BGPPeerResource).spec?.sourceAddress === "None";
    if (bindMode === "NodeIP" && Object.values(versions.previous).some(isUnbound))
      return "spec.bindMode NodeIP conflicts with a BGPPeer's sourceAddress None";
    return nodeToNodeMeshEnabled === false ? undefined : readPassword(nodeMeshPassword, host.password, versions).fault;
  };
  const settings = new Map<string, Settings | undefined>();
  // An absent BGPConfiguration is a working version too.
  for (const name of new Set(["default", `node.${host.node}`, ...resources.configurations.keys()])) {
    if (name === "default" || name.startsWith("node."))
      settings.set(name, readSettings(resources, name, versions, faultOf));
    else versions.problems.add(`BGPConfiguration ${name} is ignored; name it "default" or "node.NAME"`);
  }
  return settings;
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

/**
 * Removes the pod CIDRs that overlap the nodes' network. One Node's address is no proof of that, unless it is on the
 * subnet of `self`: a node could otherwise cut off another by claiming an address in its pod CIDR.
 */
function refuseCapturingPods(self: Node, nodes: readonly Node[], routers: Address[], problems: Set<string>): void {
  const links = self.subnets.filter((subnet) => self.addresses.some((own) => containsAddress(subnet, own)));
  const isNeighbor = (address: Address) => links.some((subnet) => containsAddress(subnet, address));
  const hosts = new CidrTrie<true>();
  for (const host of [...routers.filter(isNeighbor), ...nodes.flatMap(({ addresses }) => addresses)])
    hosts.set(cidrOf(host), true);
  for (const node of nodes)
    node.pods = node.pods.filter((cidr) => {
      const [first, second] = hosts.descendants(cidr).map(([host]) => host);
      if (first === undefined || !(second || isNeighbor(first))) return true;
      const conflict = `covers the node or BGP peer ${formatCidr(first)}`;
      problems.add(`Node ${node.name}: pod CIDR ${formatCidr(cidr)} ${conflict}; it is not routed`);
      return false;
    });
}
