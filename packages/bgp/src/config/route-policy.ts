/**
 * The built-in import and export rules, which docs/reference/bgp.md specifies.
 *
 * BIRD exchanges a session's routes again when its filter changes. Only the import filter of relays therefore depends
 * on the list of nodes; other filters recognize a route by the preference that it got on import.
 *
 * BIRD 2.0 takes quadratic time to parse many blocks that use a keyword which no enclosing block has used. A session's
 * filter is therefore one expression: a chain of functions that accept, reject or return true.
 */
import { type Cidr, type Family, formatAddress, formatCidr, maxPrefixLength } from "@bulrush/ip";
import { type Cluster, inFamily, isOnSubnet, type Node } from "./cluster.ts";
import type { Filters } from "./filters.ts";
import { networksOf } from "./resources.ts";
import type { Session } from "./sessions.ts";
import { addCommunity, block, isIn, localPreference, netIs, netWithin } from "./syntax.ts";

/** Of two routes to a prefix, the higher preference wins, whatever their BGP attributes. Other BGP routes have 100. */
export const PREFERENCES: readonly string[] = [
  "define HOST_ROUTE = 110;",
  "define SERVICE = 120;",
  "define PODS_VIA_RELAY = 130;",
  "define PODS_VIA_OWNER = 140;",
];

/** Renders the filters of one IP family. */
export class RoutePolicy {
  /** The kernel metric of BIRD's routes, and the priority that the node advertises. */
  readonly priority: number;
  readonly #cluster: Cluster;
  readonly #family: Family;
  readonly #filters: Filters;
  /** Nodes by address. A replaced machine can have the address of a Node that is not deleted yet. */
  readonly #holders = new Map<string, Node[]>();

