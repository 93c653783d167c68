import { getOrInsert, must } from "@bulrush/base";
import { type Address, type Family, parseAddress, parseCidr } from "@bulrush/ip";
import type { Direction } from "@bulrush/model";
import type { DataplaneRule } from "@bulrush/proto";
import { type Flow, type FlowVerdict, parseFlowProtocol, resolveFlow } from "@bulrush/verdict";
import type { ExternalClass } from "../classes/external-addresses.ts";
import { TrafficClassifier } from "../classes/traffic-classes.ts";
import { samplePacket, type Traffic } from "../classes/traffic-set.ts";
import { type Branches, branchesOf, Cases } from "./cases.ts";
import { Changes } from "./changes.ts";
import type { AnalyzedCluster } from "./cluster.ts";
import { and, type VariableValues, type Condition, holds, or } from "./conditions.ts";
import { Distinctions, type Role } from "./distinctions.ts";
import { type End, type Version, visibleAddresses } from "./ends.ts";
import { mayMatchEnd, mayMatchTraffic, type References } from "./possible-matches.ts";
import type { Step } from "./side-difference.ts";
import { type Side, sideOf, type Stage } from "./sides.ts";
import { mayHold, solutions } from "./solutions.ts";

/** The number of steps that count as one flow. A step tests one rule against a packet, or one label against a selector. */
const STEPS_PER_FLOW = 100;
/** A search may always take this many steps, because its first flows need more than their share. */
const MIN_STEPS = 1_000_000;
const MIN_ATTEMPTS = 10_000;
const NOTHING_ASSIGNED: VariableValues = new Map();

/** Thrown when a search reaches its limit. */
export class LimitReached extends Error {}

/** An end, with the address that a possible end is supposed to have. */
export interface PlacedEnd {
  readonly end: End;
  readonly address?: Address | undefined;
  /** Set if the address is not the ordinary one, which the fewest rules list. */
  readonly network?: ExternalClass | undefined;
}

/** A flow that one state allows and the other does not. */
export interface Difference {
  readonly source: PlacedEnd;
  readonly destination: PlacedEnd;
  readonly family: Family;
  readonly traffic: Traffic;
  /** The verdict in each state. It is undefined if an end does not exist there. */
  readonly verdicts: readonly (FlowVerdict | undefined)[];
  /** Yields labels of the possible ends for which the same rules decide. Valid only during the visit. */
  readonly assignments: () => IteratorObject<VariableValues>;
}

/** One class of packets between two ends. */
type Candidate = Omit<Difference, "verdicts" | "assignments">;

type EndReferences = Readonly<Record<Role, References>>;

/** The chains of each side in each state. */
type Chains = Readonly<Record<Direction, Side["chains"]>>;

/**
 * Finds the flows between two ends whose verdict differs between the states. Every verdict comes from
 * `Explainer.explain`; this class only chooses flows so that each class of packets and labels has one.
 * It leaves out the ends, packets and labels that match no step of policy that {@link Changes} finds.
 * In a cluster with one state, the differences are the flows that it allows.
 */
export class Search {
  /** The number of flows that were evaluated in both states. */
  flows = 0;
  /** The most traffic classes of one pair of ends. */
  trafficClasses = 0;
  readonly classifier: TrafficClassifier;
  readonly changes: Changes;
  readonly #cluster: AnalyzedCluster;
  readonly #maxFlows: number;
  readonly #sides = { ingress: new WeakMap<End, Side>(), egress: new WeakMap<End, Side>() };
  #steps = 0;

