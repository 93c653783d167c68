import { getOrInsert } from "@bulrush/base";
import type { Route } from "@bulrush/netlink";
import { MAIN_TABLE } from "../../kernel/routing-tables.ts";
import { singleAddress } from "../../kernel/single-address.ts";

/** A host can have a million routes. A device's further routes are remembered as {@link widen} returns them. */
export const MAX_ROUTES_PER_DEVICE = 32;
/** From linux/rtnetlink.h. */
const RT_TABLE_UNSPEC = 0;
const RTPROT_KERNEL = 2;

/** The kernel keeps routes side by side that differ only in attributes that {@link keyOf} omits, such as their MTU. */
interface SimilarRoutes {
  readonly route: Route;
  /** A route that is announced twice counts twice, which can only cause a needless recheck. */
  count: number;
}

/**
 * Remembers the IPv4 routes of each device, in all tables. The kernel removes them without a notification when the device
 * goes down, is deleted or loses its last IPv4 address. By default, it does announce the removal of IPv6 routes.
 */
export class DeviceRoutes {
  readonly #byDevice = new Map<number, Map<string, SimilarRoutes>>();

  /** The indexes of the devices that have had a route. */
  devices(): Iterable<number> {
    return this.#byDevice.keys();
  }

  /** Returns the routes of a device, including those that the kernel may have removed silently. */
  of(device: number): Iterable<Route> {
    const routes = this.#byDevice.get(device)?.values();
    return routes?.map(({ route }) => route) ?? [];
  }

  add(route: Route): void {
    for (const device of silentDevicesOf(route)) {
      const routes = getOrInsert(this.#byDevice, device, () => new Map<string, SimilarRoutes>());
      const remembered = routes.size < MAX_ROUTES_PER_DEVICE ? route : widen(route);
      const similar = getOrInsert(routes, keyOf(remembered), () => ({ route: remembered, count: 0 }));
      similar.count++;
    }
  }

  remove(route: Route): void {
    const key = keyOf(route);
    for (const device of silentDevicesOf(route)) {
      const routes = this.#byDevice.get(device);
      const similar = routes?.get(key);
      if (similar === undefined) continue;
      similar.count--;
      if (similar.count === 0) routes?.delete(key);
    }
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
 * Returns a route that stands for all similar ones in the same /8. It gets the table `RT_TABLE_UNSPEC`, which stands for
 * any table, if the original could override a pod's host route. A prefix in the main table cannot, so it stays there.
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
