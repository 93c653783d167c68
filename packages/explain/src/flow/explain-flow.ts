import { assert } from "@bulrush/base";
import type { IpSetDescription, DataplaneState, StateWorkload } from "@bulrush/calc";
import { formatAddress } from "@bulrush/ip";
import type { Decision, Flow, FlowVerdict, SideVerdict } from "./flow.ts";
import type { FailsafePorts } from "./failsafe.ts";
import { type HostPath, evaluateHosts } from "./host-path.ts";
import { type Direction, type PolicyLists, evaluatePolicies } from "./evaluate-policies.ts";
import type { MatchContext } from "./match-rule.ts";
import { type Packet, resolveFlow } from "./packet.ts";
import { type TunnelConfig, tunnelDrop } from "./tunnel-verdict.ts";
import { evaluateWhatIfs } from "./what-if.ts";

/** Optional inputs that add detail to an explanation. */
export interface ExplainDetails {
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
}

/**
 * Evaluates the first packet of a flow against the source's egress policy and the destination's ingress policy.
 *
 * No policy applies to a side that is not a known endpoint. A workload can always reach itself. A host can always reach
 * its local workloads, but that exemption is reported only as a note and does not change the verdict.
 *
 * @param state The output of a calculation graph. Use the hostname "*" to include all hosts.
 * @throws FlowError if the flow is malformed or names an unknown endpoint.
 */
export function explainFlow(state: DataplaneState, flow: Flow, details: ExplainDetails = {}): FlowVerdict {
  const resolved = resolveFlow(state, flow);
  const { packet, source, destination } = resolved;
  const { describeIpSet, describeMember } = details;
  const context: MatchContext = { state, packet, describeIpSet, describeMember };
  const isHairpin = source.workload !== undefined && source.workload === destination.workload;
  const evaluate = isHairpin ? evaluateHairpin : evaluateWorkload;
  const dropped = tunnelDrop(state, resolved, details.tunnels);
  const egress = dropped.egress ?? (source.workload && evaluate(context, source.workload, "egress", details));
  const ingress =
    dropped.ingress ?? (destination.workload && evaluate(context, destination.workload, "ingress", details));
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
  const decision: Decision = { verdict: "allow", tier: "", policy: "", rule: null, why: HAIRPIN_REASON };
  return {
    ...decision,
    steps: [{ tier: "", policy: "", rule: null, outcome: "ended", action: "allow", why: HAIRPIN_REASON }],
  };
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
