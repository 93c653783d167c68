import type { Route } from "@bulrush/netlink";
import { IPIP_DEVICE, isWorkloadInterface, VXLAN_DEVICE } from "../../kernel/interface-names.ts";

/** Protocol number that marks Bulrush's routes and routing rules (rtm_protocol, FRA_PROTOCOL). */
export const OWN_PROTOCOL = 80;

/** RTPROT_KERNEL: routes that the kernel creates when an address is added. */
const KERNEL_PROTOCOL = 2;

/** RTPROT_BIRD: the BGP daemon's routes. Bulrush removes BIRD's IPIP routes when it takes over IPIP routing. */
export const BIRD_PROTOCOL = 12;

/** The VXLAN devices. Bulrush owns all routes on them, except those that the kernel creates. */
const TUNNEL_DEVICES: ReadonlySet<string> = new Set(Object.values(VXLAN_DEVICE));

/**
 * RTPROT_* numbers that other programs use: redirect, kernel, boot, static, router advertisement, BIRD and DHCP. If
 * DeviceRouteProtocol is one of these, the protocol does not identify a route's owner.
 */
const SHARED_PROTOCOLS: ReadonlySet<number> = new Set([1, KERNEL_PROTOCOL, 3, 4, 9, BIRD_PROTOCOL, 16]);

/** The settings that determine which kernel routes Bulrush owns. */
export interface RouteOwnership {
  readonly InterfacePrefix: readonly string[];
  /**
   * If true, Bulrush owns every route on a workload interface. Otherwise, it owns only the routes that have one of
   * Bulrush's route protocol numbers.
   */
  readonly RemoveExternalRoutes: boolean;
  readonly DeviceRouteProtocol: number;
  /** Whether Bulrush programs the IPIP routes to other nodes. If omitted, it does not. */
  readonly clusterRoutes?: { readonly ipip: boolean | undefined };
}

/** True if the route's protocol alone identifies it as written by the dataplane. */
export function hasOwnProtocol({ protocol }: Route, { DeviceRouteProtocol }: RouteOwnership): boolean {
  return protocol === OWN_PROTOCOL || (protocol === DeviceRouteProtocol && !SHARED_PROTOCOLS.has(DeviceRouteProtocol));
}

/** Returns true if Bulrush owns the route and may remove it. Link-local and multicast routes belong to the kernel. */
export function isOwnRoute(
  route: Route,
  interfaces: { byIndex(index: number): { readonly name: string } | undefined },
  ownership: RouteOwnership,
): boolean {
  const { DeviceRouteProtocol } = ownership;
  if (hasOwnProtocol(route, ownership)) return true;
  if (route.destination === "fe80::/64" || route.destination === "ff00::/8") return false;
  // The kernel's routes follow an address, and go when its owner removes that address.
  if (route.device === undefined || route.protocol === KERNEL_PROTOCOL) return false;
  const name = interfaces.byIndex(route.device)?.name;
  if (name !== undefined && TUNNEL_DEVICES.has(name)) return true;
  if (name === IPIP_DEVICE) return route.protocol === BIRD_PROTOCOL && ownership.clusterRoutes?.ipip === true;
  if (name === undefined || !isWorkloadInterface(name, ownership.InterfacePrefix)) return false;
  return ownership.RemoveExternalRoutes || route.protocol === DeviceRouteProtocol;
}
