import type { FlowVerdict, Outcome } from "@bulrush/explain";
import type { PortRange } from "@bulrush/proto";
import type { Explainer } from "../flow/explain-input.ts";
import { decidedBy } from "../flow/print-verdict.ts";
import { type EndpointClass, classifyEndpoints } from "./endpoint-classes.ts";
import { type CandidateFlow, countFlows, flowsOf } from "./flows.ts";
import { analyzeImpact, rulesNamed } from "./change-impact.ts";
import { type Traffic, classifyTraffic } from "./traffic.ts";
import { AddressTraits } from "./address-traits.ts";

/** A change in the verdict or deciding rule on one side of a flow. */
export interface SideChange {
  /** The side of the flow: "egress", "ingress", or a label such as "ingress (normal) at host endpoint node/name". */
  readonly side: string;
  readonly before: SideDecision;
  readonly after: SideDecision;
}

/** The decision on one side of a flow. The verdict is "absent" if that side is not evaluated. */
interface SideDecision {
  readonly verdict: Outcome["verdict"] | "absent";
  /** The deciding policy and rule, formatted as in `bulrushctl explain`. */
  readonly by: string;
}

/** A protocol, with ports or an ICMP type, whose verdict changed. */
export interface ChangedTraffic {
  /** Protocol name or number. 253 represents every protocol that no rule mentions. */
  readonly protocol: string | number;
  /** Destination ports, merged; absent for protocols without ports. */
  readonly ports?: readonly PortRange[];
  readonly sourcePort?: number;
  readonly icmp?: NonNullable<Traffic["icmp"]>;
  readonly ipVersions: readonly (4 | 6)[];
}

/**
 * Flows whose verdict changed for the same reason, between two classes of endpoints. A class is a group of endpoints
 * that policy treats identically.
 */
export interface FlowChange {
  readonly from: string;
  readonly to: string;
  /**
   * Number of equivalent source endpoints that the change applies to. `toCount` is the number of destination endpoints.
   */
  readonly fromCount: number;
  readonly toCount: number;
  readonly before: FlowVerdict["verdict"];
  readonly after: FlowVerdict["verdict"];
  readonly sides: readonly SideChange[];
  readonly traffic: readonly ChangedTraffic[];
  /**
   * Whether the verdict changed for every protocol, port and IP version between the source and destination endpoints.
   */
  readonly isAllTraffic: boolean;
}

/** The result of comparing two cluster states, as printed by `bulrushctl diff -o json`. */
export interface Comparison {
  readonly changes: readonly FlowChange[];
  /** Number of flows that were evaluated against both the old and the new cluster state. */
  readonly evaluatedFlows: number;
  /** Reasons that the comparison is incomplete, such as a limit being reached. Empty if it is complete. */
  readonly incomplete: readonly string[];
  readonly endpointClasses: number;
  readonly trafficClasses: number;
  /** IDs of endpoints that exist only in the new state. `removed` lists the endpoints only in the old state. */
  readonly added: readonly string[];
  readonly removed: readonly string[];
}

/**
 * Finds the flows whose verdict differs between two cluster states. Endpoints, addresses and traffic are grouped into
 * classes that no rule can distinguish, and one representative flow is evaluated for each pair of endpoint classes and
 * each traffic class. The result is exhaustive unless `incomplete` reports a limit. Endpoints that exist in only one
 * state are not compared.
 */
export function compareStates(before: Explainer, after: Explainer, maxFlows: number): Comparison {
  const pair = { before: before.state, after: after.state };
  const affected = analyzeImpact(pair);
  const policyNames = [...pair.before.policies.keys(), ...pair.after.policies.keys()];
  const profiles = [...pair.before.profiles.keys(), ...pair.after.profiles.keys()].map((name) => `profile/${name}`);
  const states = [pair.before, pair.after];
  const rulesOf = (names: Iterable<string>) =>
    [...new Set(names)].flatMap((name) => states.flatMap((state) => rulesNamed(state, name)));
  const nets = rulesOf([...policyNames, ...profiles]).flatMap((rule) => [
    ...(rule.src_net ?? []),
    ...(rule.dst_net ?? []),
    ...(rule.not_src_net ?? []),
    ...(rule.not_dst_net ?? []),
  ]);
  const endpoints = classifyEndpoints(pair, new AddressTraits(pair, nets), affected);
  // Include the policies of endpoints that the change does not affect, because their port rules also apply to traffic
  // from the endpoints that it does affect.
  const relevantNames = endpoints.classes.flatMap((endpoint) => endpoint.policyNames);
  const { classes: traffic, incomplete } = classifyTraffic(rulesOf(relevantNames), states);
  const pending = new Map<string, PendingChange>();
  const total = countFlows(endpoints.classes, traffic.length);
  let evaluatedFlows = 0;
  for (const [source, target, flow] of flowsOf(endpoints.classes, traffic)) {
    if (evaluatedFlows >= maxFlows) break;
    evaluatedFlows++;
    const [a, b] = [before.explain(flow.flow), after.explain(flow.flow)];
    if (a.verdict !== b.verdict) merge(pending, source, target, flow, a, b);
  }
  const reasons = [
    ...incomplete,
    ...(rulesOf(relevantNames).some((rule) => rule.dst_domains) ? ["flows to domain names are not compared"] : []),
    ...(evaluatedFlows === total ? [] : [`${evaluatedFlows} of ${total} flows were evaluated: raise --max-flows`]),
  ];
  return {
    changes: [...pending.values()].map((change) => changeOf(change, traffic.length)),
    evaluatedFlows,
    incomplete: reasons,
    endpointClasses: endpoints.classes.length,
    trafficClasses: traffic.length,
    added: endpoints.added,
    removed: endpoints.removed,
  };
}

