/** The entry point `@bulrush/verdict/node`. The dataplane thread loads it, so it must not load the calculation graph. */
import type { DataplaneState, StateWorkload } from "@bulrush/calc";
import { type Address, formatAddress, parseCidr } from "@bulrush/ip";
import { type DataplaneProfile, LOCAL_NODE_EXEMPT_PORT, LOCAL_NODE_MEMBER, type TierInfo } from "@bulrush/proto";
import { type Direction, evaluatePolicies, type PolicyLists } from "../flow/evaluate-policies.ts";
import type { FailsafePorts } from "../flow/failsafe.ts";
import type { Decision, HostVerdict, Outcome } from "../flow/flow.ts";
import { evaluateStage, listsOf } from "../flow/host-path.ts";
import type { MatchContext, PolicyState } from "../flow/match-rule.ts";
import type { Packet } from "../flow/packet.ts";
import { evaluateWhatIfs } from "../flow/what-if.ts";
import { type TunnelFacts, TunnelRules } from "./tunnel-rules.ts";

export type { IpSetLookup } from "../flow/match-rule.ts";

/** The policy, settings and kernel state of one node. */
export interface NodeFacts extends TunnelFacts {
  readonly state: PolicyState & TunnelFacts["state"] & Pick<DataplaneState, "hostEndpoints">;
  /** The rules of all policies and profiles in `state`. */
  readonly ruleLists: readonly DataplaneProfile[];
  readonly settings: TunnelFacts["settings"] & {
    readonly FailsafeInboundHostPorts: FailsafePorts["inbound"];
    readonly FailsafeOutboundHostPorts: FailsafePorts["outbound"];
    readonly DefaultEndpointToHostAction: "DROP" | "RETURN" | "ACCEPT";
    /** Set if the workloads are OpenStack VMs. */
    readonly openstack:
      | { readonly metadata: { readonly address: string; readonly port: number } | undefined }
      | undefined;
  };
}

/** The interface through which a packet enters or leaves a node. */
export interface Hop {
  /** Absent unless the interface leads to a workload. "unknown" is a workload that has no endpoint. */
  readonly workload?: StateWorkload | "unknown" | undefined;
  /** Whether the interface is a bridge that carries pods. */
  readonly isPodBridge?: boolean;
  /** The ID of the host endpoint that covers the interface, which may be the wildcard. */
  readonly hostEndpoint: string | undefined;
}

/** The first packet of a connection, on its way through one node. */
export interface NodePacket {
  /** The packet after DNAT and before SNAT. */
  readonly packet: Packet & { readonly source: Address; readonly destination: Address };
  /** The packet before DNAT. Absent unless its destination was translated. */
  readonly original?: Packet | undefined;
  /** Absent for a packet from the node itself. Likewise `to` is absent for a packet to the node. */
  readonly from: Hop | undefined;
  readonly to: Hop | undefined;
  /** For a packet from the node, the interface to which it was routed before DNAT. */
  readonly originalTo: Hop | undefined;
  readonly isResolved: NonNullable<MatchContext["isResolved"]>;
}

/** The decision of an endpoint's policy, or of a built-in rule, which has no endpoint. */
export interface NodeDecision extends Decision {
  /** The workload as `namespace/pod`, or `hostendpoint:ID`. */
  readonly endpoint?: string;
  readonly direction?: Direction;
  /** The tiers that were evaluated. */
  readonly tiers?: readonly TierInfo[];
}

const [TCP, UDP] = [6, 17];
const DNS = 53;
/** Ports of DHCP (RFC 2131) and DHCPv6 (RFC 8415). */
const DHCP = { 4: { client: 68, server: 67 }, 6: { client: 546, server: 547 } } as const;
const LOCAL_NODE = parseCidr(LOCAL_NODE_MEMBER);

/**
 * Gives the verdict of one node for packets whose interfaces are known.
 *
 *     from the node:   untracked ─> normal egress, unless to a workload
 *     to the node:     untracked ─> pre-DNAT ─> normal ingress, or workload egress ─> DefaultEndpointToHostAction
 *     forwarded:       untracked ─> pre-DNAT ─> forward ingress ─> workload egress ─> workload ingress ─> forward egress
 *
 * Rate limits, connection limits and reverse path checks are not evaluated. The facts must not change during use.
 */
export class NodeEvaluator {
  readonly #facts: NodeFacts;
  readonly #tunnels: TunnelRules;
  /** The source ports at which some rule starts or stops matching. Undefined if a rule has a named source port. */
  readonly #sourcePortBounds: readonly number[] | undefined;

  constructor(facts: NodeFacts) {
    this.#facts = facts;
    this.#tunnels = new TunnelRules(facts);
    const rules = facts.ruleLists.flatMap(({ inbound_rules, outbound_rules }) => [...inbound_rules, ...outbound_rules]);
    if (rules.some((rule) => rule.src_named_port_ip_set_ids?.length || rule.not_src_named_port_ip_set_ids?.length))
      return;
    const { FailsafeInboundHostPorts: inbound, FailsafeOutboundHostPorts: outbound } = facts.settings;
    const fixed = [DHCP[4].client, DHCP[6].client, ...[...inbound, ...outbound].map(({ port }) => port)];
    const ranges = rules.flatMap(({ not_src_ports = [], src_ports = [] }) => [...src_ports, ...not_src_ports]);
    const bounds = [...ranges.flatMap(({ first, last }) => [first, last + 1]), ...fixed.flatMap((n) => [n, n + 1])];
    this.#sourcePortBounds = [...new Set(bounds)].sort((a, b) => b - a);
  }

  /** Returns the lowest source port of a range around `port` that no rule divides. */
  sourcePortClass(port: number): number {
    return this.#sourcePortBounds === undefined ? port : (this.#sourcePortBounds.find((bound) => bound <= port) ?? 0);
  }

