import { getOrInsert, must } from "@bulrush/base";
import { type Family, parseCidr } from "@bulrush/ip";
import type { Direction } from "@bulrush/model";
import type { DataplaneRule } from "@bulrush/proto";
import { type FlowVerdict, parseFlowProtocol } from "@bulrush/verdict";
import { LimitReached } from "../classes/limit-reached.ts";
import { TrafficClassifier } from "../classes/traffic-classes.ts";
import { samplePacket, type Traffic } from "../classes/traffic-set.ts";
import { addressOf, type Candidate, type Chains, flowIn, NOTHING_ASSIGNED, type PlacedEnd } from "./candidate-flow.ts";
import { type Branches, Cases } from "./cases.ts";
import { Changes } from "./changes.ts";
import type { AnalyzedCluster } from "./cluster.ts";
import { and, type VariableValues, type Condition, or } from "./conditions.ts";
import { Distinctions, type Role } from "./distinctions.ts";
import { type End, visibleAddresses } from "./ends.ts";
import { mayMatchEnd, mayMatchTraffic, type References } from "./possible-matches.ts";
import type { Step } from "./side-difference.ts";
import { narrowStages, type Side, sideOf } from "./sides.ts";
import { mayHold, solutions } from "./solutions.ts";

/** The number of steps that count as one flow. A step tests one rule against a packet, or one label against a selector. */
const STEPS_PER_FLOW = 100;
/** A search may always take this many steps, because its first flows need more than their share. */
const MIN_STEPS = 1_000_000;
const MIN_ATTEMPTS = 10_000;

/** A flow that one state allows and the other does not. */
export interface Difference extends Candidate {
  /** The verdict in each state. It is undefined if an end does not exist there. */
  readonly verdicts: readonly (FlowVerdict | undefined)[];
  /** Yields labels of the possible ends for which the same rules decide. Valid only during the visit. */
  readonly assignments: () => IteratorObject<VariableValues>;
}

type EndReferences = Readonly<Record<Role, References>>;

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
        const isReachable = ruleFilter(references, from, to);
        const rules = [...egress.rules.filter(isReachable), ...ingress.rules.filter(isReachable)];
        this.#spend(egress.rules.length + ingress.rules.length);
        const reachable = new Set(rules);
        const narrow = ({ chains }: Side): Side["chains"] =>
          chains.map((ofState) => ofState.map((stages) => narrowStages(stages, (rule) => reachable.has(rule))));
        const chains = { egress: narrow(egress), ingress: narrow(ingress) };
        for (const traffic of this.#trafficClasses(source, destination, family, rules)) {
          const candidate = { source, destination, family, traffic };
          const matches = steps === undefined ? [true] : this.#matches(steps, candidate, references);
          if (matches.length === 0 || !mayHold([or(...matches)], this.#spend)) continue;
          if (this.#compare(candidate, chains, matches, direction, visit)) return true;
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

  /** Returns conditions on the labels of the ends, of which one holds whenever a candidate matches one of the steps. */
  #matches(steps: readonly Step[], candidate: Candidate, references: EndReferences): Condition[] {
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
    return conditions.filter((condition) => condition !== false);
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

  /** @param matches One of these holds for all labels for which the states differ. */
  #compare(
    candidate: Candidate,
    chains: Chains,
    matches: readonly Condition[],
    direction: Direction,
    visit: (found: Difference) => boolean,
  ): boolean {
    const flows = this.#cluster.states.map((open, index) => flowIn(open, index, candidate, chains, this.#spend));
    const cases = new Cases((conditions, wanted) => this.#solutions(conditions, wanted), this.#spend, matches);
    const mayDiffer = or(...matches);
    const assignments = (): IteratorObject<VariableValues> => this.#solutions(cases.conditions, mayDiffer);
    let isStopped = false;
    const differs = (): boolean => {
      if (this.flows >= this.#maxFlows) throw new LimitReached();
      this.flows++;
      const assignment = cases.conditions.length === 0 ? NOTHING_ASSIGNED : assignments().find(() => true);
      if (assignment === undefined) return false;
      const decisions = flows.map((flow) => flow?.decide(assignment));
      if ((decisions[0]?.verdict === "allow") === (decisions[1]?.verdict === "allow")) return false;
      const verdicts = decisions.map((decision, index) => decision && flows[index]?.explain(assignment, decision));
      isStopped = visit({ ...candidate, verdicts, assignments });
      return true;
    };
    if (!candidate.source.end.possible && !candidate.destination.end.possible) return differs() && isStopped;
    const branches = (side: Direction): Branches[] => flows.flatMap((flow) => flow?.branches(side) ?? []);
    const peers = branches(direction === "egress" ? "ingress" : "egress");
    return cases.split(branches(direction), () => cases.split(peers, differs) && isStopped);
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

/** Restricts traffic classes to the port of a Service. Only their source ports remain to tell them apart. */
function atPortOf({ traffic }: End, classes: readonly Traffic[]): readonly Traffic[] {
  if (traffic === undefined) return classes;
  const own = classes.filter(({ protocol }) => protocol === traffic.protocol);
  return [...new Map(own.map((it) => [JSON.stringify(it.sourcePorts), { ...it, ...traffic }])).values()];
}
