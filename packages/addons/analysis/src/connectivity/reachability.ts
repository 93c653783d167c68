import { getOrInsert } from "@bulrush/base";
import { type Address, type Family, formatAddress } from "@bulrush/ip";
import type { Direction } from "@bulrush/model";
import type { DataplaneRule } from "@bulrush/proto";
import type { AddressMemberships, AddressMembership } from "../classes/address-memberships.ts";
import { chainRules } from "../classes/policy-chain.ts";
import type { TrafficClassifier } from "../classes/traffic-classes.ts";
import {
  ALL_TRAFFIC,
  intersectionOf,
  samplePacket,
  type Traffic,
  type TrafficSet,
  unionOf,
} from "../classes/traffic-set.ts";
import {
  builtInDrop,
  builtInMatches,
  dropSettingsKey,
  evaluateHosts,
  evaluateWorkload,
  type Explainer,
  type MatchContext,
  parseFlowProtocol,
  type ResolvedEnd,
  sourceToRemotePod,
} from "@bulrush/verdict";
import { Distinctions } from "../peers/distinctions.ts";
import { mayMatchEnd } from "../peers/possible-matches.ts";
import type { ConnectivityMember } from "./members.ts";

/** A class of endpoints or external addresses, or a domain name, in one IP version. */
export interface ReachableParty {
  readonly address: Address | undefined;
  readonly memberships: readonly AddressMembership[];
  /** The endpoint that represents the class. */
  readonly endpoint?: ConnectivityMember;
  /** A member on a different node from `endpoint`, if the class has one. */
  readonly remote?: ConnectivityMember | undefined;
  readonly domain?: string;
}

/** The egress or ingress policy of a class of workloads, or the built-in rules of a node. */
interface Side {
  readonly rules: readonly DataplaneRule[];
  readonly distinctions: Distinctions;
  /** The allowed traffic, by what `distinctions` can tell about the peer. */
  readonly allowed: Map<string, TrafficSet>;
}

/** The state shared by the IPv4 and IPv6 computations. */
interface Context {
  readonly explainer: Explainer;
  readonly memberships: AddressMemberships;
  readonly classifier: TrafficClassifier;
  readonly nodeAddresses: ReadonlySet<string>;
  /** Counts steps, and throws at a limit. */
  readonly spend: (steps: number) => void;
}

/** A peer that no CIDR or IP set contains. */
const UNMATCHED_PEER: ReachableParty = { address: undefined, memberships: [] };
const EXTERNAL_END: ResolvedEnd = { workload: undefined, host: undefined, address: undefined };

/**
 * Computes the traffic that is allowed between parties of one IP version. A workload's policy is evaluated once for
 * each kind of peer that it distinguishes, not once for each pair.
 *
 * Invariant: equal sets that this class returns are the same object.
 */
export class Reachability {
  readonly #context: Context;
  readonly #family: Family;
  readonly #sides = { egress: new Map<ReachableParty, Side>(), ingress: new Map<ReachableParty, Side>() };
  readonly #sets = new Map<string, TrafficSet>([[JSON.stringify(ALL_TRAFFIC), ALL_TRAFFIC]]);
  readonly #intersections = new Map<TrafficSet, Map<TrafficSet, TrafficSet>>();
  /** The built-in rules, by direction and `dropSettingsKey`. */
  readonly #builtInSides = new Map<string, Side>();

  constructor(context: Context, family: Family) {
    this.#context = context;
    this.#family = family;
  }

  /** Returns the traffic that a member of `source` may send to a different member of `destination`. */
  between(sender: ReachableParty, destination: ReachableParty): TrafficSet {
    const source = this.#withSourceAddress(sender, destination);
    const egressByPolicy = this.#allowed(source, "egress", destination);
    const egress = this.#withoutBuiltInDrops(egressByPolicy, source, destination);
    if (egress.length === 0) return egress;
    const allowed = this.#intersect(egress, this.#allowed(destination, "ingress", source));
    const crossesHostEndpoint = Boolean(source.endpoint?.hosts.length || destination.endpoint?.hosts.length);
    if (allowed.length === 0 || !crossesHostEndpoint) return allowed;
    return this.#intersect(allowed, this.#allowedByHosts(source, destination));
  }

  /** Gives a party in the host network the address from which its node reaches the pods of `destination`. */
  #withSourceAddress(source: ReachableParty, destination: ReachableParty): ReachableParty {
    const { explainer, memberships } = this.#context;
    const name = source.endpoint?.node;
    if (name === undefined) return source;
    const { resolved, addresses = [] } = representative(destination, source) ?? {};
    const node = explainer.nodeOf(name);
    const peer = resolved?.workload?.id.hostname;
    const pod = addresses.find(({ family }) => family === this.#family);
    if (node === undefined || peer === undefined || pod === undefined) return source;
    const { address } = sourceToRemotePod(explainer.state, node, explainer.nodeOf(peer), pod);
    return address === undefined ? source : { ...source, address, memberships: memberships.of(address) };
  }

  /** Returns whether `party` allows any traffic with peers that none of its `references` contains. */
  isOpen(party: ReachableParty, direction: Direction): boolean {
    return this.#allowed(party, direction, UNMATCHED_PEER).length > 0;
  }

