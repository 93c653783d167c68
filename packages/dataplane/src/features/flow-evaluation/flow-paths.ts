import type { Family } from "@bulrush/ip";
import type { ConntrackFlow, Route, RouteQuery } from "@bulrush/netlink";
import type { DataplaneConfig } from "../../config/dataplane-config.ts";
import { tunnelDevices } from "../../kernel/interface-names.ts";
import type { Interface, Interfaces } from "../../kernel/interfaces.ts";
import type { RouteAccess } from "../../kernel/kernel.ts";
import type { TunnelDevice } from "../../kernel/tunnel-devices.ts";
import { defaultRouteDevices, transmits } from "../../kernel/uplinks.ts";

/** Maximum number of route lookups that one pass caches. A full cache is cleared. */
const MAX_CACHED_ROUTES = 20_000;
/**
 * Maximum number of packet marks for which a flow's route is looked up. With more, any external interface is possible.
 */
const MAX_MARKS = 16;
/** IANA protocol numbers. */
const TCP = 6;
const UDP = 17;
/** Multicast and limited broadcast addresses, in canonical form. */
const GROUP = /^(22[4-9]\.|23\d\.|255\.|ff[0-9a-f]{2}:)/;
const LINK_LOCAL = /^fe[89ab][0-9a-f]:/;

/** The interfaces behind which an address may be, or "host" for an address of this host. */
export type Location = "host" | readonly Interface[];

/** The kernel state from which the paths of flows are derived. */
export interface PathInputs {
  readonly config: DataplaneConfig;
  readonly interfaces: Interfaces;
  readonly routes: Pick<RouteAccess, "links" | "lookupRoute" | "neighbors" | "routes" | "rules">;
  readonly tunnelDevices: readonly TunnelDevice[];
  /** Returns the interface, or the bridge, of the local pod with this address, if it is known. */
  readonly podInterface: (address: string) => Interface | undefined;
}

/**
 * Asks the kernel which interfaces a flow can use. Conntrack does not record them. Answers are cached, so use an
 * instance for one pass only. Methods throw a NetlinkError if a request fails.
 */
export class FlowPaths {
  /** The interfaces that have each of the host's addresses. */
  readonly localAddresses: Map<string, Interface[]> = new Map();
  readonly #inputs: PathInputs;
  readonly #isWorkload: (link: Interface, address: string) => boolean;
  readonly #tunnels: readonly string[];
  readonly #routes = new Map<string, Route | undefined>();
  readonly #defaults: { [F in Family]?: readonly Interface[] } = {};
  readonly #marks: { [F in Family]?: readonly number[] } = {};
  /** The index of the VRF device of each interface that belongs to one. */
  #vrfs: ReadonlyMap<number, number> | undefined;
  #neighbors: Map<string | undefined, { readonly device: number }[]> | undefined;

  /** `isWorkload` tells whether an address behind an interface counts as a workload's. */
  constructor(inputs: PathInputs, isWorkload: (link: Interface, address: string) => boolean) {
    this.#inputs = inputs;
    this.#isWorkload = isWorkload;
    this.#tunnels = [...tunnelDevices(inputs.config), ...inputs.tunnelDevices.map(({ name }) => name)];
    for (const link of inputs.interfaces.all())
      for (const address of link.addresses)
        this.localAddresses.set(address, [...(this.localAddresses.get(address) ?? []), link]);
  }

