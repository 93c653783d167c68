import type { DataplaneState, StateWorkload } from "@bulrush/calc";
import { must } from "@bulrush/base";
import { type Family, parseAddress } from "@bulrush/ip";
import type { ConntrackFlow } from "@bulrush/netlink";
import type { PolicyID } from "@bulrush/proto";
import {
  type NodeInterface,
  type NodeDecision,
  NodeEvaluator,
  type NodeFacts,
  type NodePacket,
} from "@bulrush/verdict/node";
import type { Interface } from "../../kernel/interfaces.ts";
import { type InterfaceAssignment, matchHostEndpoints } from "../policy/managers/host-endpoint-match.ts";
import { FlowPaths, type Location, type PathInputs } from "./flow-paths.ts";
import { PodRanges } from "./pod-ranges.ts";
import { isTranslated } from "./translation.ts";

/** IPS_EXPECTED (enum ip_conntrack_status): the flow is RELATED to another connection. */
const EXPECTED = 1;
/** Maximum number of verdicts that one evaluator caches. */
const MAX_CACHED_VERDICTS = 20_000;

/** The policy and kernel state against which flows are evaluated. They must not change during a pass. */
export interface FlowInputs extends PathInputs, Pick<NodeFacts, "ruleLists"> {
  /** Returns the policy of one IP family, in which the policies that fail closed deny everything. */
  readonly stateOf: (family: Family) => NodeFacts["state"] & Pick<DataplaneState, "ipamPools">;
  /** Lists the active policies. */
  readonly policyIds: () => Iterable<PolicyID>;
  /** Returns the workload with an address behind an interface. Each workload must always be the same object. */
  readonly workloadAt: (interfaceName: string, address: string) => Pick<NodeInterface, "workload" | "isPodBridge">;
  /** Returns whether the flow's source resolved its destination for any of the patterns, or `undefined` if unknown. */
  readonly isResolved: (flow: ConntrackFlow, patterns: readonly string[]) => boolean | undefined;
}

/** A verdict that differs between the possibilities that the kernel leaves open. */
interface Uncertain {
  readonly verdict: "uncertain";
  /** The conditions on which the verdict depends. */
  readonly uncertainty: string;
}

/** The verdict of a tracked flow, with the decisions on one of its possible paths. */
type FlowVerdict = Uncertain | { readonly verdict: "allow" | "deny"; readonly decisions: readonly NodeDecision[] };

/** The properties of a flow on which its verdict depends. */
type KeyFields = readonly (string | number)[];

/** The local pods at the ends of a flow, if the caller knows them. Their interfaces need not exist any more. */
interface KnownPods {
  readonly from?: StateWorkload | undefined;
  readonly to?: StateWorkload | undefined;
}

const NO_INTERFACE: Uncertain = { verdict: "uncertain", uncertainty: "no interface leads to one of its ends" };
const UNFILTERED: FlowVerdict = { verdict: "allow", decisions: [] };

/**
 * Evaluates conntrack entries against policy, for one pass over the table.
 *
 *     conntrack entry ──> first packet ──route lookups──> possible interfaces ──NodeEvaluator──> one verdict for each
 *
 * Policy sees the source before SNAT and the destination after DNAT, which IPVS also records in the reply tuple.
 * Methods throw a NetlinkError if the kernel cannot be read.
 */
export class FlowEvaluator {
  readonly loopback: NodeInterface;
  readonly #inputs: FlowInputs;
  readonly #paths: FlowPaths;
  readonly #nodes: { [F in Family]?: NodeEvaluator } = {};
  readonly #hostEndpoints: InterfaceAssignment;
  /** Verdicts by the hash of their key. A string key for each entry of a large table would cost more than decoding it. */
  readonly #verdicts = new Map<number, { readonly fields: KeyFields; readonly result: FlowVerdict }>();
  #podRanges: PodRanges | undefined;

