import { assert } from "@bulrush/base";
import type { IpSetDescription, DataplaneState, StateWorkload } from "@bulrush/calc";
import { type Address, formatAddress, parseCidr } from "@bulrush/ip";
import type { NodeResource } from "@bulrush/model";
import { LOCAL_NODE_MEMBER, LOCAL_NODE_EXEMPT_PORT } from "@bulrush/proto";
import type { Decision, Flow, FlowVerdict, NodeEnd, SideVerdict } from "./flow.ts";
import type { FailsafePorts } from "./failsafe.ts";
import { addressOfHost } from "./host-endpoints.ts";
import { type HostPath, evaluateHosts } from "./host-path.ts";
import { type Direction, type PolicyLists, evaluatePolicies } from "./evaluate-policies.ts";
import type { MatchContext } from "./match-rule.ts";
import { type NodeSource, sourceToOwnPod, sourceToRemotePod } from "./node-source.ts";
import { type Packet, type ResolvedFlow, resolveFlow } from "./packet.ts";
import { type TunnelConfig, tunnelDrop } from "./tunnel-verdict.ts";
import { evaluateWhatIfs } from "./what-if.ts";

/** Optional inputs that add detail to an explanation. */
export interface ExplainDetails {
  /** The host whose graph produced the state. Omit it for the graph of all hosts. */
  readonly hostname?: string;
  /** Describes an IP set by its selector or service, usually `(id) => graph.describeIpSet(id)`. */
  readonly describeIpSet?: (id: string) => IpSetDescription | undefined;
  /** Explains which selector terms exclude an address from an IP set. */
  readonly describeMember?: MatchContext["describeMember"];
  /** Lists the ingress or egress policies whose selectors do not match the endpoint, and explains each mismatch. */
  readonly unselected?: (endpoint: StateWorkload, direction: Direction) => SideVerdict["unselected"];
  /**
   * Whether each verdict also reports what would happen without the deciding rule (`next`) and with staged policies
   * enforced (`staged`). Defaults to false.
   */
  readonly whatIf?: boolean;
  /** IDs (`kind/namespace/name`) of the policies that staged policies would replace or delete. */
  readonly replacedByStaged?: ReadonlySet<string>;
  /** The settings of the built-in rules for tunnel endpoints. Defaults to the agent's defaults. */
  readonly tunnels?: TunnelConfig | undefined;
  /** Enables host endpoint evaluation with these failsafe ports. If unset, host endpoints are ignored. */
  readonly hosts?: FailsafePorts;
  /** Looks up a Node. If unset, a node always sends from its primary address. */
  readonly nodeOf?: (name: string) => NodeResource | undefined;
}

/**
 * Evaluates the first packet of a flow against the source's egress policy and the destination's ingress policy.
 *
 * No policy applies to a side that is not a known endpoint. A workload can always reach itself. A host can always
 * reach its local workloads, from any of its addresses.
 *
 * A named host sends from the address that the kernel would choose. A note says so if the verdict depends on an address
 * that the datastore does not show.
 *
 * @param state The output of a calculation graph. Use the hostname "*" to include all hosts.
 * @throws FlowError if the flow is malformed or names an unknown endpoint.
 */
export function explainFlow(state: DataplaneState, flow: Flow, details: ExplainDetails = {}): FlowVerdict {
  const resolved = resolveFlow(state, flow);
  const { packet, source, destination } = resolved;
  const from = (address = packet.source): FlowVerdict =>
    evaluateFlow(state, { ...resolved, packet: { ...packet, source: address } }, details);
  const { address = packet.source, role, alternative } = nodeSource(state, resolved, details);
  const result = from(address);
  const notes = [...(result.notes ?? []), ...localAddressNotes(state, resolved, result, details)];
  const other = alternative && from(alternative.address).verdict;
  if (alternative !== undefined && other !== result.verdict)
    notes.push(`the source address is not known for certain: the verdict is ${other} if ${alternative.condition}`);
  return {
    ...result,
    ...(source.host && { sourceNode: nodeEnd(source.host.name, address, role) }),
    ...(destination.host && { destinationNode: nodeEnd(destination.host.name, packet.destination) }),
    ...(notes.length > 0 && { notes }),
  };
}

