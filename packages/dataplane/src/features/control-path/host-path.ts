/** Reads and repairs the host's path to a server. It needs no dataplane, so it works before the first update. */
import { closing, must } from "@bulrush/base";
import { containsCidr, parseCidr } from "@bulrush/ip";
import { openConntrack, openRouteConnection, type Route, type RouteOperation } from "@bulrush/netlink";
import type { DataplaneConfig } from "../../config/dataplane-config.ts";
import { IPIP_DEVICE, isWorkloadInterface, tunnelDevices } from "../../kernel/interface-names.ts";
import { singleAddress } from "../../kernel/single-address.ts";
import { hasOwnProtocol, isOwnRoute, OWN_PROTOCOL } from "../routes/route-ownership.ts";
import { MAIN_TABLE } from "../../kernel/routing-tables.ts";

const TCP = 6;

/** How the host reaches an address. */
interface HostPath {
  /** True if the best route leads into the pod network, whichever program owns that network. */
  readonly isPodRoute: boolean;
  /** The gateways of all other routes that cover the address. */
  readonly gateways: readonly string[];
  /**
   * Takes the address out of Bulrush's routes and tunnel addresses. Other addresses keep their routes. Empty if nothing
   * of Bulrush's captures the address. The dataplane's first apply replaces the routes that this adds.
   */
  readonly release: readonly RouteOperation[];
  /** Reverts the route changes of `release`. */
  readonly restore: readonly RouteOperation[];
}

/** Reads the routing tables once, and returns a function that gives an address's path. Throws NETLINK_SYSCALL. */
export function readHostPaths(config: DataplaneConfig): (address: string) => HostPath {
  using kernel = closing(openRouteConnection());
  const addresses = kernel.addresses();
  const links = new Map(kernel.links().map((link) => [link.index, link]));
  const main = kernel.routes();
  const own = kernel.routes({ table: "all", protocol: OWN_PROTOCOL });
  const interfaces = { byIndex: (device: number) => links.get(device) };
  const tunnels = new Set([...tunnelDevices(config), ...Object.values(config.wireguardDevice)]);
  const isOnTunnel = ({ device = 0 }: { device?: number }): boolean => tunnels.has(links.get(device)?.name ?? "");
  const routesTo = indexRoutes(main);
  const encryptedTo = indexRoutes(own.filter((route) => route.table !== MAIN_TABLE && isOnTunnel(route)));
  const isPodRoute = (route: Route): boolean => {
    const { kind, name = "" } = links.get(route.device ?? 0) ?? {};
    if (route.destination.endsWith("/0") && !hasOwnProtocol(route, config)) return false;
    const isToVeth = kind === "veth" && route.via === undefined && singleAddress(route.destination) !== undefined;
    const isTunnel = kind === "vxlan" || name === IPIP_DEVICE;
    return hasOwnProtocol(route, config) || isToVeth || isTunnel || isWorkloadInterface(name, config.InterfacePrefix);
  };

  return (address) => {
    const [best] = routesTo(address);
    const underlay = routesTo(address).filter((route) => !isPodRoute(route));
    const [bestUnderlay] = underlay;
    const [encrypted] = encryptedTo(address);
    const release: RouteOperation[] = [];
    const restore: RouteOperation[] = [];
    const override = (covering: Route, fields: Partial<Route>): void => {
      const { apply, revert } = planHostRoute(address, covering, fields);
      release.push(apply);
      restore.push(revert);
    };
    for (const each of addresses.filter(isOnTunnel))
      if (singleAddress(each.address) === address) release.push({ kind: "delete-address", address: each });
    const prefersPodRoute = best !== undefined && best !== bestUnderlay;
    if (prefersPodRoute && bestUnderlay !== undefined && isOwnRoute(best, interfaces, config))
      override(best, bestUnderlay);
    if (encrypted?.table !== undefined) override(encrypted, { table: encrypted.table, type: "throw" });
    const gateways = underlay.flatMap(gatewaysOf);
    return { isPodRoute: prefersPodRoute || encrypted !== undefined, gateways, release, restore };
  };
}

interface ReversibleOperation {
  readonly apply: RouteOperation;
  readonly revert: RouteOperation;
}

/** Plans a route to one address that has `fields` and takes precedence over the `covering` route. */
function planHostRoute(address: string, covering: Route, fields: Partial<Route>): ReversibleOperation {
  const destination = `${address}/${address.includes(":") ? 128 : 32}`;
  // Replace the covering route only if it is for this address alone.
  const replacesCovering = covering.destination === destination;
  const metric = replacesCovering ? (covering.metric ?? 0) : 0;
  const route = { ...fields, destination, protocol: OWN_PROTOCOL, metric };
  return {
    apply: { kind: "replace-route", route },
    revert: replacesCovering ? { kind: "replace-route", route: covering } : { kind: "delete-route", route },
  };
}

function gatewaysOf(route: Route): string[] {
  const hops = route.hops ?? [route];
  return hops.flatMap(({ via }) => via ?? []);
}

/** Applies the `release` or `restore` of a path. Throws the first error. */
export function changeHostPath(operations: readonly RouteOperation[]): void {
  using kernel = closing(openRouteConnection());
  const [failure] = kernel.apply(operations);
  if (failure !== undefined) throw failure.error;
}

/**
 * Returns the destinations to which the kernel has translated TCP connections to `address` and `port`, such as the
 * backends of a Service. Throws NETLINK_SYSCALL.
 */
export function readBackends(address: string, port: number): Map<string, number> {
  using conntrack = closing(openConntrack());
  const flows = conntrack
    .flows({ originalDestination: address })
    .filter(
      ({ original, protocol, reply }) =>
        protocol === TCP && original.destinationPort === port && reply.source !== address,
    );
  return new Map(flows.map(({ reply }) => [reply.source, reply.sourcePort ?? port]));
}

/** Returns a function that lists the routes whose destination contains an address, best first. */
function indexRoutes(routes: readonly Route[]): (address: string) => Route[] {
  const parsed = routes.map((route) => ({ route, cidr: must(parseCidr(route.destination), "a route's destination") }));
  return (address) => {
    const host = parseCidr(address);
    return parsed
      .filter(({ cidr }) => host !== undefined && containsCidr(cidr, host))
      .sort((a, b) => b.cidr.prefixLength - a.cidr.prefixLength || (a.route.metric ?? 0) - (b.route.metric ?? 0))
      .map(({ route }) => route);
  };
}
