import { getOrInsert } from "@bulrush/base";
import type { Route } from "@bulrush/netlink";
import { MAIN_TABLE } from "../../kernel/routing-tables.ts";
import { singleAddress } from "../../kernel/single-address.ts";

/** A host can have a million routes. A device's further routes are remembered as {@link widen} returns them. */
export const MAX_ROUTES_PER_DEVICE = 32;
/** From linux/rtnetlink.h. */
const RT_TABLE_UNSPEC = 0;
const RTPROT_KERNEL = 2;

/**
 * Remembers the IPv4 routes of each device, in all tables. The kernel removes them without a notification when the device
 * goes down, is deleted or loses its last IPv4 address. By default, it does announce the removal of IPv6 routes.
 */
export class DeviceRoutes {
  readonly #byDevice = new Map<number, Map<string, Route>>();

  /** The indexes of the devices that have had a route. */
  devices(): Iterable<number> {
    return this.#byDevice.keys();
  }

  /** Returns the routes of a device, including those that the kernel may have removed silently. */
  of(device: number): Iterable<Route> {
    return this.#byDevice.get(device)?.values() ?? [];
  }

  add(route: Route): void {
    for (const device of silentDevicesOf(route)) {
      const routes = getOrInsert(this.#byDevice, device, () => new Map());
      const remembered = routes.size < MAX_ROUTES_PER_DEVICE ? route : widen(route);
      routes.set(keyOf(remembered), remembered);
    }
  }

  remove(route: Route): void {
    for (const device of silentDevicesOf(route)) this.#byDevice.get(device)?.delete(keyOf(route));
  }

  forget(device: number): void {
    this.#byDevice.delete(device);
  }
}

/** Returns the devices with which the route can disappear silently. The routes of the host's own addresses never do. */
function silentDevicesOf(route: Route): number[] {
  const isOwnAddress = route.protocol === RTPROT_KERNEL && (route.type === "local" || route.type === "broadcast");
  if (isOwnAddress || route.destination.includes(":")) return [];
  return (route.hops ?? [route]).flatMap(({ device }) => device ?? []);
}

/**
 * Returns a route that stands for all similar ones in the same /8. Only a prefix of the main table stays in that table,
 * where it cannot override a pod's host route.
 */
function widen({ destination, table = MAIN_TABLE }: Route): Route {
  const isMainPrefix = table === MAIN_TABLE && singleAddress(destination) === undefined;
  const [address = "", length] = destination.split("/");
  const [firstOctet] = address.split(".");
  return {
    destination: Number(length) > 8 ? `${firstOctet}.0.0.0/8` : destination,
    table: isMainPrefix ? MAIN_TABLE : RT_TABLE_UNSPEC,
  };
}

function keyOf({ destination, metric, table, via }: Route): string {
  return `${destination} ${table} ${metric} ${via}`;
}