function nodeEnd(name: string, address: Address | undefined, role?: string): NodeEnd {
  return { name, ...(address && { address: formatAddress(address) }), ...(role !== undefined && { role }) };
}

/** Returns the name of the node that is the source, unless the flow gives the source as an address. */
function namedSourceNode({ source }: ResolvedFlow): string | undefined {
  return source.address === undefined ? source.host?.name : undefined;
}

function nodeSource(state: DataplaneState, flow: ResolvedFlow, { nodeOf }: ExplainDetails): NodeSource {
  const [name, peer, pod] = [namedSourceNode(flow), flow.destination.workload?.id.hostname, flow.packet.destination];
  const node = name === undefined ? undefined : nodeOf?.(name);
  if (node === undefined || peer === undefined || pod === undefined) return {};
  return peer === name ? sourceToOwnPod(state, node, pod) : sourceToRemotePod(state, node, nodeOf?.(peer), pod);
}

/**
 * Returns a note if a pod's verdict would differ were the destination on an interface of the pod's node. `nodes` peers
 * match such addresses, except on the DNS port, but only the node's kernel knows them.
 */
function localAddressNotes(
  state: DataplaneState,
  { packet, source, destination }: ResolvedFlow,
  { egress }: FlowVerdict,
  { whatIf }: ExplainDetails,
): string[] {
  const { workload } = source;
  const isUnlisted = destination.workload === undefined && destination.host === undefined;
  if (whatIf !== true || !workload || !isUnlisted || !destination.address || packet.port === LOCAL_NODE_EXEMPT_PORT)
    return [];
  const node = workload.id.hostname;
  // The graph of a single host marks its own node with the loopback address.
  const destinationAsNode =
    node === undefined
      ? parseCidr(LOCAL_NODE_MEMBER)
      : (addressOfHost(state, node, undefined, 4) ?? addressOfHost(state, node, undefined, 6));
  if (destinationAsNode === undefined) return [];
  const { verdict } = evaluateWorkload(
    { state, packet, describeIpSet: undefined, destinationAsNode },
    workload,
    "egress",
    {},
  );
  if (verdict === egress?.verdict) return [];
  return [
    `the egress verdict is ${verdict} if ${formatAddress(destination.address)} is on an interface of the pod's own node, because nodes peers also match local addresses that no Node lists`,
  ];
}

function evaluateFlow(state: DataplaneState, resolved: ResolvedFlow, details: ExplainDetails): FlowVerdict {
  const { packet, source, destination } = resolved;
  const { describeIpSet, describeMember } = details;
  const context = { state, packet, describeIpSet, describeMember };
  const isHairpin = source.workload !== undefined && source.workload === destination.workload;
  const evaluate = isHairpin ? evaluateHairpin : evaluateWorkload;
  const dropped = tunnelDrop(state, resolved, details.tunnels);
  const egress = dropped.egress ?? (source.workload && evaluate(context, source.workload, "egress", details));
  const node = source.host?.name;
  const ingress =
    node !== undefined && destination.workload && node === (destination.workload.id.hostname ?? details.hostname)
      ? allowedWithoutPolicy("traffic from a node to its own workloads is always allowed")
      : (dropped.ingress ?? (destination.workload && evaluate(context, destination.workload, "ingress", details)));
  const path: HostPath =
    details.hosts === undefined
      ? { verdicts: [], notes: [] }
      : evaluateHosts(context, resolved, { ...details, failsafe: details.hosts });
  const { verdicts: hosts, notes } = path;
  const workloads = [egress, ingress].filter((side) => side !== undefined);
  const verdicts = [...workloads, ...hosts].map(({ verdict }) => verdict);
  const allNotes = [...serviceNotes(state, packet), ...domainNotes(packet), ...notes];
  return {
    verdict: combineVerdicts(verdicts),
    ipVersion: packet.ipVersion,
    ...(egress && { egress }),
    ...(ingress && { ingress }),
    ...(hosts.length > 0 && { hosts }),
    ...(allNotes.length > 0 && { notes: allNotes }),
    ...((path.staged !== undefined || workloads.some(({ staged }) => staged !== undefined)) && {
      staged: combineVerdicts([
        ...workloads.map(({ verdict, staged }) => staged?.verdict ?? verdict),
        path.staged ?? combineVerdicts(hosts.map(({ verdict }) => verdict)),
      ]),
    }),
  };
}

