import { CidrTrie, type Family, parseAddress, parseCidr } from "@bulrush/ip";
import type { Flow } from "@bulrush/netlink";
import type { TableState } from "@bulrush/nftables";
import type { Interfaces } from "../../kernel/interfaces.ts";
import type { RouteAccess } from "../../kernel/kernel.ts";
import { EARLY_INPUT } from "../policy/render/ipvs-chains.ts";
import { HOOK_CHAIN, layered } from "../policy/render/layer.ts";
import { isIpvsFlow } from "./ipvs-flow.ts";
import { type FirstPacket, type Outcome, PacketEvaluator, type Trace } from "./packet-evaluator.ts";

/** IPS_EXPECTED (enum ip_conntrack_status): the flow is RELATED to another connection. */
const EXPECTED = 1;
/** Conntrack status bits IPS_SRC_NAT and IPS_DST_NAT. */
const TRANSLATED = 0x30;
/** Conntrack status bit IPS_ASSURED. A connection has it once its handshake is complete. */
const ASSURED = 4;
/** IANA protocol numbers. */
const TCP = 6;
const SCTP = 132;
/** Maximum number of outcomes that one flow evaluator caches per IP family. */
const MAX_CACHED_OUTCOMES = 20_000;

/** Result of rechecking a flow. `delete` removes its conntrack entry; `block` also blocks its packets temporarily. */
type FlowAction = "keep" | "delete" | "block";

/** Inputs for rechecking tracked flows against policy. They must not change during the recheck. */
export interface RecheckInputs {
  readonly routes: Pick<RouteAccess, "routes">;
  readonly interfaces: Interfaces;
  /** Returns true for an external interface or tunnel. A remote host's packets may arrive on any of these uplinks. */
  readonly isUplink: (interfaceName: string) => boolean;
  readonly isWorkload: (interfaceName: string) => boolean;
  /** Returns true if the flow's destination counts as a member of a set that is learned from DNS. */
  readonly isResolved: (flow: Flow, set: string) => boolean;
  /** The programmed nftables table of each IP family. */
  readonly tables: ReadonlyMap<Family, TableState>;
}

/**
 * Returns a function that evaluates a flow against policy, valid until the inputs change. The rules accept all
 * established flows, so a denied flow continues until it is terminated.
 *
 *     tracked flow ──> reconstructed first packet ──current rules──> dropped: terminate the flow
 *                                                                 └> accepted or unknown: keep the flow
 *
 * Allowed flows are always kept, because deleting their entries would lose their NAT state. RELATED flows and flows in
 * other conntrack zones are kept too. Throws if routes cannot be listed.
 */
export function createFlowEvaluator(inputs: RecheckInputs): (flow: Flow) => FlowAction {
  const { interfaces, isResolved, isUplink, isWorkload, routes, tables } = inputs;
  const uplinks = [...interfaces.all()].flatMap(({ name, up }) => (up && isUplink(name) ? [name] : []));
  const checks = new Map<Family, (flow: Flow) => boolean>();
  for (const [family, table] of tables) {
    const routeLookup = new RouteLookup(routes, family, interfaces);
    checks.set(
      family,
      cachedDenialCheck({ routeLookup, evaluator: new PacketEvaluator(table), uplinks, isWorkload }, isResolved),
    );
  }
  return (flow) => {
    const isDenied = checks.get(flow.family);
    return isDenied === undefined ? "keep" : decideAction(flow, isDenied);
  };
}

/** The routes, rules and interfaces used to evaluate flows of one IP family. */
export interface EvaluationContext {
  readonly routeLookup: Pick<RouteLookup, "interfaceFor">;
  readonly evaluator: PacketEvaluator;
  readonly uplinks: readonly string[];
  readonly isWorkload: RecheckInputs["isWorkload"];
}

/**
 * Decides whether to keep, delete or block a flow. A denied flow is blocked unless conntrack may have recorded an
 * allowed connection in reverse, which happens when the first packet that it sees is a reply. That is assumed for a
 * flow without NAT or a tracked handshake whose source port does not exceed its destination port. Such a flow is kept
 * if it is TCP. Otherwise its entry is deleted, and the next packet in the allowed direction recreates it.
 */
