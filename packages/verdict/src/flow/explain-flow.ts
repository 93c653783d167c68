import { assert, getOrInsert } from "@bulrush/base";
import type { DataplaneState, LabeledItem, StateWorkload } from "@bulrush/calc";
import { type Address, formatAddress, parseCidr } from "@bulrush/ip";
import { type Direction, SECOND_VETH_CIDRS } from "@bulrush/model";
import { LOCAL_NODE_MEMBER, LOCAL_NODE_EXEMPT_PORT } from "@bulrush/proto";
import { builtIn, builtInVerdicts } from "./built-in.ts";
import type { Decision, Flow, FlowVerdict, NodeEnd, SideVerdict } from "./flow.ts";
import { type Hop, hopsOf, type NodeLookup } from "./hops.ts";
import { addressOfHost } from "./host-endpoints.ts";
import { evaluateHops } from "./host-path.ts";
import { evaluatePolicies, workloadLists } from "./evaluate-policies.ts";
import { explainKubernetesRules } from "./kubernetes-rules.ts";
import type { MatchContext } from "./match-rule.ts";
import { type NodeSettings, nodeSettings } from "./node-settings.ts";
import { type NodeSource, sourceToOwnPod, sourceToRemotePod } from "./node-source.ts";
import { endAddresses, type Packet, type ResolvedFlow, resolveFlow } from "./packet.ts";
import { evaluateWhatIfs, type WhatIfDetails } from "./what-if.ts";

/** Optional inputs that add detail to an explanation. The lookups are usually those of the graph. */
export interface ExplainDetails extends Partial<NodeLookup>, Lookups, WhatIfDetails {
  /** Lists the ingress or egress policies whose selectors do not match the endpoint, and explains each mismatch. */
  readonly unselected?: (endpoint: StateWorkload, direction: Direction) => SideVerdict["unselected"];
}

type Lookups = Pick<MatchContext, "describeIpSet" | "itemsAt" | "isScoped" | "isResolved">;

let defaultSettings: NodeSettings | undefined;

/**
 * Evaluates the first packet of a flow against the source's egress policy and the destination's ingress policy.
 *
 * No policy applies to a side that is not a known endpoint. A workload can always reach itself. A host can always
 * reach its local workloads, from any of its addresses.
 *
 * A named host sends from the address that the kernel would choose. A note says so if the verdict depends on an address
 * that the datastore does not show, such as that of a pod's second veth.
 *
 * @param state The output of a calculation graph. Use the hostname "*" to include all hosts.
 * @throws FlowError if the flow is malformed or names an unknown endpoint.
 */