  /** Returns the policy of a workload in one direction. Any other party has no rules. */
  side(party: ReachableParty, direction: Direction): Side {
    return getOrInsert(this.#sides[direction], party, () => {
      const chain = party.endpoint?.resolved.workload && party.endpoint.chain;
      return sideOf(chain ? chainRules(this.#context.explainer.state, chain, direction) : [], direction);
    });
  }

  #allowed(party: ReachableParty, direction: Direction, peer: ReachableParty): TrafficSet {
    const workload = party.endpoint?.resolved.workload;
    if (workload === undefined) return ALL_TRAFFIC;
    const side = this.side(party, direction);
    return getOrInsert(side.allowed, peerKey(side, peer), () => {
      const [source, destination] = direction === "egress" ? [party, peer] : [peer, party];
      const isAllowed = (context: MatchContext) => evaluateWorkload(context, workload, direction).verdict === "allow";
      // The ports of the rules for other peers make no difference. A domain name has no address to tell by.
      const references =
        peer.domain === undefined ? new Set(peer.memberships.map(({ reference }) => reference)) : undefined;
      const rules = side.rules.filter((rule) => mayMatchEnd(rule, direction === "egress" ? "dst" : "src", references));
      return this.#select(rules, source, destination, isAllowed);
    });
  }

  /** Removes what a node drops as a pod's traffic leaves the pod network, or as external traffic reaches the node. */
  #withoutBuiltInDrops(traffic: TrafficSet, source: ReachableParty, destination: ReachableParty): TrafficSet {
    if (traffic.length === 0 || destination.endpoint?.resolved.workload !== undefined) return traffic;
    const isOutbound = source.endpoint !== undefined;
    const node = isOutbound ? source.endpoint.resolved.workload?.id.hostname : destination.endpoint?.node;
    if (node === undefined) return traffic;
    const from = isOutbound ? "workload" : "network";
    const to = isOutbound ? "network" : "host";
    const peer = isOutbound ? destination : source;
    const { explainer, nodeAddresses } = this.#context;
    const state = explainer.state;
    const settings = explainer.settingsOf(node);
    const sideKey = `${from} ${dropSettingsKey(settings)}`;
    const side = getOrInsert(this.#builtInSides, sideKey, () => sideOf(builtInMatches(state, [settings]), "egress"));
    const key = peer.address ? `${nodeAddresses.has(formatAddress(peer.address))}${peerKey(side, peer)}` : "";
    const allowed = getOrInsert(side.allowed, key, () =>
      this.#select(side.rules, source, destination, ({ packet }) => {
        const hop = { node, settings, from, to, arriving: packet, packet, translates: false } as const;
        return builtInDrop(state, hop, () => false) === undefined;
      }),
    );
    return allowed === ALL_TRAFFIC ? traffic : this.#intersect(traffic, allowed);
  }

  #allowedByHosts(from: ReachableParty, to: ReachableParty): TrafficSet {
    const { explainer, spend } = this.#context;
    const { state } = explainer;
    const rules = [from, to]
      .flatMap(({ endpoint }) => endpoint?.hosts ?? [])
      .flatMap((chain) => [...chainRules(state, chain, "egress"), ...chainRules(state, chain, "ingress")]);
    const source = representative(from, to)?.resolved ?? EXTERNAL_END;
    const destination = representative(to, from)?.resolved ?? EXTERNAL_END;
    const nodes = [source, destination].flatMap(({ workload, host }) => workload?.id.hostname ?? host?.name ?? []);
    const settings = nodes.map((node) => explainer.settingsOf(node));
    return this.#select([...rules, ...builtInMatches(state, settings)], from, to, (context) => {
      // Finding a node's host endpoints scans those of all nodes, so every 16 of them count as one evaluation.
      spend(state.hostEndpoints.size >> 4);
      const { verdicts } = evaluateHosts(context, { packet: context.packet, source, destination }, explainer);
      return verdicts.every(({ verdict }) => verdict !== "deny");
    });
  }

  /** Returns the union of the traffic classes of `rules` whose sample packet is allowed. */
  #select(
    rules: readonly DataplaneRule[],
    source: ReachableParty,
    { address: destination, domain }: ReachableParty,
    isAllowed: (context: MatchContext) => boolean,
  ): TrafficSet {
    const { explainer, classifier, spend } = this.#context;
    const ipVersion = this.#family;
    const contextOf = (traffic: Traffic): MatchContext => {
      const { protocol, port, sourcePort, icmp } = samplePacket(traffic);
      const headers = { protocol: parseFlowProtocol(protocol, ipVersion), port, sourcePort, icmp };
      const packet = {
        ipVersion,
        source: source.address,
        destination,
        ...headers,
        ...(domain !== undefined && { domain }),
      };
      return { state: explainer.state, packet };
    };
    const classes = classifier.classify(rules);
    spend(classes.length);
    const allowed = classes.filter((traffic) => isAllowed(contextOf(traffic)));
    return this.#intern(unionOf(allowed));
  }

  #intersect(a: TrafficSet, b: TrafficSet): TrafficSet {
    const results = getOrInsert(this.#intersections, a, () => new Map());
    return getOrInsert(results, b, () => this.#intern(intersectionOf(a, b)));
  }

  #intern(set: TrafficSet): TrafficSet {
    return getOrInsert(this.#sets, JSON.stringify(set), () => set);
  }
}

function sideOf(rules: readonly DataplaneRule[], direction: Direction): Side {
  return { rules, distinctions: new Distinctions(rules, direction === "egress" ? "dst" : "src"), allowed: new Map() };
}

/** Returns a key that is equal for peers that the rules of `side` treat alike. */
function peerKey({ distinctions }: Side, { domain, memberships }: ReachableParty): string {
  return domain ?? distinctions.of(memberships).join();
}

/** Prefers a pod that is not on the host endpoint's node, because traffic within a node bypasses the host endpoint. */
function representative({ endpoint, remote }: ReachableParty, other: ReachableParty): ConnectivityMember | undefined {
  const node = other.endpoint?.node;
  const isOnSameNode = node !== undefined && endpoint?.resolved.workload?.id.hostname === node;
  return isOnSameNode ? (remote ?? endpoint) : endpoint;
}