  constructor(inputs: FlowInputs) {
    this.#inputs = inputs;
    this.#paths = new FlowPaths(inputs, ({ name }, address) => inputs.workloadAt(name, address).workload !== undefined);
    this.#hostEndpoints = matchHostEndpoints(inputs.stateOf(4).hostEndpoints, inputs.interfaces.all());
    this.loopback = { hostEndpoint: this.#hostEndpoints.byInterface.get("lo") };
  }

  get localAddresses(): Pick<ReadonlySet<string>, "has"> {
    return this.#paths.localAddresses;
  }

  /** See {@link NodeEvaluator.sourcePortClass}. */
  sourcePortClass(port: number): number {
    return this.#node(4).sourcePortClass(port);
  }

  /** Returns a key that only flows with the same verdict share. It omits the source port unless a rule matches on it. */
  keyOf(flow: ConntrackFlow): string {
    return this.#keyFields(flow).join(" ");
  }

  #keyFields({ family, mark, original, protocol, reply }: ConntrackFlow): KeyFields {
    const { destination, destinationPort = -1, icmp, source, sourcePort = 0 } = original;
    const detail = icmp === undefined ? this.#node(family).sourcePortClass(sourcePort) : icmp.type * 256 + icmp.code;
    const port = reply.sourcePort ?? -1;
    return [protocol, mark, detail, source, destinationPort, destination, reply.source, port];
  }

