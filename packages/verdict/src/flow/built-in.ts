/** The rules that the agent programs around policy. Failsafe ports are in `failsafe.ts`. */
import type { DataplaneState } from "@bulrush/calc";
import { isStaged } from "@bulrush/calc/id-text";
import { routingPorts } from "@bulrush/config";
import { LINK_LOCAL_TYPES, standardTunnels } from "@bulrush/model";
import type { DataplaneRule } from "@bulrush/proto";
import { BUILT_IN_DROPS } from "./built-in-drops.ts";
import type { SideVerdict } from "./flow.ts";
import type { Hop } from "./hops.ts";
import { inNets } from "./net-list.ts";
import type { NodeSettings } from "./node-settings.ts";
import { protocolNumber, type ResolvedFlow } from "./packet.ts";
import { isOwnTunnelTraffic, isWireguard, tunnelDrop } from "./tunnel-verdict.ts";

/** The verdicts that take the place of a workload's policy. A node that drops a packet of another machine is `ingress`. */
export interface BuiltInVerdicts {
  readonly egress?: SideVerdict | undefined;
  readonly ingress?: SideVerdict | undefined;
  readonly note?: string;
}

/** The ICMPv6 types that a workload may always send to its host (RFC 4861, RFC 2710). */
const NEIGHBOR_DISCOVERY: ReadonlySet<number | undefined> = new Set([130, 131, 132, 133, 135, 136]);

const COUNTING_NOTE =
  "assuming that the rule drops; beside another pod network, it lets the packet pass while the cluster has no policy";

export function builtInVerdicts(state: DataplaneState, flow: ResolvedFlow, hops: readonly Hop[]): BuiltInVerdicts {
  for (const hop of hops) {
    const isToPod = () => flow.destination.workload !== undefined && hop.packet.destination === flow.packet.destination;
    const packets = builtInDrop(state, hop, isToPod);
    if (packets === undefined) continue;
    const side = hop.from === "workload" ? "egress" : "ingress";
    const verdicts = { [side]: builtIn("deny", `a built-in rule drops ${packets}`) };
    return mayOnlyCount(state, hop) ? { ...verdicts, note: COUNTING_NOTE } : verdicts;
  }
  const [hop] = hops;
  if (hop === undefined || hops.length > 1) return {};
  if (hop.from === "host" && hop.to === "workload")
    return { ingress: builtIn("allow", "traffic from a node to its own workloads is always allowed") };
  if (hop.from === "workload" && hop.to === "host") return toOwnNode(hop);
  const { workload } = flow.source;
  const { source, destination } = hop.packet;
  if (workload?.endpoint.state !== "active" || workload !== flow.destination.workload || !source || !destination)
    return {};
  const hairpin = builtIn("allow", "traffic from a workload to itself, including through a service, is always allowed");
  return { egress: hairpin, ingress: hairpin };
}

/** Returns true if the hop's packet meets a guard that may only count. The datastore does not show the pod network. */
function mayOnlyCount(state: DataplaneState, hop: Hop): boolean {
  const hasPolicy = state.policies.values().some(({ id }) => !isStaged(id));
  return !hasPolicy && tunnelDrop(state, hop) !== undefined && !isOwnTunnelTraffic(state, hop);
}

/** Returns the description of the packets that a node drops whatever the policy, if the hop's is one of them. */
export function builtInDrop(state: DataplaneState, hop: Hop, isToPod: () => boolean): string | undefined {
  return tunnelDrop(state, hop) ?? routingDrop(state, hop, isToPod) ?? serviceLoop(state, hop);
}

/** Returns a key that is equal for settings that `builtInDrop` treats alike. */
export function dropSettingsKey(settings: NodeSettings): string {
  return [
    settings.NetworkingMode === "BGP",
    settings.ServiceLoopPrevention === "Disabled",
    settings.VXLANPort,
    settings.AllowVXLANPacketsFromWorkloads,
    settings.AllowIPIPPacketsFromWorkloads,
    settings.ExternalNodesCIDRList,
  ].join();
}

/**
 * Returns rules that mention every protocol, port, ICMP type and network that a built-in rule tests, so that an analysis
 * can tell which packets they treat alike. The actions mean nothing.
 *
 * @param nodes The settings of the nodes that are an end of the flow or have host endpoint policy for it.
 */
