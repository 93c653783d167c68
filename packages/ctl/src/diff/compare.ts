import {
  AddressTraits,
  allRules,
  isAllTraffic,
  samplePacket,
  type Traffic,
  TrafficClassifier,
  unionOf,
} from "@bulrush/analysis";
import type { Explainer, FlowVerdict, Outcome } from "@bulrush/verdict";
import { decidedBy } from "@bulrush/verdict";
import { analyzeImpact } from "./change-impact.ts";
import { comparedClasses, domainClass, type EndpointClass, type Member } from "./compared-classes.ts";
import { type CandidateFlow, flowsOf } from "./flows.ts";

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

/** Traffic whose verdict changed. */
export interface ChangedTraffic extends Traffic {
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
  /**
   * The verdicts, of which exactly one is "allow". A verdict is "absent" if the source or destination does not exist.
   */
  readonly before: FlowVerdict["verdict"] | "absent";
  readonly after: FlowVerdict["verdict"] | "absent";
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
  /** The most traffic classes that were evaluated for one pair of endpoint classes. */
  readonly trafficClasses: number;
  /** For each class that `changes` names, the workloads that own its pods, or its address ranges. */
  readonly members: Readonly<Record<string, readonly Member[]>>;
  /** Names of the endpoints that exist only in the new state. `removed` lists the endpoints only in the old state. */
  readonly added: readonly string[];
  readonly removed: readonly string[];
}

/**
 * Finds the flows whose verdict differs between two cluster states. Endpoints, addresses and traffic are grouped into
 * classes that no rule can distinguish, and one representative flow is evaluated for each pair of endpoint classes and
 * each traffic class. The result is exhaustive unless `incomplete` reports a limit. For an endpoint that exists in only
 * one state, the flows that this state allows are the changes.
 */
export function compareStates(before: Explainer, after: Explainer, maxFlows: number): Comparison {
  const pair = [before, after] as const;
  const states = [before.state, after.state];
  const rules = pair.flatMap(({ state, failsafe }) => allRules(state, failsafe));
  const impact = analyzeImpact({ before: before.state, after: after.state });
  const { classes: addressed, added, removed } = comparedClasses(pair, new AddressTraits(states, rules), impact);
  const domains = new Set(rules.flatMap((rule) => rule.dst_domains ?? []));
  const classes = [...addressed, ...[...domains].map(domainClass)];
  const classifier = new TrafficClassifier(states);
  // Host policy applies to the traffic of other endpoints too. Without it, only the rules of the two ends matter.
  const shared = states.some(({ hostEndpoints }) => hostEndpoints.size > 0) ? classifier.classify(rules) : undefined;
  let trafficClasses = 0;
  const trafficOf = (source: EndpointClass, target: EndpointClass): readonly Traffic[] => {
    const own = [...(source.rules?.egress ?? []), ...(target.rules?.ingress ?? [])];
    const traffic = shared ?? classifier.classify(own, target.addresses);
    trafficClasses = Math.max(trafficClasses, traffic.length);
    return traffic;
  };
  const pending = new Map<string, PendingChange>();
  let isTruncated = false;
  let evaluatedFlows = 0;
  for (const candidate of flowsOf(classes, trafficOf)) {
    isTruncated = evaluatedFlows >= maxFlows;
    if (isTruncated) break;
    evaluatedFlows++;
    const [a, b] = pair.map((explainer, i) => {
      const [source, destination] = [candidate.source.ends[i], candidate.to.ends[i]];
      if (source === undefined || destination === undefined) return undefined;
      return explainer.explain({
        source,
        destination,
        ...samplePacket(candidate.traffic),
        ipVersion: candidate.ipVersion,
      });
    });
    if ((a?.verdict === "allow") !== (b?.verdict === "allow")) merge(pending, candidate, a, b);
  }
  const changes = [...pending.values()];
  return {
    changes: changes.map(changeOf),
    evaluatedFlows,
    incomplete: [
      ...classifier.incomplete,
      ...(isTruncated ? [`stopped at the limit of ${maxFlows} evaluated flows: raise --max-flows`] : []),
    ],
    endpointClasses: classes.length,
    trafficClasses,
    members: Object.fromEntries(
      changes.flatMap(({ from, to, source, target }) => [
        [from, source.members],
        [to, target.members],
      ]),
    ),
    added,
    removed,
  };
}

/** A {@link FlowChange} under construction. */
interface PendingChange extends Pick<FlowChange, "from" | "to" | "before" | "after" | "sides"> {
  readonly source: EndpointClass;
  readonly target: EndpointClass;
  /** The traffic classes whose verdict changed, by IP version. */
  readonly hits: Readonly<Record<4 | 6, Traffic[]>>;
}

function merge(
  pending: Map<string, PendingChange>,
  { source, target, to, traffic, ipVersion }: CandidateFlow,
  before: FlowVerdict | undefined,
  after: FlowVerdict | undefined,
): void {
  const sides = sideChanges(before, after);
  const key = JSON.stringify([source.name, target.name, sides]);
  const change = pending.get(key) ?? {
    from: source.name,
    to: to.name,
    before: before?.verdict ?? "absent",
    after: after?.verdict ?? "absent",
    sides,
    source,
    target,
    hits: { 4: [], 6: [] },
  };
  pending.set(key, change);
  change.hits[ipVersion].push(traffic);
}

/** Builds a {@link FlowChange}, merging adjacent traffic classes and IP versions with the same traffic. */
function changeOf({ from, to, source, target, hits, ...change }: PendingChange): FlowChange {
  const sets = source.families
    .filter((family) => target.families.includes(family))
    .map((family) => ({ family, set: unionOf(hits[family]) }));
  const merged = new Map<string, ChangedTraffic>();
  for (const { family, set } of sets)
    for (const traffic of set) {
      const key = JSON.stringify(traffic);
      merged.set(key, { ...traffic, ipVersions: [...(merged.get(key)?.ipVersions ?? []), family] });
    }
  return {
    from,
    to,
    fromCount: source.count,
    toCount: target.count,
    ...change,
    traffic: [...merged.values()],
    isAllTraffic: sets.every(({ set }) => isAllTraffic(set)),
  };
}

/** Returns the sides of a flow whose verdict or deciding rule changed. */
export function sideChanges(before: FlowVerdict | undefined, after: FlowVerdict | undefined): SideChange[] {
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

function sidesOf({ egress, ingress, hosts = [] }: Partial<FlowVerdict> = {}): ReadonlyMap<string, SideDecision> {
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