  /** Returns false for a flow whose first packet no rule sees: a RELATED flow, or one in another zone or IP family. */
  isFiltered({ family, status, zone }: ConntrackFlow): boolean {
    return zone === 0 && (status & EXPECTED) === 0 && (family === 4 || this.#inputs.config.ipv6Support);
  }

  /** Returns the local workload that has an address, or "host" for an address of this host. */
  ownerOf(address: string): StateWorkload | "host" | undefined {
    const location = this.#paths.locate(address);
    if (location === "host") return location;
    const workload = location.length === 1 ? this.#links(location, address)[0]?.workload : undefined;
    return workload === "unknown" ? undefined : workload;
  }

  /** Returns the verdict of a flow's first packet. */
  evaluate(flow: ConntrackFlow): FlowVerdict {
    if (!this.isFiltered(flow)) return UNFILTERED;
    const fields = this.#keyFields(flow);
    const hash = hashOf(fields);
    const cached = this.#verdicts.get(hash);
    if (cached?.fields.every((field, i) => field === fields[i])) return cached.result;
    const result = this.#evaluate(flow, {}, (packet) => this.#node(flow.family).evaluate(packet));
    if (this.#verdicts.size < MAX_CACHED_VERDICTS) this.#verdicts.set(hash, { fields, result });
    return result;
  }

  /** Like {@link NodeEvaluator.decideEnd}, without caching. Returns `undefined` if the verdict is uncertain. */
  decideEnd(
    flow: ConntrackFlow,
    end: "ingress" | "egress",
    pods: KnownPods,
    staged?: ReadonlySet<string>,
  ): NodeDecision | undefined {
    if (!this.isFiltered(flow)) return undefined;
    const result = this.#evaluate(flow, pods, (packet) => [this.#node(flow.family).decideEnd(packet, end, staged)]);
    return result.verdict === "uncertain" ? undefined : result.decisions[0];
  }

  #evaluate(flow: ConntrackFlow, pods: KnownPods, decide: (packet: NodePacket) => NodeDecision[]): FlowVerdict {
    let result: FlowVerdict | undefined;
    for (const path of this.#firstPackets(flow, pods)) {
      let hasGuessed = false;
      const evaluate = (guess: boolean): FlowVerdict => {
        const isResolved = (patterns: readonly string[]): boolean => {
          const answer = this.#inputs.isResolved(flow, patterns);
          hasGuessed ||= answer === undefined;
          return answer ?? guess;
        };
        const decisions = decide({ ...path, isResolved });
        return { verdict: decisions.at(-1)?.verdict ?? "allow", decisions };
      };
      const found = evaluate(true);
      if (hasGuessed && evaluate(false).verdict !== found.verdict)
        return { verdict: "uncertain", uncertainty: "it is not known which domain name the source resolved" };
      result ??= found;
      if (found.verdict !== result.verdict)
        return { verdict: "uncertain", uncertainty: "the interfaces that it can use have different policies" };
    }
    return result ?? NO_INTERFACE;
  }

  /** Turns a conntrack entry into its first packet, once for each path that policy can tell apart. */
  #firstPackets(flow: ConntrackFlow, pods: KnownPods): Omit<NodePacket, "isResolved">[] {
    const { family, original, protocol, reply } = flow;
    const paths = this.#paths;
    const { byInterface } = this.#hostEndpoints;
    // Interfaces to other hosts differ only if one has a host endpoint of its own, so other nodes need fewer lookups.
    const isAmbiguous = (location: Location, address: string): location is readonly Interface[] =>
      byInterface.size > 0 && this.#links(location, address).every((link) => link && link.workload === undefined);
    let from = pods.from ? [this.#inputs.podInterface(original.source) ?? []].flat() : paths.locate(original.source);
    if (!pods.from && isAmbiguous(from, original.source))
      from = paths.arrivals(flow, from, this.#mayBePod(original.source));
    let to = pods.to ? [] : paths.locate(reply.source);
    // The host sends to a group through the interface that has the source address.
    if (!pods.to && paths.isGroup(reply.source))
      to = from === "host" ? (paths.localAddresses.get(original.source) ?? to) : "host";
    else if (!pods.to && isAmbiguous(to, reply.source)) to = paths.departures(flow, from, this.#mayBePod(reply.source));

    const addressOf = (text: string) => must(parseAddress(text), "the address of a conntrack entry");
    const { icmp, sourcePort } = original;
    const header = { ipVersion: family, protocol, source: addressOf(original.source), sourcePort, icmp };
    const packet = { ...header, destination: addressOf(reply.source), port: reply.sourcePort };
    const beforeDnat = isTranslated(flow)
      ? { ...header, destination: addressOf(original.destination), port: original.destinationPort }
      : undefined;
    const originalLinks =
      from === "host" && beforeDnat !== undefined
        ? this.#links(paths.locate(original.destination), original.destination)
        : [undefined];
    const ends = this.#links(to, reply.source, pods.to);
    return this.#links(from, original.source, pods.from).flatMap((start) =>
      ends.flatMap((end) =>
        originalLinks.map((link) => ({
          packet,
          original: beforeDnat,
          from: start,
          to: end,
          originalTo: beforeDnat === undefined ? end : link,
        })),
      ),
    );
  }

  /** Describes the interfaces of a location to policy, omitting those that it treats alike. */
  #links(location: Location, address: string, pod?: StateWorkload): (NodeInterface | undefined)[] {
    if (location === "host") return [undefined];
    const { byInterface, wildcard } = this.#hostEndpoints;
    if (pod !== undefined) return [{ hostEndpoint: wildcard, ...this.#links(location, address)[0], workload: pod }];
    const links: NodeInterface[] = [];
    for (const { name } of location) {
      const link = { ...this.#inputs.workloadAt(name, address), hostEndpoint: byInterface.get(name) ?? wildcard };
      if (!links.some(({ hostEndpoint, workload }) => hostEndpoint === link.hostEndpoint && workload === link.workload))
        links.push(link);
    }
    return links;
  }

  #mayBePod(address: string): boolean {
    if (this.#podRanges === undefined) {
      const { hostMetadata, ipamPools } = this.#inputs.stateOf(4);
      this.#podRanges = new PodRanges();
      for (const message of [...hostMetadata.values(), ...ipamPools.values()]) this.#podRanges.onUpdate(message);
    }
    return !this.#podRanges.excludes(address);
  }

  #node(family: Family): NodeEvaluator {
    const { config: settings, ruleLists, stateOf, tunnelDevices } = this.#inputs;
    const { localAddresses } = this.#paths;
    return (this.#nodes[family] ??= new NodeEvaluator({
      state: stateOf(family),
      settings,
      ruleLists,
      tunnelDevices,
      localAddresses,
      loopback: this.loopback,
      mayBePod: (address) => this.#mayBePod(address),
    }));
  }
}

/** Returns a non-cryptographic 32-bit hash. */
function hashOf(fields: KeyFields): number {
  let hash = 0;
  for (const field of fields)
    if (typeof field === "number") hash = Math.imul(hash ^ field, 0x9e3779b1);
    else for (let i = 0; i < field.length; i++) hash = (hash * 31 + field.charCodeAt(i)) | 0;
  return hash;
}