export function explainFlow(state: DataplaneState, flow: Flow, details: ExplainDetails = {}): FlowVerdict {
  const resolved = resolveFlow(state, flow);
  const { packet, source, destination } = resolved;
  const veth = secondVeth(state, resolved);
  const evaluateFrom = (address = packet.source): FlowVerdict => {
    const sent = { ...packet, ...veth?.packet, source: address };
    return evaluateFlow(state, { ...resolved, packet: sent }, details);
  };
  const { address = packet.source, role, alternative } = veth?.source ?? nodeSource(state, resolved, details);
  const result = evaluateFrom(address);
  const notes = [...(result.notes ?? []), ...localAddressNotes(state, resolved, result, details)];
  if (dependsOnLookup(state, resolved, result, details))
    notes.push("egress is allowed if the source has resolved this address for a name that its rules allow");
  if (alternative !== undefined) {
    const { verdict } = evaluateFrom(alternative.address);
    if (verdict !== result.verdict)
      notes.push(`the source address is not known for certain: the verdict is ${verdict} if ${alternative.condition}`);
  }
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

/** Returns the address that a named node sends from, unless the flow gives one or goes through a Service. */
function nodeSource(state: DataplaneState, flow: ResolvedFlow, { nodeOf }: ExplainDetails): NodeSource {
  if (flow.source.address !== undefined || flow.original !== undefined) return {};
  const name = flow.source.host?.name;
  const peer = flow.destination.workload?.id.hostname;
  const pod = flow.packet.destination;
  const node = name === undefined ? undefined : nodeOf?.(name);
  if (node === undefined || peer === undefined || pod === undefined) return {};
  return peer === name ? sourceToOwnPod(state, node, pod) : sourceToRemotePod(state, node, nodeOf?.(peer), pod);
}

/**
 * Returns the source of a pod's egress in an IP version of which it has no published address. Only its own node knows
 * whether it has a second veth for that. The AWS VPC CNI adds one for IPv4 by default, and one for IPv6 on request.
 */
function secondVeth(
  state: DataplaneState,
  { packet, source, destination, original }: ResolvedFlow,
): { source: NodeSource; packet: Pick<Packet, "isMember"> } | undefined {
  // The graph of a single host has the addresses of second veths, and its endpoints name no host.
  if (packet.source || source.workload?.id.hostname === undefined || destination.workload || original) return undefined;
  const primary = endAddresses(state, source)[packet.ipVersion === 4 ? 6 : 4];
  const address = parseCidr(SECOND_VETH_CIDRS[packet.ipVersion]);
  if (primary === undefined || address === undefined) return undefined;
  // The second veth's address is in the same IP sets as the pod's published address.
  const isMember: Packet["isMember"] = (id, member) =>
    member === address
      ? state.ipSets.get(id)?.findAddress(primary) !== undefined
      : packet.isMember?.(id, member) === true;
  const ipv4 = { address, alternative: { condition: "the pod has no second veth for IPv4 egress, as it has on EKS" } };
  const ipv6 = { alternative: { address, condition: "the pod has a second veth for IPv6 egress, as it can on EKS" } };
  return { source: packet.ipVersion === 4 ? ipv4 : ipv6, packet: { isMember } };
}

/**
 * Returns a note if a pod's verdict would differ were the destination on an interface of the pod's node. `nodes` peers
 * match such addresses, except on the DNS port, but only the node's kernel knows them.
 */
function localAddressNotes(
  state: DataplaneState,
  { packet, source, destination }: ResolvedFlow,
  { egress }: FlowVerdict,
  { isResolved, whatIf }: ExplainDetails,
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
  const { verdict } = evaluateWorkload({ state, packet, destinationAsNode, isResolved }, workload, "egress");
  if (verdict === egress?.verdict) return [];
  return [
    `the egress verdict is ${verdict} if ${formatAddress(destination.address)} is on an interface of the pod's own node, because nodes peers also match local addresses that no Node lists`,
  ];
}

/** Returns whether a pod's egress to an external address is denied only because its lookups are not known. */
function dependsOnLookup(
  state: DataplaneState,
  flow: ResolvedFlow,
  { egress }: FlowVerdict,
  { isResolved, whatIf }: ExplainDetails,
): boolean {
  const { packet, source, destination } = flow;
  if (!whatIf || isResolved || egress?.verdict !== "deny" || !source.workload) return false;
  if (packet.domain !== undefined || destination.workload || destination.host) return false;
  return evaluateWorkload({ state, packet, isResolved: () => true }, source.workload, "egress").verdict === "allow";
}

function evaluateFlow(state: DataplaneState, resolved: ResolvedFlow, details: ExplainDetails): FlowVerdict {
  const { packet, source, destination, original } = resolved;
  const { describeIpSet, isScoped, isResolved } = details;
  const itemsAt = details.itemsAt && cached(details.itemsAt);
  const context = { state, originalPort: original?.port, describeIpSet, itemsAt, isScoped, isResolved };
  const contextOf = (hop?: Hop): MatchContext => ({ ...context, packet: hop?.packet ?? packet });
  const lookup = { ...details, settingsOf: details.settingsOf ?? defaultNodeSettings };
  const hops = hopsOf(state, resolved, lookup);
  // A packet to the workload's own address does not leave the workload.
  const isInternal = source.workload !== undefined && source.workload === destination.workload && !original;
  const hasHosts = !isInternal && details.settingsOf !== undefined;
  const path = evaluateHops(contextOf(), resolved, hasHosts ? hops : [], lookup, details);
  if (path.isUntranslated && original?.untracked) {
    const { untracked, ...addressed } = original;
    const result = evaluateFlow(state, { ...resolved, original: { ...addressed, ...untracked } }, details);
    const note = `doNotTrack policy keeps the source node from translating; assuming that ${untracked.node} receives the packet`;
    return { ...result, notes: [...(result.notes ?? []), note] };
  }
  const fixed = builtInVerdicts(state, resolved, hops);
  const egress =
    fixed.egress ?? (source.workload && evaluateWorkload(contextOf(hops[0]), source.workload, "egress", details));
  const ingress = path.isUntranslated
    ? builtIn("deny", "doNotTrack policy allows the packet, so the node does not translate it to the backend")
    : (fixed.ingress ??
      (destination.workload && evaluateWorkload(contextOf(hops.at(-1)), destination.workload, "ingress", details)));
  const { verdicts: hosts, notes } = path;
  const workloads = [egress, ingress].filter((side) => side !== undefined);
  const verdicts = [...workloads, ...hosts].map(({ verdict }) => verdict);
  const hasStaged = path.staged !== undefined || workloads.some(({ staged }) => staged !== undefined);
  const allNotes = [...domainNotes(packet), ...masqueradeNotes(hops), ...notes];
  if (fixed.note !== undefined) allNotes.push(fixed.note);
  return {
    verdict: combineVerdicts(verdicts),
    ipVersion: packet.ipVersion,
    ...(egress && { egress }),
    ...(ingress && { ingress }),
    ...(hosts.length > 0 && { hosts }),
    ...(allNotes.length > 0 && { notes: allNotes }),
    ...(hasStaged && {
      staged: combineVerdicts([
        ...workloads.map(({ verdict, staged }) => staged?.verdict ?? verdict),
        path.staged ?? combineVerdicts(hosts.map(({ verdict }) => verdict)),
      ]),
    }),
  };
}

function defaultNodeSettings(): NodeSettings {
  defaultSettings ??= nodeSettings();
  return defaultSettings;
}

/** Caches a lookup, because it scans all endpoints and every rule asks about the same two addresses. */
function cached(itemsAt: NonNullable<MatchContext["itemsAt"]>): MatchContext["itemsAt"] {
  const found = new Map<string, readonly LabeledItem[]>();
  return (address, kind) => getOrInsert(found, `${kind} ${formatAddress(address)}`, () => itemsAt(address, kind));
}

/** Returns a note for each node that hides the source address from the next one. */
function masqueradeNotes(hops: readonly Hop[]): string[] {
  return hops.slice(0, -1).flatMap(({ node, masquerade }) => {
    if (masquerade === undefined) return [];
    const address = masquerade.source === undefined ? "its address" : formatAddress(masquerade.source);
    return `node ${node} masquerades the connection, so policy on the next node sees ${address} as the source`;
  });
}

function combineVerdicts(verdicts: readonly (Decision["verdict"] | "none")[]): "allow" | "deny" {
  return verdicts.includes("deny") ? "deny" : "allow";
}

/** Evaluates the egress or ingress policy of one workload. */
export function evaluateWorkload(
  context: MatchContext,
  workload: StateWorkload,
  direction: Direction,
  details: ExplainDetails = {},
): SideVerdict {
  const { endpoint } = workload;
  const { packet } = context;
  const address = direction === "egress" ? packet.source : packet.destination;
  if (endpoint.state !== "active")
    return builtIn("deny", `the endpoint is ${endpoint.state}, so all traffic is denied`);
  if (address === undefined) return builtIn("deny", `the endpoint has no IPv${packet.ipVersion} address`);
  const lists = workloadLists(workload, direction);
  const result = evaluatePolicies(context, lists);
  assert(result.verdict !== "none", "profile evaluation must produce a verdict");
  const unselected = details.unselected?.(workload, direction) ?? [];
  return {
    ...result,
    verdict: result.verdict,
    ...(context.itemsAt && explainKubernetesRules(context, lists, result)),
    ...(details.whatIf === true && evaluateWhatIfs(context, lists, result, details.replacedByStaged)),
    ...(unselected.length > 0 && { unselected }),
  };
}

function domainNotes({ domain }: Packet): string[] {
  if (domain === undefined) return [];
  return [
    `${domain} is not resolved: the verdict assumes that the source looks it up at a trusted resolver, and that its address is not internal (link-local, node or pod) and is in no selector or network other than /0`,
  ];
}
