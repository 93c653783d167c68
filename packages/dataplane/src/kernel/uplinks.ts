import type { Family } from "@bulrush/ip";
import type { DataplaneConfig } from "../config/dataplane-config.ts";
import { tunnelDevices } from "./interface-names.ts";
import type { Interface, Interfaces } from "./interfaces.ts";
import type { RouteAccess } from "./kernel.ts";

/** Name of the loopback device. Multihomed nodes often have their node address on it, or on a dummy device. */
export const LOOPBACK = "lo";

/** Returns false for loopback and dummy devices, which hold addresses but lead to no other host. */
export function transmits({ isDummy, name }: Interface): boolean {
  return name !== LOOPBACK && isDummy !== true;
}

/** Returns the indexes of the devices that have a default route in the main table, or in any. Throws if routes cannot be listed. */
export function defaultRouteDevices(access: Pick<RouteAccess, "routes">, family: Family, table?: "all"): number[] {
  const defaults = access
    .routes({ family, ...(table && { table }) })
    .filter(({ destination }) => destination.endsWith("/0"));
  return defaults.flatMap((route) => route.hops ?? [route]).flatMap(({ device }) => device ?? []);
}

/** Returns the interfaces that are up and either have a default route or match `MTUIfacePattern`. */
export function findUplinks(interfaces: Interfaces, defaults: readonly number[], config: DataplaneConfig): Interface[] {
  const tunnels = tunnelDevices(config);
  return [...interfaces.all()]
    .filter((link) => link.up && transmits(link) && !tunnels.has(link.name))
    .filter(({ index, name }) => defaults.includes(index) || config.MTUIfacePattern.test(name));
}
