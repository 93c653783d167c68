/**
 * The built-in import and export rules, which docs/reference/bgp.md specifies. testdata/ shows their output.
 *
 * A session's filter is one expression, because BIRD 2.0 takes quadratic time to parse many blocks. It chains functions
 * with `&&`, so a route passes if each returns true, or if a BGPFilter on the way accepts it. `&&` and `||` have the same
 * precedence in BIRD. For example, the export filter toward another node reads "set the priority, pass only this node's
 * own routes, and add their communities":
 *
 *     set_priority4() && is_own4() && advertise4()
 *
 * In BIRD's language, `net` is the route's prefix, `from` the peer that sent it, `gw` the resolved next hop, and `source`
 * its origin: RTS_BGP for a peer, RTS_DEVICE for an interface, and RTS_INHERIT for the kernel.
 *
 * BIRD exchanges a session's routes again when its filter changes. Only the import filters of routers and reflectors
 * therefore depend on the list of nodes; other filters recognize a route by the preference that it got on import.
 */
import { type Cidr, type Family, formatAddress, maxPrefixLength } from "@bulrush/ip";
import { type BgpCluster, inFamily, type Node } from "./cluster.ts";
import type { Filters } from "./filters.ts";
import { networksOf } from "./resources.ts";
import type { PlannedSession } from "./sessions.ts";
import { addCommunity, block, isIn, localPreference, netIs, netWithin } from "./syntax.ts";

/**
 * Definitions for both IP families. Of two routes to a prefix, the higher preference wins, whatever their BGP attributes.
 * Only routes with the same preference share traffic. Other BGP routes have 100.
 */
export const SHARED_DEFINITIONS: readonly string[] = [
  "define HOST_ROUTE = 110;",
  "define SERVICE = 120;",
  // A pod CIDR whose next hop is a router or another node.
  "define PODS_VIA_RELAY = 130;",
  // A router says that the next hop is the owner.
  "define PODS_VIA_OWNER = 140;",
  // The owner itself, or a reflector, says so.
  "define PODS_FROM_OWNER = 150;",
  "function rank(int value) { preference = value; return true; }",
  "function is_via_peer() { return bgp_next_hop = from; }",
  // A router that also hears from the owner then prefers the owner.
  "function defer_to_owner() { if source = RTS_BGP then bgp_med = 1; return true; }",
];

/** Renders the filters of one IP family, whose number ends the name of each function. */
export class RoutePolicy {
  /** The kernel metric of BIRD's routes, and the priority that the node advertises. */
  readonly priority: number;
  readonly #cluster: BgpCluster;
  readonly #family: Family;
  readonly #filters: Filters;
  /** Nodes by address. A replaced machine can have the address of a Node that is not deleted yet. */
  readonly #holders = new Map<string, Node[]>();

