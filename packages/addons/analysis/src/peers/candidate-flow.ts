/** Evaluates one class of packets between two ends in one state, for any labels of the possible ends. */
import { must } from "@bulrush/base";
import { type Address, type Family, parseAddress } from "@bulrush/ip";
import type { Direction } from "@bulrush/model";
import type { TierInfo } from "@bulrush/proto";
import { type Flow, type FlowVerdict, parseFlowProtocol, resolveFlow } from "@bulrush/verdict";
import type { ExternalClass } from "../classes/external-addresses.ts";
import { samplePacket, type Traffic } from "../classes/traffic-set.ts";
import { type Branches, branchesOf } from "./cases.ts";
import { type Condition, holds, type VariableValues } from "./conditions.ts";
import type { End, Version } from "./ends.ts";
import type { OpenState } from "./open-state.ts";
import { mayMatchTraffic } from "./possible-matches.ts";
import { narrowStages, type Side, tiersOf } from "./sides.ts";
import type { Spend } from "./solutions.ts";

export const NOTHING_ASSIGNED: VariableValues = new Map();

/** An end, with the address that a possible end is supposed to have. */
export interface PlacedEnd {
  readonly end: End;
  readonly address?: Address | undefined;
  /** Set if the address is not the ordinary one, which the fewest rules list. */
  readonly network?: ExternalClass | undefined;
}

/** One class of packets between two ends. */
export interface Candidate {
  readonly source: PlacedEnd;
  readonly destination: PlacedEnd;
  readonly family: Family;
  readonly traffic: Traffic;
}

/** The chains of the source's egress and the destination's ingress, with at least the rules that can match the ends. */
export type Chains = Readonly<Record<Direction, Side["chains"]>>;

/** A flow in one state, whose ends may have unknown labels. */
export interface CandidateFlow {
  /** Returns the verdict and the deciding rules. It leaves out the policies that cannot match. */
  readonly decide: (assignment: VariableValues) => FlowVerdict;
  /** Completes a result of `decide`: the cause of a default verdict depends on all policies that select the end. */
  readonly explain: (assignment: VariableValues, decision: FlowVerdict) => FlowVerdict;
  /** Returns the branches of each chain on one side of the flow. */
  readonly branches: (side: Direction) => Branches[];
}

export function addressOf({ address }: PlacedEnd, version: Version | undefined, family: Family): Address | undefined {
  return address ?? version?.addresses.find((each) => each.family === family);
}

/** Returns a candidate flow in the state with this index, or undefined if an end does not exist there. */
export function flowIn(
  open: OpenState,
  index: number,
  { source, destination, family, traffic }: Candidate,
  allChains: Chains,
  spend: Spend,
): CandidateFlow | undefined {
  const from = source.end.versions[index];
  const to = destination.end.versions[index];
  if (from === undefined || to === undefined || to.route?.nodes?.includes(from.node) === false) return undefined;
  const header = { ...samplePacket(traffic), ipVersion: family, ...(to.route?.port && { port: to.route.port }) };
  const packet = { protocol: parseFlowProtocol(header.protocol, family), port: header.port };
  const chainsOf = (side: Direction) =>
    must(allChains[side][index], "state").map((stages) => {
      spend(stages.reduce((sum, { lists }) => sum + lists.length, 0));
      return narrowStages(stages, (rule) => mayMatchTraffic(rule, packet));
    });
  const chains = { egress: chainsOf("egress"), ingress: chainsOf("ingress") };
  const fromAddress = addressOf(source, from, family);
  const toAddress = addressOf(destination, to, family);
  const membership = (setId: string, address: Address | undefined): Condition => {
    const [{ end }, port] = address === toAddress ? [destination, header.port] : [source, header.sourcePort];
    if (end.possible === undefined || (address !== toAddress && address !== fromAddress)) return false;
    return end.possible.isIn(index, open.describeIpSet(setId), packet.protocol, port);
  };
  const flowFor = (assignment: VariableValues, tiers: Partial<Record<Direction, TierInfo[] | undefined>>): Flow => {
    const resolve = ({ end }: PlacedEnd, version: Version, address: Address | undefined, side: Direction) => {
      const isMember = end.possible && ((setId: string) => holds(membership(setId, address), assignment));
      return version.resolve(assignment, { address, isMember }, tiers[side]);
    };
    const ends = {
      source: resolve(source, from, fromAddress, "egress"),
      destination: resolve(destination, to, toAddress, "ingress"),
    };
    return to.route?.apply({ ...ends, ...header }, from) ?? { ...ends, ...header };
  };
  const evaluate = (flow: Flow): FlowVerdict => {
    const verdict = open.explainer.explain(flow);
    for (const side of [verdict.egress, verdict.ingress, ...(verdict.hosts ?? [])]) spend(side?.steps.length ?? 0);
    return verdict;
  };
  const decide = (assignment: VariableValues): FlowVerdict => {
    // A rule with domain names also matches the port of a Service, for which the chains were not narrowed.
    const tiersAt = ({ own }: Version, side: Direction): TierInfo[] | undefined =>
      own && !to.route ? tiersOf(must(chains[side][0], "chain"), assignment) : undefined;
    return evaluate(flowFor(assignment, { egress: tiersAt(from, "egress"), ingress: tiersAt(to, "ingress") }));
  };
  const explain = (assignment: VariableValues, decision: FlowVerdict): FlowVerdict => {
    const isComplete = (side: Direction): boolean => {
      const isByPolicy = Boolean(decision[side]?.tier && decision[side].policy);
      return isByPolicy || !chains[side][0]?.some(({ end }) => holds(end, assignment));
    };
    return isComplete("egress") && isComplete("ingress") ? decision : evaluate(flowFor(assignment, {}));
  };
  const branches = (side: Direction): Branches[] => {
    if (chains[side].length === 0) return [];
    let sent = resolveFlow(open.state, flowFor(NOTHING_ASSIGNED, { egress: [], ingress: [] })).packet;
    if (from.isHost && !source.end.possible)
      sent = { ...sent, source: parseAddress(decide(NOTHING_ASSIGNED).sourceNode?.address ?? "") };
    for (const { lists } of chains[side].flat()) for (const { rules } of lists) spend(rules.length);
    return chains[side].map((stages) => branchesOf(open, stages, sent, membership));
  };
  return { decide, explain, branches };
}