  constructor(cluster: AnalyzedCluster, maxFlows: number) {
    this.#cluster = cluster;
    this.#maxFlows = maxFlows;
    this.changes = new Changes(cluster, this.#spend);
    this.classifier = new TrafficClassifier(cluster.states.map(({ state }) => state));
  }

  sideOf(end: End, direction: Direction): Side {
    return getOrInsert(this.#sides[direction], end, () => sideOf(this.#cluster, end, direction));
  }

  /**
   * Calls `visit` for the differences between `subject` and `peer`, until it returns true. Where labels are unknown,
   * there is one call for each way in which the subject's rules can decide, not one for each way of both ends' rules.
   *
   * @param direction The direction of the flows as the subject sees them.
   * @returns Whether `visit` returned true.
   * @throws LimitReached
   */
  run(subject: End, direction: Direction, peer: End, family: Family, visit: (found: Difference) => boolean): boolean {
    const [from, to] = direction === "egress" ? [subject, peer] : [peer, subject];
    const egress = this.sideOf(from, "egress");
    const ingress = this.sideOf(to, "ingress");
    const mayMatch = ruleFilter(this.#referencesOf({ end: from }, { end: to }, family), from, to);
    const steps = this.changes
      .stepsFor({ src: from, dst: to }, [egress, ingress])
      ?.filter(({ rule }) => rule === undefined || mayMatch(rule));
    this.#spend(1);
    if (steps?.length === 0) return false;

    const networkRules = [...egress.networkRules, ...ingress.networkRules];
    const isFromHost = from.versions.some((version) => version?.isHost);
    const sources = this.#placements(from, "src", networkRules, family, false);
    for (const destination of this.#placements(to, "dst", networkRules, family, isFromHost))
      for (const source of sources) {
        const references = this.#referencesOf(source, destination, family);
        // The ports of the other rules would multiply the flows of every peer by the ports of all others.
        const rules = [...egress.rules, ...ingress.rules].filter(ruleFilter(references, from, to));
        this.#spend(egress.rules.length + ingress.rules.length);
        const reachable = new Set(rules);
        const chains = { egress: withRules(egress, reachable), ingress: withRules(ingress, reachable) };
        for (const traffic of this.#trafficClasses(source, destination, family, rules)) {
          const candidate = { source, destination, family, traffic };
          const mayDiffer = steps === undefined || this.#matchesAny(steps, candidate, references);
          if (mayDiffer === false || !mayHold([mayDiffer], this.#spend)) continue;
          if (this.#compare(candidate, chains, mayDiffer, direction, visit)) return true;
        }
      }
    return false;
  }

  #trafficClasses(
    { end: from }: PlacedEnd,
    destination: PlacedEnd,
    family: Family,
    rules: readonly DataplaneRule[],
  ): readonly Traffic[] {
    const { end: to } = destination;
    const ports = [from, to].flatMap(({ possible }) => (possible ? this.#cluster.portsOf(possible, rules) : []));
    const addresses = to.versions.flatMap((version) => addressOf(destination, version, family) ?? []);
    const classes = atPortOf(to, this.classifier.classify([...rules, ...ports], addresses));
    this.trafficClasses = Math.max(this.trafficClasses, classes.length);
    return classes;
  }

  #referencesOf(source: PlacedEnd, destination: PlacedEnd, family: Family): EndReferences {
    const { states, memberships } = this.#cluster;
    const referencesAt = (placed: PlacedEnd, role: Role): References => {
      const references = new Set<string>();
      for (const [index, version] of placed.end.versions.entries()) {
        if (version === undefined) continue;
        const own = addressOf(placed, version, family);
        const addresses = own && visibleAddresses(must(states[index], "state"), version, [own], role);
        if (addresses === undefined) return undefined;
        for (const { reference } of addresses.flatMap((address) => memberships.of(address))) references.add(reference);
      }
      return references;
    };
    // A Service translates the destination, and may translate the source.
    if (destination.end.versions.some((version) => version?.route)) return { src: undefined, dst: undefined };
    return { src: referencesAt(source, "src"), dst: referencesAt(destination, "dst") };
  }

  /** Returns a condition on the labels of the ends that holds whenever a candidate matches one of the steps. */
  #matchesAny(steps: readonly Step[], candidate: Candidate, references: EndReferences): Condition {
    this.#spend(steps.length);
    const { source, destination, family, traffic } = candidate;
    const { protocol: name, port, sourcePort } = samplePacket(traffic);
    const protocol = parseFlowProtocol(name, family);
    const conditions = steps.map(({ index, selects, rule }) => {
      if (rule === undefined) return selects;
      if (!mayMatchTraffic(rule, { protocol, port })) return false;
      const open = must(this.#cluster.states[index], "state");
      const matchesEnd = ({ end: { possible } }: PlacedEnd, role: Role, ownPort: number | undefined): Condition =>
        mayMatchEnd(
          rule,
          role,
          references[role],
          (id) => possible?.isIn(index, open.describeIpSet(id), protocol, ownPort) ?? false,
        );
      return and(selects, matchesEnd(source, "src", sourcePort), matchesEnd(destination, "dst", port));
    });
    return or(...conditions);
  }

  #placements(end: End, role: Role, rules: readonly DataplaneRule[], family: Family, inPools: boolean): PlacedEnd[] {
    const isBackend = end.versions.some((it) => it?.route) && !end.possible?.spec.isPartial;
    if (end.possible === undefined || isBackend) return [{ end }];
    const networks = this.#cluster.networksFor(new Distinctions(rules, role), family);
    // A node chooses its source address by the pool of the destination.
    const pools = inPools ? this.#cluster.states.flatMap(({ state }) => [...state.ipamPools.values()]) : [];
    const pooled = [...new Set(pools.map(({ pool }) => pool.cidr))].flatMap((text) => parseCidr(text) ?? []);
    // Each end needs its own address object, by which `Packet.isMember` recognizes it.
    return [
      ...networks.map((network, i) => ({ end, address: { ...network.address }, network: i > 0 ? network : undefined })),
      ...pooled.filter((cidr) => cidr.family === family).map(({ words }) => ({ end, address: { family, words } })),
    ];
  }

  /** @param mayDiffer A condition that holds for all labels for which the states differ. */
  #compare(
    candidate: Candidate,
    chains: Chains,
    mayDiffer: Condition,
    direction: Direction,
    visit: (found: Difference) => boolean,
  ): boolean {
    const flows = this.#cluster.states.map((_, index) => this.#flowIn(index, candidate, chains));
    const cases = new Cases((conditions, wanted) => this.#solutions(conditions, wanted), this.#spend, mayDiffer);
    const assignments = (): IteratorObject<VariableValues> => this.#solutions(cases.conditions, mayDiffer);
    let isStopped = false;
    const differs = (): boolean => {
      if (this.flows >= this.#maxFlows) throw new LimitReached();
      this.flows++;
      const assignment = cases.conditions.length === 0 ? NOTHING_ASSIGNED : assignments().find(() => true);
      if (assignment === undefined) return false;
      const verdicts = flows.map((flow) => flow?.explain(assignment));
      for (const verdict of verdicts) this.#spend(stepsOf(verdict));
      if ((verdicts[0]?.verdict === "allow") === (verdicts[1]?.verdict === "allow")) return false;
      isStopped = visit({ ...candidate, verdicts, assignments });
      return true;
    };
    if (!candidate.source.end.possible && !candidate.destination.end.possible) return differs() && isStopped;
    const branches = (side: Direction): Branches[] => flows.flatMap((flow) => flow?.branches(side) ?? []);
    const peers = branches(direction === "egress" ? "ingress" : "egress");
    return cases.split(branches(direction), () => cases.split(peers, differs) && isStopped);
  }

  /** Returns a candidate flow in one state, or undefined if an end does not exist there. */
  #flowIn(
    index: number,
    { source, destination, family, traffic }: Candidate,
    allChains: Chains,
  ): CandidateFlow | undefined {
    const open = must(this.#cluster.states[index], "state");
    const from = source.end.versions[index];
    const to = destination.end.versions[index];
    if (from === undefined || to === undefined || to.route?.nodes?.includes(from.node) === false) return undefined;
    const header = { ...samplePacket(traffic), ipVersion: family, ...(to.route?.port && { port: to.route.port }) };
    const fromAddress = addressOf(source, from, family);
    const toAddress = addressOf(destination, to, family);
    const membership = (setId: string, address: Address | undefined): Condition => {
      const [{ end }, port] = address === toAddress ? [destination, header.port] : [source, header.sourcePort];
      if (end.possible === undefined || (address !== toAddress && address !== fromAddress)) return false;
      return end.possible.isIn(index, open.describeIpSet(setId), parseFlowProtocol(header.protocol, family), port);
    };
    const flowFor = (assignment: VariableValues): Flow => {
      const resolve = ({ end }: PlacedEnd, version: Version, address: Address | undefined) =>
        version.resolve(assignment, {
          address,
          isMember: end.possible && ((setId) => holds(membership(setId, address), assignment)),
        });
      const ends = { source: resolve(source, from, fromAddress), destination: resolve(destination, to, toAddress) };
      return to.route?.apply({ ...ends, ...header }, from) ?? { ...ends, ...header };
    };
    const explain = (assignment: VariableValues): FlowVerdict => open.explainer.explain(flowFor(assignment));
    const branches = (side: Direction): Branches[] => {
      const chains = allChains[side][index] ?? [];
      if (chains.length === 0) return [];
      let { packet } = resolveFlow(open.state, flowFor(NOTHING_ASSIGNED));
      if (from.isHost && !source.end.possible)
        packet = { ...packet, source: parseAddress(explain(NOTHING_ASSIGNED).sourceNode?.address ?? "") };
      for (const { lists } of chains.flat()) for (const { rules } of lists) this.#spend(rules.length);
      return chains.map((stages) => branchesOf(open, stages, packet, membership));
    };
    return { explain, branches };
  }

  #solutions(conditions: readonly Condition[], wanted?: Condition): Generator<VariableValues> {
    // The search is exponential for some selectors, and one of them could use up the whole limit for hours.
    let attempts = Math.max(this.#maxFlows / STEPS_PER_FLOW, MIN_ATTEMPTS);
    const spend = (steps: number): void => {
      if (attempts < 0) throw new LimitReached();
      attempts--;
      this.#spend(steps);
    };
    return solutions(conditions, spend, wanted);
  }

  readonly #spend = (steps: number): void => {
    this.#steps += steps;
    if (this.#steps > Math.max(this.#maxFlows * STEPS_PER_FLOW, MIN_STEPS)) throw new LimitReached();
  };
}

/** Returns a test that is false if the addresses of the ends rule out a match. Labels can put a possible end into any IP set. */
function ruleFilter({ src, dst }: EndReferences, from: End, to: End): (rule: DataplaneRule) => boolean {
  const [fromIsIn, toIsIn] = [from, to].map(
    ({ possible }) =>
      () =>
        possible !== undefined,
  );
  return (rule) => mayMatchEnd(rule, "src", src, fromIsIn) === true && mayMatchEnd(rule, "dst", dst, toIsIn) === true;
}

/** Returns the chains of a side with only the given rules. */
function withRules({ chains }: Side, kept: ReadonlySet<DataplaneRule>): Side["chains"] {
  const filter = (stage: Stage): Stage => ({
    ...stage,
    lists: stage.lists
      .filter(({ rules }) => rules.some((rule) => kept.has(rule)))
      .map((list) => ({ ...list, rules: list.rules.filter((rule) => kept.has(rule)) })),
  });
  return chains.map((ofState) => ofState.map((stages) => stages.map(filter)));
}

/** Returns the number of rules that were tested for a verdict. */
function stepsOf({ egress, ingress, hosts = [] }: Partial<FlowVerdict> = {}): number {
  return [egress, ingress, ...hosts].reduce((sum, side) => sum + (side?.steps.length ?? 0), 0);
}

/** Restricts traffic classes to the port of a Service. Only their source ports remain to tell them apart. */
function atPortOf({ traffic }: End, classes: readonly Traffic[]): readonly Traffic[] {
  if (traffic === undefined) return classes;
  const own = classes.filter(({ protocol }) => protocol === traffic.protocol);
  return [...new Map(own.map((it) => [JSON.stringify(it.sourcePorts), { ...it, ...traffic }])).values()];
}

function addressOf({ address }: PlacedEnd, version: Version | undefined, family: Family): Address | undefined {
  return address ?? version?.addresses.find((each) => each.family === family);
}

/** A flow in one state, whose ends may have unknown labels. */
interface CandidateFlow {
  readonly explain: (assignment: VariableValues) => FlowVerdict;
  /** Returns the branches of each chain on one side of the flow. */
  readonly branches: (side: Direction) => Branches[];
}
