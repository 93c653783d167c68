/** The entry point `@bulrush/verdict/node`. The dataplane thread loads it, so it must not load the calculation graph. */
import type { DataplaneState, StateWorkload } from "@bulrush/calc";
import { type Address, formatAddress, parseCidr } from "@bulrush/ip";
import type { Direction } from "@bulrush/model";
import { type DataplaneProfile, LOCAL_NODE_EXEMPT_PORT, LOCAL_NODE_MEMBER, type TierInfo } from "@bulrush/proto";
import { builtIn, hostService, routingDrop } from "../flow/built-in.ts";
import { enforcedPolicies, evaluatePolicies, type PolicyLists, workloadLists } from "../flow/evaluate-policies.ts";
import type { Decision, HostVerdict, Outcome } from "../flow/flow.ts";
import type { Hop } from "../flow/hops.ts";
import { primaryNodeAddresses } from "../flow/host-endpoints.ts";
import { evaluateStage, isBeforeDnat, listsOf } from "../flow/host-path.ts";
import type { KernelTunnels } from "../flow/kernel-tunnels.ts";
import type { EvaluatedRules, RuleContext } from "../flow/match-rule.ts";
import type { NodeSettings } from "../flow/node-settings.ts";
import type { Packet } from "../flow/packet.ts";
import { type GuardSettings, guardsOnlyCount, isCalicoInterface } from "../flow/policy-guards.ts";
import { isOwnTunnelTraffic, trafficOf, tunnelDrop, type TunnelInputs } from "../flow/tunnel-verdict.ts";
import { findReplacedPolicies } from "../flow/what-if.ts";

export { BUILT_IN_DROPS, type DropName, type GuardName, POLICY_GUARDS } from "../flow/built-in-drops.ts";
export { decidedBy } from "../flow/decided-by.ts";
export { type FamilyNets, netList } from "../flow/net-list.ts";
export { calicoPrefixes, guardsOnlyCount, isCalicoInterface } from "../flow/policy-guards.ts";
export { ruleLabel } from "../flow/rule-label.ts";
export type { TunnelDevice } from "../flow/kernel-tunnels.ts";
export type { IpSetLookup } from "../flow/match-rule.ts";

/** The policy, settings and kernel state of one node. */
export interface NodeFacts extends Omit<KernelTunnels, "isNode"> {
  readonly state: EvaluatedRules &
    TunnelInputs &
    Pick<DataplaneState, "allowsUnknownPods" | "globalBgpConfig" | "hostEndpoints">;
  /** Returns false for an address that is known to be outside all pod CIDRs and IP pools. */
  readonly mayBePod: (address: string) => boolean;
  /** The rules of all policies and profiles in `state`. */
  readonly ruleLists: readonly DataplaneProfile[];
  /** The interface through which the node sends to itself. */
  readonly loopback: NodeInterface;
  readonly settings: NodeSettings & GuardSettings;
}

/** The interface through which a packet enters or leaves a node. */
export interface NodeInterface {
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
  readonly from: NodeInterface | undefined;
  readonly to: NodeInterface | undefined;
  /** For a packet from the node, the interface to which it was routed before DNAT. */
  readonly originalTo: NodeInterface | undefined;
  readonly isResolved: NonNullable<RuleContext["isResolved"]>;
}

/** The decision of an endpoint's policy, or of a built-in rule, which has no endpoint. */
export interface NodeDecision extends Decision {
  /** The workload as `namespace/pod`, or `hostendpoint:ID`. */
  readonly endpoint?: string;
  readonly direction?: Direction;
  /** The tiers that were evaluated. */
  readonly tiers?: readonly TierInfo[];
  /** For the default action of a tier, the IDs of its policies that select the endpoint. */
  readonly isolatedBy?: readonly string[];
  /** Set if staged policies were taken as enforced, and one of them affects the endpoint. */
  readonly isStaged?: true;
}

const UDP = 17;
/** Ports of DHCP (RFC 2131). */
const DHCP_CLIENT = 68;
const DHCP_SERVER = 67;
const LOCAL_NODE = parseCidr(LOCAL_NODE_MEMBER);

/**
 * Gives the verdict of one node for packets whose interfaces are known.
 *
 *     from the node:   untracked ─> normal egress, unless to a workload
 *     to itself:       the stages from the node, then those to the node, on the loopback interface
 *     to the node:     untracked ─> pre-DNAT ─> normal ingress, or workload egress ─> DefaultEndpointToHostAction
 *     forwarded:       untracked ─> pre-DNAT ─> forward ingress ─> workload egress ─> workload ingress ─> forward egress
 *
 * Rate limits, connection limits and reverse path checks are not evaluated. The facts must not change during use.
 */