function decideAction(flow: Flow, isDenied: (flow: Flow) => boolean): FlowAction {
  if (!isDenied(flow)) return "keep";
  const { original, protocol, reply, status, tcp } = flow;
  // Closed connections often outnumber open ones, and must not fill the blocklist.
  if (tcp?.isClosed === true) return "delete";
  if (tcp?.sawHandshake === true) return "block";
  const { destinationPort = 0, sourcePort = 0 } = original;
  if ((status & TRANSLATED) !== 0 || isIpvsFlow(flow) || sourcePort > destinationPort) return "block";
  if (isDenied({ ...flow, original: reply, reply: original })) return "block";
  return protocol === TCP ? "keep" : "delete";
}

/**
 * Returns a function that tests whether policy denies a flow. Flows that differ only in their source port share one
 * evaluation, unless the outcome depends on that port.
 */
function cachedDenialCheck(
  context: EvaluationContext,
  isResolved: RecheckInputs["isResolved"],
): (flow: Flow) => boolean {
  const cache = new Map<string, Outcome>();
  return (flow) => {
    if (isExempt(flow)) return false;
    const { mark, original, protocol, reply, status } = flow;
    const { destination, destinationPort, source } = original;
    const key = `${protocol} ${status} ${mark} ${source} ${destination} ${destinationPort} ${reply.source} ${reply.sourcePort}`;
    let outcome = cache.get(key);
    if (outcome === undefined) {
      const anySourcePort = { source, destination, ...(destinationPort !== undefined && { destinationPort }) };
      outcome = outcomeOf({ ...flow, original: anySourcePort }, context, isResolved);
      if (cache.size < MAX_CACHED_OUTCOMES) cache.set(key, outcome);
    }
    return (outcome === "unknown" ? outcomeOf(flow, context, isResolved) : outcome) === "drop";
  };
}

/**
 * Returns `drop` if policy denies the flow on every interface that it could use. With asymmetric routing, packets can
 * arrive on any uplink, and each uplink can have a different host endpoint.
 */
function outcomeOf(flow: Flow, context: EvaluationContext, isResolved: RecheckInputs["isResolved"]): Outcome {
  const { routeLookup, uplinks } = context;
  const { original, reply } = flow;
  // Policy sees the destination after DNAT and the source before SNAT. That includes the flows of IPVS, whose chain
  // gives the same verdicts as the forward chain.
  const from = routeLookup.interfaceFor(original.source);
  const to = routeLookup.interfaceFor(reply.source);
  if (from === undefined || to === undefined || (from === LOCAL && to === LOCAL)) return "accept";
  const [inInterfaces = [], outInterfaces = []] = [from, to].map((name) => (uplinks.includes(name) ? uplinks : [name]));
  for (const start of inInterfaces)
    for (const end of outInterfaces) {
      const { outcome } = traceBetween(flow, start, end, context, { isResolved: (set) => isResolved(flow, set) });
      if (outcome !== "drop") return outcome;
    }
  return "drop";
}

/** Returns true for an established TCP connection or SCTP association. */
export function isOpenConnection({ protocol, status, tcp }: Flow): boolean {
  return (protocol === TCP || protocol === SCTP) && (status & ASSURED) !== 0 && tcp?.isClosed !== true;
}

/** Returns true for a flow whose first packet policy does not see: a RELATED flow, or one in another conntrack zone. */
export function isExempt({ status, zone }: Flow): boolean {
  return zone !== 0 || (status & EXPECTED) !== 0;
}

