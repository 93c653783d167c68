import { getOrInsert, must } from "@bulrush/base";
import { type Address, type Family, parseAddress, parseCidr } from "@bulrush/ip";
import type { Direction } from "@bulrush/model";
import type { DataplaneRule } from "@bulrush/proto";
import {
  builtInMatches,
  type Flow,
  type FlowVerdict,
  inNets,
  isNodeAddress,
  parseFlowProtocol,
  poolOf,
  resolveFlow,
} from "@bulrush/verdict";
import type { ExternalClass } from "../classes/external-addresses.ts";
import { chainRules } from "../classes/policy-chain.ts";
import { TrafficClassifier } from "../classes/traffic-classes.ts";
import { samplePacket, type Traffic } from "../classes/traffic-set.ts";
import { type Branches, branchesOf, Cases } from "./cases.ts";
import type { AnalyzedCluster } from "./cluster.ts";
import { type VariableValues, type Condition, holds, solutions } from "./conditions.ts";
import { Distinctions, type Role } from "./distinctions.ts";
import type { Chain, End, Version } from "./ends.ts";

/** The number of steps in the search for labels that count as one flow. */
const STEPS_PER_FLOW = 100;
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

/**
 * Finds the flows between two ends whose verdict differs between the states. Every verdict comes from
 * `Explainer.explain`; this class only chooses flows so that each class of packets and labels has one.
 * In a cluster with one state, the differences are the flows that it allows.
 */
export class Search {
  /** The number of flows that were evaluated in both states. */
  flows = 0;
  /** The most traffic classes of one pair of ends. */
  trafficClasses = 0;
  readonly classifier: TrafficClassifier;
  readonly #cluster: AnalyzedCluster;
  readonly #maxFlows: number;
  readonly #rules = { ingress: new WeakMap<End, DataplaneRule[]>(), egress: new WeakMap<End, DataplaneRule[]>() };
  #steps = 0;

  constructor(cluster: AnalyzedCluster, maxFlows: number) {
    this.#cluster = cluster;
    this.#maxFlows = maxFlows;
    this.classifier = new TrafficClassifier(cluster.states.map(({ state }) => state));
  }