  constructor(cluster: Cluster, family: Family, filters: Filters) {
    this.priority = cluster.settings[`ipv${family}NormalRoutePriority`] ?? 1024;
    this.#cluster = cluster;
    this.#family = family;
    this.#filters = filters;
    for (const node of cluster.nodes)
      for (const address of this.#only(node.addresses).map(formatAddress))
        this.#holders.set(address, [...(this.#holders.get(address) ?? []), node]);
  }

  /** Returns the functions that the filters of `sessions` call. */
  functions(sessions: readonly Session[]): string[] {
    const { resources, settings, sharedServices } = this.#cluster;
    const family = this.#family;
    const communities = (settings.prefixAdvertisements ?? []).flatMap((entry) =>
      this.#only(networksOf([entry.cidr])).map((cidr) =>
        block(`if ${netWithin([cidr])} then`, (entry.communities ?? []).map(addCommunity)),
      ),
    );
    return [
      block(`function is_shared_service${family}()`, [`return ${netIs(this.#only(sharedServices))};`]),
      block(`function guard_node${family}(bool is_its_pods; bool is_its_service)`, [
        "if bgp_next_hop != from then reject;",
        "if is_its_pods then preference = PODS_VIA_OWNER;",
        "else if is_its_service then preference = SERVICE;",
        "else reject;",
        "return true;",
      ]),
      ...(sessions.some(({ isRelay }) => isRelay) ? this.#relayGuard() : []),
      block(`function prepare${family}(bool is_ebgp)`, [
        `if source != RTS_BGP then bgp_local_pref = ${localPreference(this.priority)};`,
        // A router that also hears from the owner then prefers the owner.
        "else if is_ebgp then bgp_med = 1;",
        "return true;",
      ]),
      block(`function advertise${family}(bool is_relayed)`, [
        `if ${netWithin(this.#only(networksOf(resources.unexportedPools)))} then reject;`,
        ...communities,
        `if is_relayed || proto = "pods${family}" || proto = "services${family}" then accept;`,
        "reject;",
      ]),
    ];
  }

  /** The guard comes first, so that no BGPFilter can accept what it refuses. */
  importFilter(session: Session): string {
    return [this.#guard(session), ...this.#filters.calls(session, "import")].join(" && ");
  }

  exportFilter(session: Session): string {
    // Another node accepts the routes of third parties only from a reflector.
    const relays = session.node === undefined || this.#cluster.self.clusterId !== undefined;
    return [
      `prepare${this.#family}(${session.as !== session.localAs})`,
      ...this.#filters.calls(session, "export"),
      `advertise${this.#family}(${relays && `source = RTS_BGP && ${relayCondition(session)}`})`,
    ].join(" && ");
  }

  #only(cidrs: readonly Cidr[]): Cidr[] {
    return inFamily(cidrs, this.#family);
  }

  #guard({ address, isRelay, node: peer }: Session): string {
    // Checking a reflector's Service routes again would cost every client a route refresh whenever an endpoint moves.
    if (peer?.clusterId) return `guard_relay${this.#family}(true, leads_to_node${this.#family}())`;
    if (peer === undefined) return `guard_relay${this.#family}(false, false)`;
    const holders = this.#holders.get(formatAddress(address)) ?? [];
    const pods = netIs(this.#only(holders.flatMap((node) => node.pods)));
    const local = netIs(this.#only(holders.flatMap((node) => node.localServices)));
    const services =
      holders.some((node) => node.advertisesServices) && `is_shared_service${this.#family}() || ${local}`;
    return isRelay
      ? `guard_relay${this.#family}(false, bgp_next_hop = from && (${services}))`
      : `guard_node${this.#family}(${pods}, ${services})`;
  }

  #relayGuard(): string[] {
    const { nodes, self, serviceRanges } = this.#cluster;
    const family = this.#family;
    const podsOf = (some: readonly Node[]) => this.#only(some.flatMap(({ pods }) => pods));
    const owners = [...this.#holders].flatMap(([address, holders]) =>
      podsOf(holders.filter((node) => node !== self)).map(
        (cidr) => `${formatAddress(cidr)} : if net.len = ${cidr.prefixLength} then return ${address};`,
      ),
    );
    const noOwner = family === 4 ? "0.0.0.0" : "::";
    return [
      block(`function owner${family}()`, [
        // This line uses the keywords of the cases first.
        `if net.len = 0 then return ${noOwner};`,
        owners.length > 0 && block("case net.ip", owners),
        `return ${noOwner};`,
      ]),
      block(`function leads_to_node${family}()`, [`return ${isIn("bgp_next_hop", [...this.#holders.keys()])};`]),
      block(`function guard_relay${family}(bool is_reflector; bool is_valid_service)`, [
        block(`if owner${family}() = bgp_next_hop && bgp_next_hop != ${noOwner} then`, [
          "preference = PODS_VIA_OWNER;",
          "return true;",
        ]),
        block(`if owner${family}() = ${noOwner} then`, [
          `if ${netWithin(podsOf(nodes))} then reject;`,
          block(`if ${netWithin(this.#only(serviceRanges))} then`, [
            "if !is_valid_service then reject;",
            "preference = SERVICE;",
            "return true;",
          ]),
          `if ${isIn("net", this.#capturingPatterns())} then reject;`,
        ]),
        block("else", [
          "preference = PODS_VIA_RELAY;",
          // A router's third-party next hop can be right only on the way to another AS.
          `if bgp_next_hop != from && !is_reflector && !(${netIs(podsOf(nodes.filter(({ as }) => as !== self.as)))}) then reject;`,
        ]),
        `if bgp_next_hop != from && leads_to_node${family}() then reject;`,
        "return true;",
      ]),
    ];
  }

  /** Returns patterns for the prefixes that would divert traffic to a server or node. */
  #capturingPatterns(): string[] {
    const { nodes, self, servers } = this.#cluster;
    const bits = maxPrefixLength(this.#family);
    const covering = (hosts: readonly Cidr[], longerThan: number) =>
      this.#only(hosts)
        .filter((host) => !isOnSubnet(self, host))
        .map((host) => `${formatCidr(host)}{${Math.min(longerThan + 1, bits)},${bits}}`);
    // Routers advertise the subnets of other racks. A node must not block wider routes by claiming a wide subnet.
    const widestSubnet = this.#family === 4 ? 24 : 64;
    return [
      // A shorter prefix loses to the connected route.
      ...this.#only(self.subnets).map((subnet) => `${formatCidr(subnet)}+`),
      // A default route loses to the host's own.
      ...covering(servers, 0),
      ...nodes.flatMap(({ addresses, subnets }) =>
        covering(addresses, Math.max(widestSubnet, this.#only(subnets)[0]?.prefixLength ?? 0)),
      ),
    ];
  }
}

export function nextHopMode({ spec, as, localAs }: Session): "Auto" | "Self" | "Keep" {
  return spec.nextHopMode ?? (spec.keepOriginalNextHop && as !== localAs ? "Keep" : "Auto");
}

/** Returns the condition for passing on a learned route. A Service route is useful only with its original next hop. */
function relayCondition(session: Session): string {
  const mode = nextHopMode(session);
  const isInternal = session.as === session.localAs;
  if (mode === "Keep" || (mode === "Auto" && isInternal)) return "preference >= SERVICE";
  if (session.node) return "preference >= PODS_VIA_RELAY";
  // Offering a router a path that leads back through a router could form a loop.
  const isAdjacent = "dest = RTD_UNICAST && gw = bgp_next_hop";
  // BIRD keeps a next hop that is on the link of a single-hop peer.
  const services = mode === "Auto" && session.isDirect ? " || preference = SERVICE" : "";
  return `${isAdjacent} && (preference = PODS_VIA_OWNER${services})`;
}