export class NodeEvaluator {
  readonly #facts: NodeFacts;
  readonly #kernel: KernelTunnels;
  /** The source ports at which some rule starts or stops matching. Undefined if a rule has a named source port. */
  readonly #sourcePortBounds: readonly number[] | undefined;

  constructor(facts: NodeFacts) {
    this.#facts = facts;
    const { state } = facts;
    let nodes: ReadonlySet<string> | undefined;
    const listNodes = () =>
      [...state.hostMetadata].flatMap(([name, node]) => [
        ...primaryNodeAddresses(state, name),
        ...(node.other_addrs ?? []),
      ]);
    this.#kernel = { ...facts, isNode: (address) => (nodes ??= new Set(listNodes())).has(address) };
    const rules = facts.ruleLists.flatMap(({ inbound_rules, outbound_rules }) => [...inbound_rules, ...outbound_rules]);
    if (rules.some((rule) => rule.src_named_port_ip_set_ids?.length || rule.not_src_named_port_ip_set_ids?.length))
      return;
    const { FailsafeInboundHostPorts: inbound, FailsafeOutboundHostPorts: outbound } = facts.settings;
    const fixed = [DHCP_CLIENT, ...[...inbound, ...outbound].map(({ port }) => port)];
    const ranges = rules.flatMap(({ not_src_ports = [], src_ports = [] }) => [...src_ports, ...not_src_ports]);
    const bounds = [...ranges.flatMap(({ first, last }) => [first, last + 1]), ...fixed.flatMap((n) => [n, n + 1])];
    this.#sourcePortBounds = [...new Set(bounds)].sort((a, b) => b - a);
  }

  /** Returns the lowest source port of a range around `port` that no rule divides. */
  sourcePortClass(port: number): number {
    return this.#sourcePortBounds === undefined ? port : (this.#sourcePortBounds.find((bound) => bound <= port) ?? 0);
  }

  /** Returns the decisions on a packet's path, in order. The packet is denied if the last one denies it. */
  evaluate(flow: NodePacket): NodeDecision[] {
    const decisions: NodeDecision[] = [];
    for (const decision of this.#path(flow)) {
      if (decision !== undefined) decisions.push(decision);
      if (decision?.verdict === "deny") break;
    }
    return decisions;
  }