/** Evaluates a flow's first packet on its way between two interfaces, either of which may be {@link LOCAL}. */
export function traceBetween(
  flow: Flow,
  from: string,
  to: string,
  { isWorkload, evaluator, routeLookup }: EvaluationContext,
  details: Pick<FirstPacket, "icmp" | "isLocal" | "isResolved"> = {},
): Trace {
  const { original, reply } = flow;
  const packet: FirstPacket = {
    ...details,
    family: flow.family,
    inInterface: from,
    outInterface: to,
    source: original.source,
    destination: reply.source,
    protocol: flow.protocol,
    sourcePort: original.sourcePort,
    destinationPort: reply.sourcePort,
    status: flow.status,
  };
  const preDnat: FirstPacket = {
    ...packet,
    outInterface: LOCAL,
    destination: original.destination,
    destinationPort: original.destinationPort,
  };
  const filter = (hook: "input" | "forward" | "output"): readonly [string] => [layered("filter", HOOK_CHAIN[hook])];
  if (from === LOCAL) {
    // Do-not-track policy sees the packet before DNAT, when the output interface may be different.
    const outInterface = original.destination === reply.source ? to : routeLookup.interfaceFor(original.destination);
    if (outInterface === undefined) return { outcome: "unknown" };
    const output = [layered("raw", HOOK_CHAIN.output), { ...preDnat, outInterface }] as const;
    const postrouting = [layered("mangle", HOOK_CHAIN.postrouting), { ...packet, inInterface: LOCAL }] as const;
    return evaluator.trace(packet, [output, filter("output"), postrouting]);
  }
  const prerouting = [layered("mangle", HOOK_CHAIN.prerouting), preDnat] as const;
  const rest =
    to === LOCAL ? [prerouting, [EARLY_INPUT, preDnat] as const, filter("input")] : [prerouting, filter("forward")];
  // Skip the raw chain for workloads: do-not-track policy applies only to host endpoints, and the evaluator cannot
  // model the chain's reverse path check.
  const chains = isWorkload(from) ? rest : [[layered("raw", HOOK_CHAIN.prerouting), preDnat] as const, ...rest];
  return evaluator.trace(packet, chains);
}

/** Placeholder interface name for packets from or to the host itself. */
export const LOCAL = "";
/** RT_TABLE_LOCAL (linux/rtnetlink.h): routes for the host's own addresses, consulted before the main table. */
const LOCAL_TABLE = 255;
/** Multicast (224.0.0.0/4) and limited broadcast addresses. Unlike IPv6 multicast, they have no local route. */
const IPV4_GROUP = /^(22[4-9]|23\d|255)\./;

/** Finds the output interface for an address from the local and main routing tables. Ignores routing rules. */
export class RouteLookup {
  readonly #local = new CidrTrie<boolean>();
  readonly #main = new CidrTrie<{ readonly metric: number; readonly name: string | undefined }>();

  constructor(access: RecheckInputs["routes"], family: Family, interfaces: Interfaces) {
    for (const { destination, type } of access.routes({ family, table: LOCAL_TABLE })) {
      const cidr = parseCidr(destination);
      if (cidr !== undefined) this.#local.set(cidr, type === "local");
    }
    for (const { destination, device, metric = 0, type } of access.routes({ family })) {
      const cidr = parseCidr(destination);
      if (cidr === undefined) continue;
      const existing = this.#main.get(cidr);
      if (existing !== undefined && existing.metric <= metric) continue;
      // Multipath and non-unicast routes do not identify a single interface.
      const isPlain = device !== undefined && (type === undefined || type === "unicast");
      this.#main.set(cidr, { metric, name: isPlain ? interfaces.byIndex(device)?.name : undefined });
    }
  }

  /** Returns true if the kernel delivers packets for an address to this host, including broadcasts and multicasts. */
  isDeliveredLocally(text: string): boolean {
    const address = parseAddress(text);
    return address !== undefined && (this.#local.lookup(address) !== undefined || IPV4_GROUP.test(text));
  }

  /** Returns the name of the interface that routes to an address, "" for a local address, or `undefined` if unknown. */
  interfaceFor(text: string): string | undefined {
    const address = parseAddress(text);
    if (address === undefined) return undefined;
    const isLocal = this.#local.lookup(address)?.[1];
    if (isLocal !== undefined) return isLocal ? LOCAL : undefined;
    return this.#main.lookup(address)?.[1].name;
  }
}