  /** Returns the rules, in any state, that apply to an end's traffic in one direction. */
  rulesOf(end: End, direction: Direction): readonly DataplaneRule[] {
    return getOrInsert(this.#rules[direction], end, () =>
      this.#cluster.states.flatMap(({ state, explainer }, index) => {
        const version = end.versions[index];
        if (version === undefined) return [];
        const settings = explainer.settingsOf(version.node ?? "");
        const isFiltered =
          settings.NetworkingMode === "BGP" ||
          version.isHost === true ||
          version.hosts.length > 0 ||
          version.addresses.some((address) => isNodeAddress(state, address));
        return [
          ...chainsOf(version, direction).flatMap(([chain, side]) => chainRules(state, chain, side)),
          ...builtInMatches(state, isFiltered ? [settings] : []),
        ];
      }),
    );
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
    const rules = [...this.rulesOf(from, "egress"), ...this.rulesOf(to, "ingress")];
    const ports = [from, to].flatMap(({ possible }) => (possible ? this.#cluster.portsOf(possible, rules) : []));
    const isFromHost = from.versions.some((version) => version?.isHost);
    const sources = this.#placements(from, "src", rules, family, false);
    for (const destination of this.#placements(to, "dst", rules, family, isFromHost)) {
      const addresses = to.versions.flatMap((version) => addressOf(destination, version, family) ?? []);
      const toDestination = this.#rulesAt(destination, "dst", rules, family);
      for (const source of sources) {
        const reachable = this.#rulesAt(source, "src", toDestination, family);
        const classes = atPortOf(to, this.classifier.classify([...reachable, ...ports], addresses));
        this.trafficClasses = Math.max(this.trafficClasses, classes.length);
        for (const traffic of classes)
          if (this.#compare({ source, destination, family, traffic }, direction, visit)) return true;
      }
    }
    return false;
  }

  /**
   * Leaves out the rules whose networks lack an end's address. Their ports would multiply the flows of every network by
   * the ports of all others.
   */
  #rulesAt(placed: PlacedEnd, role: Role, rules: readonly DataplaneRule[], family: Family): readonly DataplaneRule[] {
    const addresses: Address[] = [];
    for (const [index, { state }] of this.#cluster.states.entries()) {
      const version = placed.end.versions[index];
      if (version === undefined) continue;
      const address = addressOf(placed, version, family);
      // A host has several addresses, and a masqueraded pod has another on the next node.
      if (address === undefined || version.isHost || isNodeAddress(state, address)) return rules;
      if (role === "src" && poolOf(state, address)?.masquerade) return rules;
      addresses.push(address);
    }
    return rules.filter((rule) => {
      const nets = role === "src" ? rule.src_net : rule.dst_net;
      return !nets?.length || addresses.some((address) => inNets(nets, address));
    });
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

  #compare(
    candidate: Omit<Difference, "verdicts" | "assignments">,
    direction: Direction,
    visit: (found: Difference) => boolean,
  ): boolean {
    const flows = this.#cluster.states.map((_, index) => this.#flowIn(index, candidate));
    const cases = new Cases((conditions) => this.#solutions(conditions).next().done !== true);
    const assignments = (): IteratorObject<VariableValues> => this.#solutions(cases.conditions);
    let isStopped = false;
    const differs = (): boolean => {
      if (this.flows >= this.#maxFlows) throw new LimitReached();
      this.flows++;
      const first = cases.conditions.length === 0 ? NOTHING_ASSIGNED : assignments().find(() => true);
      const assignment = must(first, "labels");
      const verdicts = flows.map((flow) => flow?.explain(assignment));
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
    { source, destination, family, traffic }: Omit<Difference, "verdicts" | "assignments">,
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
      const chains = chainsOf(side === "egress" ? from : to, side);
      if (chains.length === 0) return [];
      let { packet } = resolveFlow(open.state, flowFor(NOTHING_ASSIGNED));
      if (from.isHost && !source.end.possible)
        packet = { ...packet, source: parseAddress(explain(NOTHING_ASSIGNED).sourceNode?.address ?? "") };
      return chains.map(([chain, direction]) => branchesOf(open, chain, direction, packet, membership));
    };
    return { explain, branches };
  }

  #solutions(conditions: readonly Condition[]): Generator<VariableValues> {
    // The search is exponential for some selectors, and one of them could use up the whole limit for hours.
    let attempts = Math.max(this.#maxFlows / STEPS_PER_FLOW, MIN_ATTEMPTS);
    return solutions(conditions, (steps) => {
      if (attempts < 0) throw new LimitReached();
      attempts--;
      this.#steps += steps;
      if (this.#steps > this.#maxFlows * STEPS_PER_FLOW) throw new LimitReached();
    });
  }
}

/** Restricts traffic classes to the port of a Service. Only their source ports remain to tell them apart. */
function atPortOf({ traffic }: End, classes: readonly Traffic[]): readonly Traffic[] {
  if (traffic === undefined) return classes;
  const own = classes.filter(({ protocol }) => protocol === traffic.protocol);
  return [...new Map(own.map((it) => [JSON.stringify(it.sourcePorts), { ...it, ...traffic }])).values()];
}

/** Returns an end's chains with the direction in which each applies. A host that forwards traffic applies both. */
function chainsOf({ own, hosts, isHost }: Version, direction: Direction): (readonly [Chain, Direction])[] {
  const directions = isHost ? [direction] : (["ingress", "egress"] as const);
  return [
    ...(own ? [[own, direction] as const] : []),
    ...hosts.flatMap((chain) => directions.map((each) => [chain, each] as const)),
  ];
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
