/** Decides which sessions a node has. */
import { type Address, compareAddresses, containsAddress, formatAddress, parseAddress } from "@bulrush/ip";
import { type BGPPeerResource, formatIssue, parseAsNumber, parsePeerAddress, type Resource } from "@bulrush/model";
import { parseSelector } from "@bulrush/selector";
import { BGP_PORT, type Cluster, inFamily, isOnSubnet, isRoutable, type Node } from "./cluster.ts";
import { errorsOf } from "./resources.ts";

const BFD_ANNOTATION = "bulrush.io/bfd";
/** TCP MD5 keys have at most 80 bytes, and BIRD 2.0 cannot escape a quote. */
const PASSWORD = /^(?:(?!["\\])[ -~]){1,80}$/;

type PeerSpec = NonNullable<BGPPeerResource["spec"]>;
export type PasswordLookup = (secret: string, key: string) => string | undefined;

/** A BGPPeer in one direction, or the mesh. */
interface Peering {
  readonly source: string;
  readonly type: "NodeMesh" | "NodePeer" | "GlobalPeer";
  readonly spec: PeerSpec;
  readonly resource: Resource | undefined;
  readonly remotes: readonly Remote[];
}

interface Remote {
  readonly address: Address;
  readonly port: number;
  readonly as: number | undefined;
  readonly node: Node | undefined;
}

export interface Session extends Remote, Pick<Peering, "source" | "type" | "spec"> {
  /** BIRD's protocol name. It depends only on the address, because a new name would reset the session. */
  readonly name: string;
  readonly localAs: number;
  readonly password: string | undefined;
  readonly hasBfd: boolean;
  /** Whether the session is single-hop. Routers use another BFD port for such a session. */
  readonly isDirect: boolean;
  /**
   * Whether the peer may pass on the routes of others. This does not depend on the Nodes' addresses, or a node could
   * silence a router by claiming its address.
   */
  readonly isRelay: boolean;
}

/** Returns at most one session per address. Looks up only the passwords of this node's peerings. */
export function planSessions(cluster: Cluster, lookup: PasswordLookup, problems: Set<string>): Session[] {
  const { self } = cluster;
  const sessions = new Map<string, Session>();
  const preferred = new Map<string, Peering>();
  for (const peering of peeringsOf(cluster, problems)) {
    const { source, type, spec, resource } = peering;
    const remotes = peering.remotes.filter(({ address }) => !hasAddress(self, address));
    if (remotes.length === 0) continue;
    const report = (message: string) =>
      problems.add(`${type === "NodeMesh" ? "BGPConfiguration default" : source}: ${message}`);
    const invalid = specFault(cluster, spec) ?? addressFault(cluster, spec);
    const { password, fault } = invalid === undefined ? readPassword(spec, lookup) : { fault: invalid };
    if (fault !== undefined) report(`${fault}; its sessions are disabled`);
    const bfd = resource?.metadata.annotations?.[BFD_ANNOTATION] ?? "false";
    const hasBfd = bfd === "true";
    if (!hasBfd && bfd !== "false") report(`the annotation ${BFD_ANNOTATION} must be "true" or "false"`);

    // This holds at both ends of a reversed peering, and no Node can change it by claiming a router's address.
    const isByAddress = type !== "NodeMesh" && !spec.peerSelector;
    for (const remote of remotes) {
      const name = `peer_${formatAddress(remote.address).replaceAll(/[.:]/g, "_")}`;
      const first = preferred.get(name) ?? peering;
      preferred.set(name, first);
      if (fault !== undefined) continue;
      const existing = sessions.get(name);
      // An explicit BGPPeer is the usual way to override a reverse peering.
      if (existing && (type === "NodeMesh" || spec === resource?.spec) && !isAsStrict(existing.spec, spec))
        report(`its password or filters are not used where ${existing.source} has the same peer`);
      if (existing || !isAsStrict(spec, first.spec)) continue;
      // BIRD leaves a single-hop session idle, with no error, if the peer is on none of the node's subnets.
      const isAdjacent = isOnSubnet(self, remote.address) && (spec.ttlSecurity ?? 0) <= 1;
      if (hasBfd && spec.sourceAddress === "None" && !isOnSubnet(self, remote.address))
        report("BFD with spec.sourceAddress None needs a peer on one of the node's subnets");
      sessions.set(name, {
        ...remote,
        name,
        source,
        type,
        spec,
        password,
        hasBfd,
        localAs: parseAsNumber(spec.localASNumber ?? "") ?? self.as,
        // BIRD has no multihop BFD without a source address.
        isDirect: (isAdjacent && isByAddress && !spec.reachableBy) || (hasBfd && spec.sourceAddress === "None"),
        isRelay: Boolean(spec.peerIP || remote.node?.clusterId),
      });
    }
  }
  return [...sessions.values()];
}

function hasAddress(node: Node, address: Address): boolean {
  return node.addresses.some((own) => compareAddresses(own, address) === 0);
}

/** Returns whether `spec` has a password if `other` has one, and all of its filters. `other` may be invalid. */
function isAsStrict(spec: PeerSpec, other: PeerSpec): boolean {
  if (other.password && !spec.password) return false;
  return [other.filters ?? []].flat().every((name) => spec.filters?.includes(name));
}

/** Returns this node's peerings in order of precedence. Typha has validated the fields that are read here. */
function peeringsOf({ nodes, self, settings, resources }: Cluster, problems: Set<string>): Peering[] {
  const remotesOf = (selects: (node: Node) => boolean): Remote[] =>
    nodes
      .filter((node) => selects(node) && node.labels.get("kubernetes.io/os") !== "windows")
      .flatMap((node) => node.addresses.map((address) => ({ address, port: node.port, as: node.as, node })))
      .filter(({ address }) => inFamily(self.addresses, address.family).length > 0);
  const forward: Peering[] = [];
  const implied: Peering[] = [];
  for (const [name, resource] of resources.peers) {
    const spec = resource.spec ?? {};
    const source = `BGPPeer ${name}`;
    const target = parsePeerAddress(spec.peerIP ?? "");
    if (spec.localWorkloadSelector || !(target || spec.peerSelector)) {
      const reason = spec.localWorkloadSelector
        ? "spec.localWorkloadSelector is not supported"
        : "it needs spec.peerIP or spec.peerSelector";
      problems.add(`${source} is ignored: ${reason}`);
      continue;
    }
    const as = parseAsNumber(spec.asNumber ?? "");
    const isLocal = spec.node ? (node: Node) => node.name === spec.node : matcher(spec.nodeSelector);
    const isRemote = target
      ? (node: Node) => node.as === as && hasAddress(node, target.address) && (target.port ?? node.port) === node.port
      : matcher(spec.peerSelector);
    if (isLocal(self)) {
      const node = target && nodes.find(isRemote);
      const remotes = target ? [{ port: node?.port ?? BGP_PORT, ...target, as, node }] : remotesOf(isRemote);
      forward.push({
        source,
        type: spec.node || spec.nodeSelector ? "NodePeer" : "GlobalPeer",
        spec,
        resource,
        remotes,
      });
    }
    if (isRemote(self) && spec.reversePeering !== "Manual") {
      // These fields describe the other end.
      const reversed = { ...spec, peerIP: "", reachableBy: "", ...(target && { localASNumber: 0 }) };
      const claimedAs = errorsOf("BGPPeer", spec).length === 0 && parseAsNumber(spec.localASNumber ?? "");
      const remotes = remotesOf(isLocal)
        .filter(({ address }) => !target || address.family === target.address.family)
        .map((remote) => (claimedAs ? { ...remote, as: claimedAs } : remote));
      implied.push({ source, type: "NodePeer", spec: reversed, resource, remotes });
    }
  }
  if (settings.nodeToNodeMeshEnabled !== false && !self.clusterId) {
    const { nodeMeshPassword: password, nodeMeshMaxRestartTime: maxRestartTime = "" } = settings;
    implied.push({
      source: "mesh",
      type: "NodeMesh",
      spec: { maxRestartTime, ...(password && { password }) },
      resource: resources.configurations.get("default"),
      remotes: remotesOf((node) => !node.clusterId),
    });
  }
  const rank = ({ spec, type }: Peering) => (spec.peerIP ? 0 : 2) + (type === "GlobalPeer" ? 0 : 1);
  return [...forward.sort((a, b) => rank(a) - rank(b)), ...implied];
}

function matcher(text: string | undefined): (node: Node) => boolean {
  const selector = parseSelector(text || "all()");
  return ({ labels }) => selector.evaluate(labels);
}

function specFault({ resources, settings }: Cluster, spec: PeerSpec): string | undefined {
  const [error] = errorsOf("BGPPeer", spec);
  if (error) return formatIssue(error);
  for (const name of spec.filters ?? []) {
    const filter = resources.filters.get(name);
    if (filter === undefined) return `BGPFilter ${name} does not exist`;
    const [filterError] = errorsOf("BGPFilter", filter.spec);
    if (filterError) return `BGPFilter ${name}: ${formatIssue(filterError)}`;
  }
  if (spec.sourceAddress === "None" && settings.bindMode === "NodeIP")
    return "spec.sourceAddress None conflicts with the bindMode NodeIP";
  if (spec.peerIP) return spec.asNumber ? undefined : "spec.peerIP needs spec.asNumber";
  if (spec.localASNumber) return "spec.localASNumber needs spec.peerIP";
  return spec.reachableBy ? "spec.reachableBy needs spec.peerIP" : undefined;
}

function addressFault({ self, servers }: Cluster, spec: PeerSpec): string | undefined {
  const address = parsePeerAddress(spec.peerIP ?? "")?.address;
  if (address === undefined) return undefined;
  const gateway = parseAddress(spec.reachableBy ?? "");
  if (!isRoutable(address) || (gateway && !isRoutable(gateway)))
    return "loopback, multicast, unspecified and IPv6 link-local addresses are not supported";
  if (gateway && servers.some((server) => containsAddress(server, address)))
    return "spec.reachableBy would reroute Typha or the API server";
  return inFamily(self.addresses, address.family).length > 0
    ? undefined
    : `the Node has no IPv${address.family} address`;
}

function readPassword(spec: PeerSpec, lookup: PasswordLookup): { password?: string; fault?: string } {
  if (!spec.password) return {};
  const { name = "", key = "" } = spec.password.secretKeyRef ?? {};
  const password = lookup(name, key);
  if (password === undefined) return { fault: `cannot read key ${key} of Secret ${name}` };
  if (PASSWORD.test(password)) return { password };
  return {
    fault: `key ${key} of Secret ${name} must have 1 to 80 printable ASCII characters, and no double quote, backslash or newline`,
  };
}