  constructor(cluster: BgpCluster, family: Family, filters: Filters) {
    this.priority = cluster.settings[`ipv${family}NormalRoutePriority`] ?? 1024;
    this.#cluster = cluster;
    this.#family = family;
    this.#filters = filters;
    for (const node of cluster.nodes)
      for (const address of this.#only(node.addresses).map(formatAddress))
        this.#holders.set(address, [...(this.#holders.get(address) ?? []), node]);
  }

  /** Returns the functions that the filters of `sessions` call. */
  functions(sessions: readonly PlannedSession[]): string[] {
    return [
      this.#function("is_shared_service", `return ${netIs(this.#only(this.#cluster.sharedServices))};`),
      ...(sessions.some(({ isRelay }) => isRelay) ? this.#relayFunctions() : []),
      ...this.#exportFunctions(),
    ];
  }

  /** The built-in rules come first, so that no BGPFilter can accept what they refuse. */
  importFilter(session: PlannedSession): string {
    const filters = this.#filters.calls(session, "import");
    // A reflector is a node, so a route to an outside network needs a BGPFilter that accepts it.
    if (session.node?.clusterId)
      return [`import_from_reflector${this.#family}()`, ...filters, "preference >= SERVICE"].join(" && ");
    const rule = session.node ? this.#importFromNode(session) : `import_from_router${this.#family}()`;
    return [rule, ...filters].join(" && ");
  }

  exportFilter(session: PlannedSession): string {
    // Another node accepts the routes of third parties only from a reflector.
    const relays = session.node === undefined || this.#cluster.self.clusterId !== undefined;
    const isOwn = `is_own${this.#family}()`;
    return [
      `set_priority${this.#family}()`,
      ...(session.as === session.localAs ? [] : ["defer_to_owner()"]),
      ...this.#filters.calls(session, "export"),
      relays ? `(${isOwn} || (source = RTS_BGP && ${relayCondition(session)}))` : isOwn,
      `advertise${this.#family}()`,
    ].join(" && ");
  }

  #only(cidrs: readonly Cidr[]): Cidr[] {
    return inFamily(cidrs, this.#family);
  }

  #within(cidrs: readonly Cidr[]): string {
    return netWithin(this.#only(cidrs));
  }

  #function(name: string, ...statements: string[]): string {
    return block(`function ${name}${this.#family}()`, statements);
  }

  /**
   * Accepts a node's own pod CIDRs and Services. A node that `peerIP` names may send what a router may, because the
   * address could be a router's that the Node claims falsely.
   */
  #importFromNode({ address, isRelay }: PlannedSession): string {
    const family = this.#family;
    const holders = this.#holders.get(formatAddress(address)) ?? [];
    const pods = netIs(this.#only(holders.flatMap((node) => node.pods)));
    const local = netIs(this.#only(holders.flatMap((node) => node.localServices)));
    const services = holders.some((node) => node.advertisesServices) && `is_shared_service${family}() || ${local}`;
    const own = `is_via_peer() && ((${pods} && rank(PODS_FROM_OWNER)) || ((${services}) && rank(SERVICE)))`;
    const hasKnownHop = `is_outside${family}() || is_via_peer() || bgp_next_hop = owner${family}()`;
    return isRelay ? `((${own}) || ((${hasKnownHop}) && import_from_router${family}()))` : own;
  }

  /**
   * Routers and reflectors pass on the routes of others. They may send another node's whole pod CIDR, which ranks by how
   * directly it leads to that node, and networks outside the cluster. A reflector may also send Services.
   */
  #relayFunctions(): string[] {
    const { nodes, self, serviceRanges } = this.#cluster;
    const family = this.#family;
    const podsOf = (some: readonly Node[]) => this.#only(some.flatMap(({ pods }) => pods));
    const owners = [...this.#holders].flatMap(([address, holders]) =>
      podsOf(holders.filter((node) => node !== self)).map(
        (cidr) => `${formatAddress(cidr)} : if net.len = ${cidr.prefixLength} then return ${address};`,
      ),
    );
    const noOwner = family === 4 ? "0.0.0.0" : "::";
    const [owner, isViaNode, isOutside] = ["owner", "is_via_node", "is_outside"].map((name) => `${name}${family}()`);
    return [
      // The address of the other node whose whole pod CIDR the route is. Parsing is fast only if the first line has
      // used the keywords of the cases.
      this.#function(
        "owner",
        `if net.len = 0 then return ${noOwner};`,
        owners.length > 0 ? block("case net.ip", owners) : "",
        `return ${noOwner};`,
      ),
      this.#function("is_via_node", `return ${isIn("bgp_next_hop", [...this.#holders.keys()])};`),
      this.#function("is_outside", `return !(${this.#within([...podsOf(nodes), ...serviceRanges, ...self.subnets])});`),
      this.#function(
        "import_from_router",
        `if ${owner} = ${noOwner} then return ${isOutside};`,
        // A Node lists one address, but the switch of its second link knows it by another.
        `if bgp_next_hop = ${owner} || !(is_via_peer() || ${isViaNode}) then return rank(PODS_VIA_OWNER);`,
        "return rank(PODS_VIA_RELAY);",
      ),
      this.#function(
        "import_from_reflector",
        block(`if ${owner} != ${noOwner} then`, [
          `if bgp_next_hop = ${owner} then return rank(PODS_FROM_OWNER);`,
          `return (is_via_peer() || !${isViaNode}) && rank(PODS_VIA_RELAY);`,
        ]),
        // Checking which node has the Service would cost every client a route refresh whenever an endpoint moves.
        `if ${this.#within(serviceRanges)} then return ${isViaNode} && rank(SERVICE);`,
        `return ${isOutside} && (is_via_peer() || !${isViaNode});`,
      ),
    ];
  }

  #exportFunctions(): string[] {
    const { resources, self, settings } = this.#cluster;
    const family = this.#family;
    const communities = (settings.prefixAdvertisements ?? []).flatMap((entry) =>
      this.#only(networksOf([entry.cidr])).map((cidr) =>
        block(`if ${netWithin([cidr])} then`, (entry.communities ?? []).map(addCommunity)),
      ),
    );
    const priority = localPreference(this.priority);
    return [
      this.#function("set_priority", `if source != RTS_BGP then bgp_local_pref = ${priority};`, "return true;"),
      this.#function(
        "is_own",
        `if proto = "pods${family}" || proto = "services${family}" then return true;`,
        // A single address in an IPPool is the node's if an interface has it or leads to it, as for a virtual address.
        `if net.len != ${maxPrefixLength(family)} || !(${this.#within(networksOf(resources.pools))}) then return false;`,
        `if ${this.#within(self.pods)} then return false;`,
        `return source = RTS_DEVICE || (source = RTS_INHERIT && gw = :: && !(${this.#within(self.subnets)}));`,
      ),
      this.#function("advertise", ...communities, `return !(${this.#within(networksOf(resources.unexportedPools))});`),
    ];
  }
}

export function nextHopMode({ spec, as, localAs }: PlannedSession): "Auto" | "Self" | "Keep" {
  return spec.nextHopMode ?? (spec.keepOriginalNextHop && as !== localAs ? "Keep" : "Auto");
}

/** Returns the condition for passing on a learned route. A Service route is useful only with its original next hop. */
function relayCondition(session: PlannedSession): string {
  const mode = nextHopMode(session);
  const isInternal = session.as === session.localAs;
  if (mode === "Keep" || (mode === "Auto" && isInternal)) return "preference >= SERVICE";
  if (session.node) return "preference >= PODS_VIA_RELAY";
  // Offering a router a path that leads back through a router could form a loop.
  const isAdjacent = "dest = RTD_UNICAST && gw = bgp_next_hop";
  // BIRD keeps a next hop that is on the link of a single-hop peer.
  const services = mode === "Auto" && session.isDirect ? " || preference = SERVICE" : "";
  return `${isAdjacent} && (preference >= PODS_VIA_OWNER${services})`;
}