const HAIRPIN_REASON = "traffic from a workload to itself, including through a service, is always allowed";

function combineVerdicts(verdicts: readonly (Decision["verdict"] | "none")[]): "allow" | "deny" {
  return verdicts.includes("deny") ? "deny" : "allow";
}

/** Allows traffic from a workload to itself, unless the endpoint is inactive or has no address. */
function evaluateHairpin(
  context: MatchContext,
  workload: StateWorkload,
  direction: Direction,
  details: ExplainDetails,
): SideVerdict {
  const address = direction === "egress" ? context.packet.source : context.packet.destination;
  if (workload.endpoint.state !== "active" || address === undefined)
    return evaluateWorkload(context, workload, direction, details);
  return allowedWithoutPolicy(HAIRPIN_REASON);
}

function allowedWithoutPolicy(why: string): SideVerdict {
  const decision: Decision = { verdict: "allow", tier: "", policy: "", rule: null, why };
  return { ...decision, steps: [{ tier: "", policy: "", rule: null, outcome: "ended", action: "allow", why }] };
}

/** Evaluates the egress or ingress policy of one workload. */
export function evaluateWorkload(
  context: MatchContext,
  workload: StateWorkload,
  direction: Direction,
  details: ExplainDetails,
): SideVerdict {
  const { endpoint } = workload;
  const { packet } = context;
  const address = direction === "egress" ? packet.source : packet.destination;
  if (endpoint.state !== "active" || address === undefined) {
    const why =
      endpoint.state === "active"
        ? `the endpoint has no IPv${packet.ipVersion} address`
        : `the endpoint is ${endpoint.state}, so all traffic is denied`;
    const decision: Decision = { verdict: "deny", tier: "", policy: "", rule: null, why };
    return { ...decision, steps: [{ tier: "", policy: "", rule: null, outcome: "ended", action: "deny", why }] };
  }
  const lists: PolicyLists = { direction, tiers: endpoint.tiers, profiles: endpoint.profile_ids, defaults: "all" };
  const result = evaluatePolicies(context, lists);
  assert(result.verdict !== "none", "profile evaluation must produce a verdict");
  const unselected = details.unselected?.(workload, direction) ?? [];
  return {
    ...result,
    verdict: result.verdict,
    ...(details.whatIf === true && evaluateWhatIfs(context, lists, result, details.replacedByStaged)),
    ...(unselected.length > 0 && { unselected }),
  };
}

/** Returns a note if the destination is a service IP, because workload policy applies after DNAT to a backend. */
function serviceNotes(state: DataplaneState, packet: Packet): string[] {
  if (packet.destination === undefined || state.services.size === 0) return [];
  const text = formatAddress(packet.destination);
  for (const { namespace, name, ...service } of state.services.values())
    if (
      service.cluster_ips.includes(text) ||
      service.external_ips.includes(text) ||
      service.loadbalancer_ingress_ips.includes(text) ||
      service.loadbalancer_ip === text
    )
      return [
        `${text} is an address of service ${namespace}/${name}: policy applies to the selected backend, not to the service IP`,
      ];
  return [];
}

function domainNotes({ domain }: Packet): string[] {
  if (domain === undefined) return [];
  return [
    `${domain} is not resolved: the verdict assumes that the source looked it up at a trusted resolver, and that its address is in no selector and in no network other than /0`,
  ];
}