export function builtInMatches(state: DataplaneState, nodes: Iterable<NodeSettings>): DataplaneRule[] {
  const rule = (fields: Partial<DataplaneRule>): DataplaneRule => ({
    action: "allow",
    ip_version: "ANY",
    rule_id: "",
    ...fields,
  });
  const single = (port: number | undefined) => (port === undefined ? [] : [{ first: port, last: port }]);
  const traffic = (number: number, port?: number): DataplaneRule =>
    rule({ protocol: { number }, dst_ports: single(port) });
  const networks = (nets: readonly string[]): DataplaneRule[] =>
    nets.length > 0 ? [rule({ src_net: nets, dst_net: nets })] : [];
  return [
    ...networks(serviceCidrs(state)),
    ...[...new Set(nodes)].flatMap((settings) => [
      ...[
        ...settings.FailsafeInboundHostPorts,
        ...settings.FailsafeOutboundHostPorts,
        ...routingPorts(settings, state.globalBgpConfig?.listen_port),
      ].flatMap(({ protocol, port, net }) => [
        traffic(protocolNumber(protocol) ?? 0, port),
        ...networks(net === undefined ? [] : [net]),
      ]),
      ...LINK_LOCAL_TYPES.map((type) => rule({ icmp: { type } })),
      ...standardTunnels(settings).map(({ protocol, port }) => traffic(protocol, port)),
      ...[settings.WireguardListeningPort, settings.WireguardListeningPortV6].map((port) => traffic(17, port)),
      ...networks(settings.ExternalNodesCIDRList),
    ]),
  ];
}

function serviceCidrs({ globalBgpConfig: bgp }: DataplaneState): string[] {
  return bgp ? [...bgp.service_cluster_cidrs, ...bgp.service_external_cidrs, ...bgp.service_loadbalancer_cidrs] : [];
}

/** Returns the verdict of a rule that belongs to no policy. */
export function builtIn(verdict: "allow" | "deny", why: string): SideVerdict {
  const rule = { tier: "", policy: "", rule: null, why };
  return { verdict, ...rule, steps: [{ ...rule, outcome: "ended", action: verdict }] };
}

function toOwnNode(hop: Hop): BuiltInVerdicts {
  const service = hostService(hop);
  if (service !== undefined)
    return { egress: builtIn("allow", `${service} from a workload to its node is always allowed`) };
  const action = hop.settings.DefaultEndpointToHostAction;
  if (action === undefined)
    return {
      note: "assuming that DefaultEndpointToHostAction is ACCEPT on the node, as the Helm chart sets it; an agent that is started without the setting drops this traffic",
    };
  if (action !== "DROP") return {};
  return {
    ingress: builtIn("deny", "DefaultEndpointToHostAction is DROP, so a node drops traffic from its workloads"),
  };
}

/** Names the traffic that a node accepts from its workloads before their egress policy applies. */
export function hostService(hop: Hop): string | undefined {
  const { ipVersion, protocol, icmp } = hop.packet;
  if (isWireguard(hop)) return "WireGuard";
  return ipVersion === 6 && protocol === 58 && NEIGHBOR_DISCOVERY.has(icmp?.type) ? "neighbor discovery" : undefined;
}

/**
 * Returns the description of the packets that a node drops to protect its BGP peers, if the hop's is one of them.
 *
 * @param isToPod Returns whether the destination is in the pod network. Called only for BGP and BFD packets.
 */
export function routingDrop(
  state: Pick<DataplaneState, "globalBgpConfig">,
  hop: Pick<Hop, "from" | "to" | "packet" | "settings" | "translates">,
  isToPod: () => boolean,
): string | undefined {
  const { from, to, packet, settings } = hop;
  if (from === "host" || to !== "network" || (from !== "workload" && !hop.translates)) return undefined;
  const isRouting = routingPorts(settings, state.globalBgpConfig?.listen_port).some(
    ({ protocol, port }) => port === packet.port && protocolNumber(protocol) === packet.protocol,
  );
  return isRouting && !isToPod() ? BUILT_IN_DROPS["routing-protocol"].drops : undefined;
}

function serviceLoop(state: DataplaneState, { from, to, packet, settings }: Hop): string | undefined {
  if (from === "host" || to !== "network" || settings.ServiceLoopPrevention === "Disabled") return undefined;
  return state.globalBgpConfig && inNets(serviceCidrs(state), packet.destination)
    ? BUILT_IN_DROPS["service-loop"].drops
    : undefined;
}