  /** Returns where the routes put an address. Without a route, it may be behind any interface but a workload's. */
  locate(address: string): Location {
    if (this.localAddresses.has(address)) return "host";
    if (LINK_LOCAL.test(address)) {
      // Every interface has a route to these addresses.
      this.#neighbors ??= Map.groupBy(this.#inputs.routes.neighbors({ family: 6 }), (entry) => entry.address);
      const known = this.#links((this.#neighbors.get(address) ?? []).map(({ device }) => device));
      return known.length > 0 ? known : [...this.#inputs.interfaces.all()].filter(transmits);
    }
    // The route to a pod may be in the table of a VRF, which only a lookup through its interface consults.
    const pod = this.#inputs.podInterface(address);
    if (pod !== undefined && this.#lookup({ destination: address, outputDevice: pod.index })) return [pod];
    const route = GROUP.test(address) ? undefined : this.#lookup({ destination: address });
    return route?.type === "local" || route?.type === "anycast" ? "host" : this.#orAny(this.#devicesOf(route), address);
  }

  /** Returns true for a multicast or broadcast address. */
  isGroup(address: string): boolean {
    return (
      GROUP.test(address) || (!address.includes(":") && this.#lookup({ destination: address })?.type === "broadcast")
    );
  }

  /**
   * Returns the interfaces on which the first packet of a flow from another host may have arrived. Routing can be
   * asymmetric, so they are those of the route back (`reverse`), the one with the destination address and, unless the
   * source is on a local link or behind a tunnel, those with a default route and, with `mayBeTunneled`, the tunnels.
   */
  arrivals({ family, original }: ConntrackFlow, reverse: readonly Interface[], mayBeTunneled: boolean): Interface[] {
    const { interfaces, routes } = this.#inputs;
    const back = this.#lookup({ destination: original.source });
    const tunnels = this.#tunnels;
    const isAdjacent =
      LINK_LOCAL.test(original.source) ||
      (back?.device !== undefined && back.via === undefined) ||
      reverse.some(({ name }) => tunnels.includes(name));
    const own = this.#lookup({ destination: original.destination });
    const others = [
      ...(this.localAddresses.get(original.destination) ?? (own?.type === "local" ? this.#devicesOf(own) : [])),
      ...(isAdjacent ? [] : (this.#defaults[family] ??= this.#links(defaultRouteDevices(routes, family, "all")))),
      ...(mayBeTunneled && !isAdjacent ? tunnels.flatMap((name) => interfaces.get(name) ?? []) : []),
    ];
    return this.#withVrfs([...reverse, ...this.#external(others, original.source)]);
  }

  /**
   * Returns the interfaces through which the first packet of a flow to another host may have left, given where it came
   * from. Its packet mark is unknown, so every mark that a routing rule matches counts.
   */
  departures(
    { family, original, protocol, reply }: ConntrackFlow,
    from: Location,
    mayBePod: boolean,
  ): readonly Interface[] {
    const { config, routes } = this.#inputs;
    const { source: destination, sourcePort: port } = reply;
    const marks = (this.#marks[family] ??= [
      ...new Set([0, ...routes.rules(family).flatMap(({ mark }) => mark?.value ?? [])]),
    ].filter((mark) => mark === 0 || mark !== config.wireguardMark));
    const transport = (protocol === TCP || protocol === UDP) && port !== undefined && { transport: { protocol, port } };
    const query = { destination, source: original.source, ...transport };
    // A socket of the host may be bound to the interface that has its address, or to that interface's VRF. Such a
    // socket could not reach a pod behind a tunnel.
    const isTunneled =
      mayBePod && this.#devicesOf(this.#lookup({ destination })).some(({ name }) => this.#tunnels.includes(name));
    const bound = isTunneled ? [] : this.#external(this.localAddresses.get(original.source) ?? [], destination);
    const inputs =
      from === "host"
        ? [{}, ...bound.map(({ index }) => ({ outputDevice: index }))]
        : from.map(({ index }) => ({ inputDevice: index }));
    const found = (marks.length > MAX_MARKS ? [] : marks).flatMap((mark) =>
      inputs.flatMap((input) => this.#devicesOf(this.#lookup({ ...query, ...input, mark }))),
    );
    return this.#withVrfs(this.#orAny(found, destination));
  }

  /** Adds the VRF devices of interfaces, because some netfilter hooks see those instead. */
  #withVrfs(links: readonly Interface[]): Interface[] {
    if (this.#vrfs === undefined) {
      const all = this.#inputs.routes.links();
      const vrfs = new Set(all.flatMap(({ index, kind }) => (kind === "vrf" ? index : [])));
      this.#vrfs = new Map(all.flatMap(({ index, master = 0 }) => (vrfs.has(master) ? [[index, master]] : [])));
    }
    return this.#links(links.flatMap(({ index }) => [index, this.#vrfs?.get(index) ?? index]));
  }

  #lookup(query: RouteQuery): Route | undefined {
    const { destination, outputDevice, source } = query;
    const key = source === undefined && outputDevice === undefined ? destination : JSON.stringify(query);
    if (!this.#routes.has(key)) {
      if (this.#routes.size >= MAX_CACHED_ROUTES) this.#routes.clear();
      this.#routes.set(key, this.#inputs.routes.lookupRoute(query));
    }
    return this.#routes.get(key);
  }

  /** A route to a nexthop object names no device if the sysctl `nexthop_compat_mode` is 0. */
  #devicesOf(route: Route | undefined): Interface[] {
    return this.#links((route?.hops ?? [route]).flatMap((hop) => hop?.device ?? []));
  }

  #links(indexes: readonly number[]): Interface[] {
    return [...new Set(indexes)].flatMap((index) => this.#inputs.interfaces.byIndex(index) ?? []);
  }

  #external(links: Iterable<Interface>, address: string): Interface[] {
    return [...links].filter((link) => link.up && transmits(link) && !this.#isWorkload(link, address));
  }

  #orAny(links: readonly Interface[], address: string): readonly Interface[] {
    return links.length > 0 ? links : this.#external(this.#inputs.interfaces.all(), address);
  }
}
