/** The rules that the agent programs around policy. Failsafe ports are in `failsafe.ts`. */
import type { DataplaneState } from "@bulrush/calc";
import type { SideVerdict } from "./flow.ts";
import type { Hop } from "./hops.ts";
import { inNets } from "./net-list.ts";
import type { ResolvedFlow } from "./packet.ts";
import { isWireguard, tunnelDrop } from "./tunnel-verdict.ts";

/** The verdicts that take the place of a workload's policy. A node that drops a packet of another machine is `ingress`. */
export interface BuiltInVerdicts {
  readonly egress?: SideVerdict | undefined;
  readonly ingress?: SideVerdict | undefined;
  readonly note?: string;
}

/** The ICMPv6 types that a workload may always send to its host (RFC 4861, RFC 2710). */
const NEIGHBOR_DISCOVERY: ReadonlySet<number | undefined> = new Set([130, 131, 132, 133, 135, 136]);

export function builtInVerdicts(state: DataplaneState, flow: ResolvedFlow, hops: readonly Hop[]): BuiltInVerdicts {
  for (const hop of hops) {
    const packets = tunnelDrop(state, hop) ?? serviceLoop(state, hop);
    if (packets === undefined) continue;
    return { [hop.from === "workload" ? "egress" : "ingress"]: builtIn("deny", `a built-in rule drops ${packets}`) };
  }
  const [hop] = hops;
  if (hop === undefined || hops.length > 1) return {};
  if (hop.from === "host" && hop.to === "workload")
    return { ingress: builtIn("allow", "traffic from a node to its own workloads is always allowed") };
  if (hop.from === "workload" && hop.to === "host") return toOwnNode(hop, flow.source.workload?.id.orchestrator);
  const { workload } = flow.source;
  const { source, destination } = hop.packet;
  if (workload?.endpoint.state !== "active" || workload !== flow.destination.workload || !source || !destination)
    return {};
  const hairpin = builtIn("allow", "traffic from a workload to itself, including through a service, is always allowed");
  return { egress: hairpin, ingress: hairpin };
}

/** Returns the verdict of a rule that belongs to no policy. */
export function builtIn(verdict: "allow" | "deny", why: string): SideVerdict {
  const rule = { tier: "", policy: "", rule: null, why };
  return { verdict, ...rule, steps: [{ ...rule, outcome: "ended", action: verdict }] };
}

function toOwnNode(hop: Hop, orchestrator: string | undefined): BuiltInVerdicts {
  const service = hostService(hop, orchestrator);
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
export function hostService(hop: Hop, orchestrator: string | undefined): string | undefined {
  const { ipVersion, protocol, icmp, port, sourcePort } = hop.packet;
  if (isWireguard(hop)) return "WireGuard";
  if (ipVersion === 6 && protocol === 58 && NEIGHBOR_DISCOVERY.has(icmp?.type)) return "neighbor discovery";
  if (orchestrator !== "openstack" || protocol !== 17) return undefined;
  const [client, server] = ipVersion === 4 ? [68, 67] : [546, 547];
  if (sourcePort === client && port === server) return "DHCP";
  return port === 53 ? "DNS" : undefined;
}

function serviceLoop(
  { globalBgpConfig: bgp }: DataplaneState,
  { from, to, packet, settings }: Hop,
): string | undefined {
  if (bgp === undefined || from === "host" || to !== "network" || settings.ServiceLoopPrevention === "Disabled")
    return undefined;
  const cidrs = [...bgp.service_cluster_cidrs, ...bgp.service_external_cidrs, ...bgp.service_loadbalancer_cidrs];
  return inNets(cidrs, packet.destination) ? "packets to a Service CIDR that no Service translates" : undefined;
}