  /**
   * Returns the decisions on a packet's path, in order. The packet is denied if the last one denies it, and otherwise
   * allowed. With `staged`, staged policies count as enforced.
   */
  evaluate(flow: NodePacket, staged = false): NodeDecision[] {
    const decisions: NodeDecision[] = [];
    for (const decision of this.#path(flow, staged)) {
      if (decision !== undefined) decisions.push(decision);
      if (decision?.verdict === "deny") break;
    }
    return decisions;
  }

  *#path(flow: NodePacket, staged: boolean): Generator<NodeDecision | undefined> {
    const { from, packet, original = packet, to } = flow;
    const host = (hop: Hop | undefined, direction: Direction, stage: HostVerdict["stage"], seen: Packet = packet) =>
      this.#hostStage(this.#context(flow, seen), hop, direction, stage, staged);
    if (from === undefined) {
      const untracked = host(flow.originalTo, "egress", "untracked", original);
      if (untracked !== undefined) yield untracked;
      else if (to?.workload === undefined && !this.#tunnels.isExempt(flow)) yield host(to, "egress", "normal");
      return;
    }
    // An early allow skips only the remaining ingress policy of the host endpoint.
    const early =
      (from.workload === undefined ? host(from, "ingress", "untracked", original) : undefined) ??
      host(from, "ingress", "pre-dnat", original);
    yield early;
    const tunnelDrop = this.#tunnels.drop(flow);
    if (tunnelDrop !== undefined) yield builtIn("deny", tunnelDrop);
    if (to !== undefined) {
      if (early === undefined) yield host(from, "ingress", "forward");
      yield this.#workload(flow, from, "egress", staged);
      yield this.#workload(flow, to, "ingress", staged);
      yield host(to, "egress", "forward");
    } else if (this.#tunnels.isExempt(flow) || this.#isHostService(flow)) return;
    else if (from.workload !== undefined) {
      yield this.#workload(flow, from, "egress", staged);
      if (this.#facts.settings.DefaultEndpointToHostAction === "DROP")
        yield builtIn("deny", "Configured DefaultEndpointToHostAction");
    } else if (early === undefined) yield host(from, "ingress", "normal");
  }

  #context({ isResolved }: NodePacket, packet: Packet): MatchContext {
    const { localAddresses, state } = this.#facts;
    const { destination, port } = packet;
    const isLocal = port !== LOCAL_NODE_EXEMPT_PORT && destination && localAddresses.has(formatAddress(destination));
    return { state, packet, describeIpSet: undefined, isResolved, destinationAsNode: isLocal ? LOCAL_NODE : undefined };
  }

  /** Returns the decision of one stage of a host endpoint's policy, or `undefined` if the stage does not decide. */
  #hostStage(
    context: MatchContext,
    hop: Hop | undefined,
    direction: Direction,
    stage: HostVerdict["stage"],
    staged: boolean,
  ): NodeDecision | undefined {
    const { settings, state } = this.#facts;
    const id = hop?.hostEndpoint ?? "";
    const endpoint = state.hostEndpoints.get(id);
    // doNotTrack policy does not apply to a wildcard endpoint, because it would also match workload traffic.
    if (endpoint === undefined || (stage === "untracked" && endpoint.name === "*")) return undefined;
    const failsafe = { inbound: settings.FailsafeInboundHostPorts, outbound: settings.FailsafeOutboundHostPorts };
    const result = evaluateStage(context, { id, endpoint }, direction, stage, { failsafe, whatIf: staged });
    return result && decision(result.staged ?? result, `hostendpoint:${id}`, listsOf(endpoint, direction, stage));
  }

  #workload(flow: NodePacket, { workload }: Hop, direction: Direction, staged: boolean): NodeDecision | undefined {
    if (workload === undefined) return undefined;
    if (workload === "unknown") return builtIn("deny", "Unknown interface");
    const { endpoint, id } = workload;
    if (endpoint.state !== "active") return { ...builtIn("deny", "Endpoint admin down"), endpoint: id.workload };
    if (flow.from?.workload === flow.to?.workload) return builtIn("allow", "Service hairpin");
    const context = this.#context(flow, flow.packet);
    const lists: PolicyLists = { direction, tiers: endpoint.tiers, profiles: endpoint.profile_ids, defaults: "all" };
    const result = evaluatePolicies(context, lists);
    return decision((staged && evaluateWhatIfs(context, lists, result).staged) || result, id.workload, lists);
  }

  /** Returns true for the requests that a workload may send to its node whatever its policy. */
  #isHostService({ from, packet }: NodePacket): boolean {
    if (from?.workload === undefined) return false;
    const { destination, ipVersion, port, protocol, sourcePort } = packet;
    const isDhcp = protocol === UDP && sourcePort === DHCP[ipVersion].client && port === DHCP[ipVersion].server;
    const { openstack } = this.#facts.settings;
    if (openstack === undefined) return isDhcp && ipVersion === 4 && from.isPodBridge === true;
    const { metadata } = openstack;
    const isMetadata = protocol === TCP && metadata?.address === formatAddress(destination) && metadata.port === port;
    return isDhcp || isMetadata || (protocol === UDP && port === DNS);
  }
}

function decision(outcome: Outcome, endpoint: string, { direction, tiers }: PolicyLists): NodeDecision | undefined {
  const { policy, rule, tier, verdict, why } = outcome;
  return verdict === "none" ? undefined : { verdict, tier, policy, rule, why, endpoint, direction, tiers };
}

function builtIn(verdict: Decision["verdict"], why: string): NodeDecision {
  return { verdict, tier: "", policy: "", rule: null, why };
}
