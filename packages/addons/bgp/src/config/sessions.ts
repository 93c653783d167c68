/** Decides which sessions a node has. */
import { type Address, compareAddresses, formatAddress, parseAddress } from "@bulrush/ip";
import {
  BFD_ANNOTATION,
  type BGPFilterResource,
  type BGPPeerResource,
  parseAsNumber,
  parsePeerAddress,
  type Resource,
} from "@bulrush/model";
import { parseSelector } from "@bulrush/selector";
import { BGP_PORT, type BgpCluster, inFamily, isOnSubnet, isRoutable, type Node } from "./cluster.ts";
import { firstError, type PasswordLookup, readPassword } from "./resources.ts";
import type { Choice, Versions } from "./versions.ts";

type PeerSpec = NonNullable<BGPPeerResource["spec"]>;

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

export interface PlannedSession extends Remote, Pick<Peering, "source" | "type" | "spec"> {
  /** BIRD's protocol name. It depends only on the address, because a new name would reset the session. */
  readonly name: string;
  readonly localAs: number;
  readonly password: string | undefined;
  /** The BGPFilters of `spec.filters`. */
  readonly filters: readonly BGPFilterResource[];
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
export function planSessions(cluster: BgpCluster, lookup: PasswordLookup, versions: Versions): PlannedSession[] {
  const { self } = cluster;
  const sessions = new Map<string, PlannedSession>();
  for (const { source, type, spec, resource, remotes } of peeringsOf(cluster, lookup, versions)) {
    const subject = type === "NodeMesh" ? "BGPConfiguration default" : source;
    const report = (message: string): void => {
      versions.problems.add(`${subject}: ${message}`);
    };
    // Only the mesh can still have a fault, which its BGPConfiguration has reported.
    const { value: password, fault } = readPassword(spec.password, lookup, versions);
    if (fault !== undefined) continue;
    const filters = (spec.filters ?? []).flatMap((name) => readFilter(cluster, name, versions).value ?? []);
    const bfd = resource?.metadata.annotations?.[BFD_ANNOTATION] ?? "false";
    const hasBfd = bfd === "true";
    if (!hasBfd && bfd !== "false") report(`the annotation ${BFD_ANNOTATION} must be "true" or "false"`);

    // This holds at both ends of a reversed peering, and no Node can change it by claiming a router's address.
    const isByAddress = type !== "NodeMesh" && !spec.peerSelector;
    for (const remote of remotes.filter(({ address }) => !hasAddress(self, address))) {
      const name = `peer_${formatAddress(remote.address).replaceAll(/[.:]/g, "_")}`;
      const existing = sessions.get(name);
      if (existing) {
        // An explicit BGPPeer is the usual way to override a reverse peering, so that needs no report.
        const isReversed = type !== "NodeMesh" && spec !== resource?.spec;
        if (!isReversed && !isAsStrict(existing.spec, spec))
          report(`its password or filters are not used where ${existing.source} has the same peer`);
        continue;
      }
      // BIRD leaves a single-hop session idle, with no error, if the peer is on none of the node's subnets.
      const isAdjacent = isOnSubnet(cluster, remote.address) && (spec.ttlSecurity ?? 0) <= 1;
      if (hasBfd && spec.sourceAddress === "None" && !isOnSubnet(cluster, remote.address))
        report("BFD with spec.sourceAddress None needs a peer on one of the node's subnets");
      sessions.set(name, {
        ...remote,
        name,
        source,
        type,
        spec,
        password,
        filters,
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

/** Returns whether `spec` has a password if `other` has one, and all of its filters. */
function isAsStrict(spec: PeerSpec, other: PeerSpec): boolean {
  if (other.password && !spec.password) return false;
  return (other.filters ?? []).every((name) => spec.filters?.includes(name));
}

/** Returns this node's peerings in order of precedence. */
function peeringsOf(cluster: BgpCluster, lookup: PasswordLookup, versions: Versions): Peering[] {
  const { nodes, self, settings, resources } = cluster;
  const remotesOf = (selects: (node: Node) => boolean): Remote[] =>
    nodes
      .filter((node) => selects(node) && node.labels.get("kubernetes.io/os") !== "windows")
      .flatMap((node) => node.addresses.map((address) => ({ address, port: node.port, as: node.as, node })))
      .filter(({ address }) => inFamily(self.addresses, address.family).length > 0);
  const forward: Peering[] = [];
  const implied: Peering[] = [];
  for (const { source, resource } of usablePeers(cluster, lookup, versions)) {
    const spec = resource.spec ?? {};
    const { target, as, isLocal, isRemote } = endsOf(spec);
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
      const claimedAs = parseAsNumber(spec.localASNumber ?? "");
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
  return [...forward.sort((a, b) => rank(a) - rank(b)), ...implied];
}

/** Ranks peerings by address before those by selector, and within each, global ones first. */
function rank({ spec, type }: Peering): number {
  return (spec.peerIP ? 0 : 2) + (type === "GlobalPeer" ? 0 : 1);
}

interface UsablePeer {
  /** The kind and name, for messages. */
  readonly source: string;
  readonly resource: BGPPeerResource;
}

/** Returns the BGPPeers that apply to this node, each in its last working version. */
function usablePeers(cluster: BgpCluster, lookup: PasswordLookup, versions: Versions): UsablePeer[] {
  const applies = ({ spec }: BGPPeerResource): boolean => {
    const { isLocal, isRemote } = endsOf(spec ?? {});
    return isLocal(cluster.self) || (isRemote(cluster.self) && spec?.reversePeering !== "Manual");
  };
  return [...cluster.resources.peers].flatMap(([name, current]): UsablePeer[] => {
    const subject = `BGPPeer ${name}`;
    // If an unusable edit deselects this node, the node still keeps the old version, because its peers do.
    const mayApply = subject in versions.previous || firstError("BGPPeer", current.spec) || applies(current);
    if (!mayApply) return [];
    const { value, fault } = versions.choose(subject, current, (peer) => {
      const spec = peer.spec ?? {};
      return (
        firstError("BGPPeer", spec) ??
        specFault(spec) ??
        spec.filters?.map((filter) => readFilter(cluster, filter, versions).fault).find(Boolean) ??
        readPassword(spec.password, lookup, versions).fault ??
        (applies(peer) ? nodeFault(cluster, spec) : undefined)
      );
    });
    if (fault !== undefined) versions.problems.add(`${fault}; the BGPPeer is ignored`);
    else if (applies(value)) return [{ source: subject, resource: value }];
    delete versions.working[subject];
    return [];
  });
}

interface PeeringEnds {
  /** The parsed `peerIP` and `asNumber`. */
  readonly target: ReturnType<typeof parsePeerAddress>;
  readonly as: number | undefined;
  readonly isLocal: (node: Node) => boolean;
  readonly isRemote: (node: Node) => boolean;
}

/** Reads which nodes are at each end of a valid BGPPeer. */
function endsOf(spec: PeerSpec): PeeringEnds {
  const target = parsePeerAddress(spec.peerIP ?? "");
  const as = parseAsNumber(spec.asNumber ?? "");
  const isLocal = spec.node ? (node: Node) => node.name === spec.node : matcher(spec.nodeSelector);
  const isRemote = target
    ? (node: Node) => node.as === as && hasAddress(node, target.address) && (target.port ?? node.port) === node.port
    : matcher(spec.peerSelector);
  return { target, as, isLocal, isRemote };
}

function matcher(text: string | undefined): (node: Node) => boolean {
  const selector = parseSelector(text || "all()");
  return ({ labels }) => selector.evaluate(labels);
}

function readFilter(
  { resources }: BgpCluster,
  name: string,
  versions: Versions,
): Choice<BGPFilterResource | undefined> {
  return versions.choose(`BGPFilter ${name}`, resources.filters.get(name), (filter) =>
    filter ? firstError("BGPFilter", filter.spec) : "does not exist",
  );
}

function specFault(spec: PeerSpec): string | undefined {
  if (spec.localWorkloadSelector) return "spec.localWorkloadSelector is not supported";
  const addresses = [parsePeerAddress(spec.peerIP ?? "")?.address, parseAddress(spec.reachableBy ?? "")];
  if (addresses.some((address) => address && !isRoutable(address)))
    return "loopback, multicast, unspecified and IPv6 link-local addresses are not supported";
  if (spec.peerIP) return spec.asNumber ? undefined : "spec.peerIP needs spec.asNumber";
  if (!spec.peerSelector) return "it needs spec.peerIP or spec.peerSelector";
  if (spec.localASNumber) return "spec.localASNumber needs spec.peerIP";
  return spec.reachableBy ? "spec.reachableBy needs spec.peerIP" : undefined;
}

/** Returns why this node cannot use a valid BGPPeer. */
function nodeFault({ self, settings }: BgpCluster, spec: PeerSpec): string | undefined {
  const family = parsePeerAddress(spec.peerIP ?? "")?.address.family;
  if (family && inFamily(self.addresses, family).length === 0) return `the Node has no IPv${family} address`;
  const isUnbound = spec.sourceAddress === "None" && settings.bindMode === "NodeIP";
  return isUnbound ? "spec.sourceAddress None conflicts with the bindMode NodeIP" : undefined;
}
