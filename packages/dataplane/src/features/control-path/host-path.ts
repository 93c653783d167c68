/** Reads and repairs the host's path to a server. It needs no dataplane, so it works before the first update. */
import { must } from "@bulrush/base";
import { containsCidr, parseCidr } from "@bulrush/ip";
import {
  openConntrack,
  openRouteConnection,
  type Route,
  type RouteConnection,
  type RouteOperation,
} from "@bulrush/netlink";
import type { DataplaneConfig } from "../../config/dataplane-config.ts";
import { IPIP_DEVICE, isWorkloadInterface, tunnelDevices } from "../../kernel/interface-names.ts";
import { singleAddress } from "../routes/address-owners.ts";
import { hasOwnProtocol, isOwnRoute, OWN_PROTOCOL } from "../routes/route-ownership.ts";
import { MAIN_TABLE } from "../routes/route-table.ts";

const TCP = 6;

/** How the main routing table reaches an address. */
export interface HostPath {
  /** True if the best route leads into the pod network. */
  readonly isPodRoute: boolean;
  /** The gateways of all other routes that cover the address. */
  readonly gateways: readonly string[];
}

/** Returns the path to each address. Throws NETLINK_SYSCALL. */
export function readHostPaths(addresses: readonly string[], config: DataplaneConfig): Map<string, HostPath> {
  return withRoutes(config, (connection) => {
    const routesTo = mainRoutes(connection, config);
    return new Map(
      addresses.map((address) => {
        const { best, underlay } = routesTo(address);
        const gateways = underlay.flatMap((route) => (route.hops ?? [route]).flatMap(({ via }) => via ?? []));
        return [address, { isPodRoute: best !== underlay[0], gateways }];
      }),
    );
  });
}

/**
 * Returns the addresses that the host's TCP connections to `address` and `port` really reach, by source port. They
 * differ from `address` if it belongs to a Service. Throws NETLINK_SYSCALL.
 */
export function readDestinations(address: string, port: number, config: DataplaneConfig): Map<number, string> {
  const conntrack = openConntrack({ timeoutMs: config.netlinkTimeoutMs });
  try {
    const flows = conntrack
      .flows({ originalDestination: address })
      .filter(({ original, protocol }) => protocol === TCP && original.destinationPort === port);
    return new Map(flows.map(({ original, reply }) => [original.sourcePort ?? 0, reply.source]));
  } finally {
    conntrack.close();
  }
}

/**
 * Takes addresses out of the routes and tunnel addresses that an earlier run left in the kernel. Other addresses keep
 * their routes. The dataplane's first apply replaces the routes that this adds. Throws NETLINK_SYSCALL.
 *
 * @returns A function that restores the routes, or `undefined` if nothing covered the addresses.
 */
export function bypassOwnRoutes(addresses: readonly string[], config: DataplaneConfig): (() => void) | undefined {
  const operations: RouteOperation[] = [];
  const undo: RouteOperation[] = [];
  const add = (route: Route, covering: Route): void => {
    // Replace the covering route only if it is for this address alone.
    const isSame = covering.destination === route.destination;
    operations.push({ kind: "replace-route", route: { ...route, metric: isSame ? (covering.metric ?? 0) : 0 } });
    undo.push(isSame ? { kind: "replace-route", route: covering } : { kind: "delete-route", route });
  };
  withRoutes(config, (connection) => {
    const routesTo = mainRoutes(connection, config);
    const tunnels = new Set([...tunnelDevices(config), ...Object.values(config.wireguardDevice)]);
    const links = connection.links();
    const devices = new Set(links.flatMap(({ index, name }) => (tunnels.has(name) ? index : [])));
    const interfaces = { byIndex: (device: number) => links.find(({ index }) => index === device) };
    for (const address of connection.addresses())
      if (devices.has(address.device) && addresses.includes(singleAddress(address.address) ?? ""))
        operations.push({ kind: "delete-address", address });
    const ownRoutes = connection.routes({ table: "all", protocol: OWN_PROTOCOL });
    const encryptedTo = indexRoutes(
      ownRoutes.filter(({ device = 0, table }) => table !== MAIN_TABLE && devices.has(device)),
    );
    for (const address of addresses) {
      const own = { destination: `${address}/${address.includes(":") ? 128 : 32}`, protocol: OWN_PROTOCOL };
      const { best, underlay } = routesTo(address);
      const isOwn = best !== undefined && best !== underlay[0] && isOwnRoute(best, interfaces, config);
      if (isOwn && underlay[0] !== undefined) add({ ...underlay[0], ...own }, best);
      const [tunneled] = encryptedTo(address);
      if (tunneled?.table !== undefined) add({ ...own, table: tunneled.table, type: "throw" }, tunneled);
    }
    const [failure] = connection.apply(operations);
    if (failure !== undefined) throw failure.error;
  });
  return operations.length === 0 ? undefined : () => void withRoutes(config, (connection) => connection.apply(undo));
}

/** Reads the main table. The result gives an address's best route, and its routes outside the pod network, best first. */
function mainRoutes(
  connection: RouteConnection,
  config: DataplaneConfig,
): (address: string) => { best: Route | undefined; underlay: Route[] } {
  const links = new Map(connection.links().map((link) => [link.index, link]));
  const routesTo = indexRoutes(connection.routes());
  const isPodRoute = (route: Route): boolean => {
    const { kind, name = "" } = links.get(route.device ?? 0) ?? {};
    if (route.destination.endsWith("/0") && !hasOwnProtocol(route, config)) return false;
    const isToVeth = kind === "veth" && route.via === undefined && singleAddress(route.destination) !== undefined;
    const isTunnel = kind === "vxlan" || name === IPIP_DEVICE;
    return hasOwnProtocol(route, config) || isToVeth || isTunnel || isWorkloadInterface(name, config.InterfacePrefix);
  };
  return (address) => {
    const covering = routesTo(address);
    return { best: covering[0], underlay: covering.filter((route) => !isPodRoute(route)) };
  };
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

function withRoutes<T>({ netlinkTimeoutMs }: DataplaneConfig, work: (connection: RouteConnection) => T): T {
  const connection = openRouteConnection({ timeoutMs: netlinkTimeoutMs });
  try {
    return work(connection);
  } finally {
    connection.close();
  }
}