/**
 * A {@link FlowChange} under construction. `hits` lists each combination of traffic and IP version whose verdict
 * changed.
 */
interface PendingChange extends Omit<FlowChange, "traffic" | "isAllTraffic"> {
  readonly families: number;
  readonly hits: { readonly traffic: Traffic; readonly ipVersion: 4 | 6 }[];
}

function merge(
  pending: Map<string, PendingChange>,
  source: EndpointClass,
  target: EndpointClass,
  { traffic, ipVersion, toName }: CandidateFlow,
  before: FlowVerdict,
  after: FlowVerdict,
): void {
  const sides = sideChanges(before, after);
  const key = JSON.stringify([source.name, target.name, sides]);
  const existing = pending.get(key);
  if (existing !== undefined) {
    existing.hits.push({ traffic, ipVersion });
    return;
  }
  pending.set(key, {
    from: source.name,
    to: toName,
    fromCount: source.count,
    toCount: target.count,
    before: before.verdict,
    after: after.verdict,
    sides,
    families: source.families.filter((family) => target.families.includes(family)).length,
    hits: [{ traffic, ipVersion }],
  });
}

/** Builds a {@link FlowChange}, merging traffic that differs only in destination port or IP version. */
function changeOf({ hits, families, ...change }: PendingChange, trafficClasses: number): FlowChange {
  const merged = new Map<string, { traffic: Traffic; ports: PortRange[]; versions: Set<4 | 6> }>();
  for (const { traffic, ipVersion } of hits) {
    const key = JSON.stringify([traffic.protocol, traffic.sourcePort, traffic.icmp]);
    const existing = merged.get(key) ?? { traffic, ports: [], versions: new Set() };
    merged.set(key, existing);
    if (traffic.ports !== undefined) existing.ports.push(traffic.ports);
    existing.versions.add(ipVersion);
  }
  return {
    ...change,
    traffic: [...merged.values()].map(({ traffic: { protocol, sourcePort, icmp }, ports, versions }) => ({
      protocol,
      ...(ports.length > 0 && { ports: mergedPorts(ports) }),
      ...(sourcePort !== undefined && { sourcePort }),
      ...(icmp !== undefined && { icmp }),
      ipVersions: [...versions].sort((a, b) => a - b),
    })),
    isAllTraffic: hits.length === trafficClasses * families,
  };
}

/** Returns the sides of a flow whose verdict or deciding rule changed. */
export function sideChanges(before: FlowVerdict, after: FlowVerdict): SideChange[] {
  const [a, b] = [sidesOf(before), sidesOf(after)];
  const out: SideChange[] = [];
  for (const side of new Set([...a.keys(), ...b.keys()])) {
    const [previous, current] = [a.get(side) ?? ABSENT, b.get(side) ?? ABSENT];
    if (previous.verdict !== current.verdict || previous.by !== current.by)
      out.push({ side, before: previous, after: current });
  }
  return out;
}

const ABSENT: SideDecision = { verdict: "absent", by: "" };

function sidesOf({ egress, ingress, hosts = [] }: FlowVerdict): ReadonlyMap<string, SideDecision> {
  const out = new Map<string, SideDecision>();
  const add = (side: string, outcome: Outcome | undefined): void => {
    if (outcome === undefined) return;
    const decider = decidedBy(outcome);
    out.set(side, { verdict: outcome.verdict, by: decider === "" ? outcome.why : decider });
  };
  add("egress", egress);
  add("ingress", ingress);
  for (const host of hosts) add(`${host.direction} (${host.stage}) at host endpoint ${host.endpoint}`, host);
  return out;
}

function mergedPorts(ports: readonly PortRange[]): readonly PortRange[] {
  const merged: { first: number; last: number }[] = [];
  for (const { first, last } of ports.toSorted((a, b) => a.first - b.first)) {
    const lastRange = merged.at(-1);
    if (lastRange !== undefined && first <= lastRange.last + 1) lastRange.last = Math.max(lastRange.last, last);
    else merged.push({ first, last });
  }
  return merged;
}
