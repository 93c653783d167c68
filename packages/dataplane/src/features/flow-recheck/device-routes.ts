import { getOrInsert } from "@bulrush/base";
import type { Route } from "@bulrush/netlink";

/** A host can have a million routes. A device with more than this number counts as having {@link ANY_ROUTE}. */
export const MAX_ROUTES_PER_DEVICE = 32;
/** Table 0 is RT_TABLE_UNSPEC, so this route stands for any table. */
const ANY_ROUTE: Route = { destination: "0.0.0.0/0", table: 0 };

/**
 * Remembers the IPv4 routes of each device, in all tables. The kernel removes them without a notification when the device
 * goes down, is deleted or loses its last IPv4 address. It does announce the removal of IPv6 routes.
 */
export class DeviceRoutes {
  readonly #byDevice = new Map<number, Map<string, Route> | "many">();

  /** The indexes of the devices that have had a route. */
  devices(): Iterable<number> {
    return this.#byDevice.keys();
  }

  /** Returns the routes of a device, including those that the kernel may have removed silently. */
  of(device: number): Iterable<Route> {
    const routes = this.#byDevice.get(device);
    return routes === "many" ? [ANY_ROUTE] : (routes?.values() ?? []);
  }

  add(route: Route): void {
    for (const device of silentDevicesOf(route)) {
      const routes = getOrInsert(this.#byDevice, device, () => new Map());
      if (routes === "many") continue;
      routes.set(keyOf(route), route);
      if (routes.size > MAX_ROUTES_PER_DEVICE) this.#byDevice.set(device, "many");
    }
  }

  remove(route: Route): void {
    for (const device of silentDevicesOf(route)) {
      const routes = this.#byDevice.get(device);
      if (routes !== "many") routes?.delete(keyOf(route));
    }
  }

  forget(device: number): void {
    this.#byDevice.delete(device);
  }
}

/** Returns the devices with which the route can disappear silently. The routes of the host's own addresses never do. */
function silentDevicesOf(route: Route): number[] {
  const isOwnAddress = route.type === "local" || route.type === "broadcast";
  if (isOwnAddress || route.destination.includes(":")) return [];
  return (route.hops ?? [route]).flatMap(({ device }) => device ?? []);
}

function keyOf({ destination, metric, table, via }: Route): string {
  return `${destination} ${table} ${metric} ${via}`;
}