  /**
   * Returns the decision at one end of a packet's path, whatever happens at the other. With `staged`, staged policies
   * count as enforced, and the policies with these IDs as replaced by them.
   */
  decideEnd(flow: NodePacket, end: Direction, staged?: ReadonlySet<string>): NodeDecision {
    const decisions = [...this.#path(flow, staged, end)].filter((each) => each !== undefined);
    const isFromNode = flow.from === undefined && end === "ingress";
    return (
      decisions.find(({ verdict }) => verdict === "deny") ??
      decisions.find(({ endpoint }) => endpoint?.startsWith("hostendpoint:") === false) ??
      decisions.at(-1) ??
      builtIn("allow", isFromNode ? "default (a node may reach its own pods)" : "default (no policy applies)")
    );
  }

  *#path(flow: NodePacket, staged?: ReadonlySet<string>, end?: Direction): Generator<NodeDecision | undefined> {
    const { from, isResolved, original, packet, to } = flow;
    const { localAddresses, loopback, settings, state } = this.#facts;
    const sideOf = (link: NodeInterface | undefined): Hop["from"] =>
      link ? (link.workload ? "workload" : "network") : "host";
    const hop: Hop = {
      node: settings.FelixHostname,
      settings,
      from: sideOf(from),
      to: sideOf(to),
      arriving: original ?? packet,
      packet,
      translates: original !== undefined,
      kernel: this.#kernel,
    };
    const contextOf = ({ destination, port }: Packet) => {
      const isLocal = port !== LOCAL_NODE_EXEMPT_PORT && destination && localAddresses.has(formatAddress(destination));
      return {
        state,
        packet,
        isResolved,
        originalPort: original?.port,
        destinationAsNode: isLocal ? LOCAL_NODE : undefined,
      };
    };
    const options = staged ? { whatIf: true, replacedByStaged: staged } : {};
    /** Returns the decision of one stage of a host endpoint's policy, or `undefined` if the stage does not decide. */
    const host = (link: NodeInterface | undefined, direction: Direction, stage: HostVerdict["stage"]) => {
      const id = link?.hostEndpoint ?? "";
      const endpoint = state.hostEndpoints.get(id);
      if (endpoint === undefined || direction !== (end ?? direction)) return undefined;
      const context = contextOf(isBeforeDnat(hop, direction, stage) ? hop.arriving : packet);
      const result = evaluateStage(context, hop, { id, endpoint }, direction, stage, options);
      const lists = listsOf(endpoint, direction, stage);
      const enforced = staged && findReplacedPolicies(lists, staged);
      return result && decision(result.staged ?? result, `hostendpoint:${id}`, lists, enforced);
    };
    const pod = ({ workload }: NodeInterface, direction: Direction): NodeDecision | undefined => {
      if (workload === undefined || direction !== (end ?? direction)) return undefined;
      if (workload === "unknown" && state.allowsUnknownPods) return builtIn("allow", "default (no policy applies)");
      if (workload === "unknown") return builtIn("deny", "Unknown interface");
      const { endpoint, id } = workload;
      if (endpoint.state !== "active") return { ...builtIn("deny", "Endpoint admin down"), endpoint: id.workload };
      if (from?.workload === to?.workload) return builtIn("allow", "Service hairpin");
      const context = contextOf(packet);
      const lists = workloadLists(workload, direction);
      const enforced = staged && findReplacedPolicies(lists, staged);
      return decision(evaluatePolicies(context, lists, enforced && { enforced }), id.workload, lists, enforced);
    };

    if (from === undefined) {
      yield host(flow.originalTo ?? loopback, "egress", "untracked") ??
        (hop.to === "workload" ? undefined : host(to ?? loopback, "egress", "normal"));
      if (to === undefined)
        yield host(loopback, "ingress", "untracked") ??
          host(loopback, "ingress", "pre-dnat") ??
          host(loopback, "ingress", "normal");
      return;
    }
    // An early allow skips only the remaining ingress policy of the host endpoint.
    const early = (from.workload ? undefined : host(from, "ingress", "untracked")) ?? host(from, "ingress", "pre-dnat");
    yield early;
    const dropped = this.#guardsTunnel(hop, from) ? tunnelDrop(state, hop) : undefined;
    if (dropped !== undefined)
      yield builtIn("deny", `Drop ${to ? `${trafficOf(hop)?.type} packets on their way to a node` : dropped}`);
    if (to !== undefined) {
      const routing = routingDrop(state, hop, () => {
        const address = formatAddress(packet.destination);
        return this.#facts.mayBePod(address) && !this.#kernel.isNode(address);
      });
      if (routing !== undefined) yield builtIn("deny", `Drop ${routing}`);
      if (early === undefined) yield host(from, "ingress", "forward");
      yield pod(from, "egress");
      yield pod(to, "ingress");
      yield host(to, "egress", "forward");
    } else if (from.workload === undefined) {
      if (early === undefined) yield host(from, "ingress", "normal");
    } else if (!this.#isHostService(hop, from)) {
      yield pod(from, "egress");
      if (settings.DefaultEndpointToHostAction === "DROP")
        yield builtIn("deny", "Configured DefaultEndpointToHostAction");
    }
  }

  /** Returns false if the tunnel guard only counts the hop's packet. */
  #guardsTunnel(hop: Hop, { workload }: NodeInterface): boolean {
    const { settings, state } = this.#facts;
    if (!guardsOnlyCount(settings, state.allowsUnknownPods)) return true;
    const isFromCalico = typeof workload === "object" && isCalicoInterface(settings, workload.endpoint.name);
    return isFromCalico || isOwnTunnelTraffic(state, hop);
  }

  /** Returns true for the requests that a workload may send to its node whatever its policy. */
  #isHostService(hop: Hop, { isPodBridge }: NodeInterface): boolean {
    const { ipVersion, port, protocol, sourcePort } = hop.packet;
    const isDhcp = ipVersion === 4 && protocol === UDP && sourcePort === DHCP_CLIENT && port === DHCP_SERVER;
    return (isDhcp && isPodBridge === true) || hostService(hop) !== undefined;
  }
}

function decision(
  outcome: Outcome,
  endpoint: string,
  { direction, tiers }: PolicyLists,
  enforced: ReadonlySet<string> | undefined,
): NodeDecision | undefined {
  const { by, policy, rule, tier, verdict, why } = outcome;
  if (verdict === "none") return undefined;
  const ended = policy === "" && tiers.find(({ name }) => name === tier);
  const isolatedBy = ended && enforcedPolicies({ direction, options: enforced ? { enforced } : {} }, ended);
  return {
    verdict,
    tier,
    policy,
    rule,
    why,
    endpoint,
    direction,
    tiers,
    ...(by && { by }),
    ...(isolatedBy && { isolatedBy }),
    ...(enforced && { isStaged: true }),
  };
}
