import type { Family } from "@bulrush/ip";
import type {
  Route,
  RouteOperation,
  RoutingRule,
  WireguardChange,
  WireguardDevice,
  WireguardPeerChange,
} from "@bulrush/netlink";
import { OWN_PROTOCOL } from "../routes/route-ownership.ts";
import { NO_KEY, type WireguardHost, type WireguardPlan } from "./wireguard-hosts.ts";

/** The kernel's reserved routing tables: RT_TABLE_UNSPEC, RT_TABLE_DEFAULT, RT_TABLE_MAIN and RT_TABLE_LOCAL. */
const KERNEL_TABLES: ReadonlySet<number> = new Set([0, 253, 254, 255]);

export function hasPrivateKey(device: WireguardDevice): boolean {
  return device.privateKey !== undefined && device.privateKey !== NO_KEY;
}

export interface WireguardSettings {
  readonly port: number;
  readonly mark: number;
  readonly keepaliveSeconds: number;
}

/**
 * Returns the changes to the WireGuard device's settings and peers, or `undefined` if it is in sync.
 *
 * @param written The endpoint last written for each peer, by public key. An endpoint that the kernel has since learned
 * through roaming is kept.
 */
export function planDevice(
  device: WireguardDevice,
  settings: WireguardSettings,
  hosts: readonly WireguardHost[],
  written: ReadonlyMap<string, string>,
): WireguardChange | undefined {
  const peers: WireguardPeerChange[] = [];
  const desired = new Map(hosts.map((host) => [host.publicKey, host]));
  const present = new Map(device.peers.map((peer) => [peer.publicKey, peer]));
  // Remove peers first, because an allowed IP may move from a removed peer to a new peer.
  for (const publicKey of present.keys()) if (!desired.has(publicKey)) peers.push({ publicKey, remove: true });
  const { keepaliveSeconds } = settings;
  for (const { endpoint, networks, publicKey } of hosts) {
    const peer = present.get(publicKey);
    const isEndpointSet = peer?.endpoint !== undefined && (written.get(publicKey) ?? peer.endpoint) === endpoint;
    const isSame =
      peer !== undefined &&
      isEndpointSet &&
      peer.keepaliveSeconds === keepaliveSeconds &&
      peer.allowedIps.length === networks.length &&
      networks.every((network) => peer.allowedIps.includes(network));
    if (!isSame)
      peers.push({ publicKey, ...(isEndpointSet ? {} : { endpoint }), keepaliveSeconds, allowedIps: networks });
  }
  const change = {
    ...(device.port === settings.port ? {} : { port: settings.port }),
    ...(device.mark === settings.mark ? {} : { mark: settings.mark }),
    ...(peers.length === 0 ? {} : { peers }),
  };
  return Object.keys(change).length === 0 ? undefined : { name: device.name, ...change };
}

/** Plans the WireGuard routing table: device routes for encrypted destinations and throw routes for the rest. */
export function planRoutes(
  table: number,
  device: number,
  { hosts, isKeyPublished, unencrypted }: WireguardPlan,
  actual: readonly Route[],
  family: Family,
): RouteOperation[] {
  // These are the kernel's default route metrics for IPv4 and IPv6.
  const shared = { table, protocol: OWN_PROTOCOL, metric: family === 4 ? 0 : 1024 } as const;
  const desired = new Map<string, Route>();
  for (const destination of unencrypted)
    desired.set(destination, { ...shared, destination, type: "throw", scope: "universe" });
  if (isKeyPublished)
    for (const { networks } of hosts)
      for (const destination of networks)
        desired.set(destination, { ...shared, destination, device, scope: family === 4 ? "link" : "universe" });
  const deletes: RouteOperation[] = [];
  for (const route of actual.filter((each) => isTunnelRoute(each, device))) {
    const desiredRoute = desired.get(route.destination);
    if (desiredRoute !== undefined && isSameRoute(route, desiredRoute)) desired.delete(route.destination);
    else if (desiredRoute === undefined || family === 6 || (route.metric ?? 0) !== desiredRoute.metric)
      deletes.push({ kind: "delete-route", route });
  }
  const writes = desired.values().map((route): RouteOperation => ({ kind: "replace-route", route }));
  return [...deletes, ...writes];
}

function isSameRoute(actual: Route, desiredRoute: Route): boolean {
  const type = actual.type ?? "unicast";
  return (
    type === (desiredRoute.type ?? "unicast") &&
    actual.protocol === desiredRoute.protocol &&
    (actual.metric ?? 0) === desiredRoute.metric &&
    actual.via === undefined &&
    // Ignore a throw route's device: in IPv6 the kernel reports the loopback device.
    (type === "throw" || actual.device === desiredRoute.device)
  );
}

/** Returns the routing rule that sends packets without WireGuard's firewall mark to the WireGuard routing table. */
export function wireguardRule(family: Family, priority: number, table: number, mark: number): RoutingRule {
  return { family, priority, table, mark: { value: mark, mask: mark }, invert: true, protocol: OWN_PROTOCOL };
}

/** Returns true if Bulrush or Felix wrote a route in WireGuard's table. `device` is the WireGuard device's index. */
export function isTunnelRoute(route: Route, device: number | undefined): boolean {
  return isWireguardRoute(route) || route.type === "throw" || (device !== undefined && route.device === device);
}

/** Returns true if a rule matches only on the absence of a single mark bit, as those of Bulrush and Felix do. */
export function isTunnelRule({ invert, mark, source }: RoutingRule): boolean {
  return (
    invert === true &&
    mark !== undefined &&
    mark.value === mark.mask &&
    mark.value !== 0 &&
    (mark.value & (mark.value - 1)) === 0 &&
    source === undefined
  );
}

interface WireguardLeftovers {
  readonly rules: readonly RoutingRule[];
  /**
   * The routing tables that a previous WireGuard configuration's rules refer to. Routes in these tables that have
   * Bulrush's protocol number must be removed too.
   */
  readonly tables: readonly number[];
  /**
   * The ID of the current WireGuard routing table, if one of Bulrush's routing rules refers to it. The table may still
   * have routes through a WireGuard device with a previously configured name.
   */
  readonly ownTable: number | undefined;
}

/**
 * Finds Bulrush routing rules from a previous configuration: rules for a table that is neither current nor reserved.
 */
export function planLeftovers(currentRule: RoutingRule, actual: readonly RoutingRule[]): WireguardLeftovers {
  const ownedRules = actual.filter(
    (rule) => isTunnelRule(rule) && rule.priority === currentRule.priority && rule.protocol === OWN_PROTOCOL,
  );
  const rules = ownedRules.filter(({ table }) => table !== currentRule.table && !KERNEL_TABLES.has(table));
  return {
    rules,
    tables: [...new Set(rules.map(({ table }) => table))],
    ownTable: ownedRules.some(({ table }) => table === currentRule.table) ? currentRule.table : undefined,
  };
}

export function isWireguardRoute({ protocol }: Route): boolean {
  return protocol === OWN_PROTOCOL;
}

/**
 * Plans the deletion of outdated WireGuard rules for `table`, then the addition of the desired rule if it is missing.
 */
export function planRules(
  desired: RoutingRule | undefined,
  table: number,
  actual: readonly RoutingRule[],
): RouteOperation[] {
  const operations: RouteOperation[] = [];
  let exists = desired === undefined;
  for (const rule of actual) {
    if (rule.table !== table || !isTunnelRule(rule)) continue;
    if (desired !== undefined && !exists && isSameRule(rule, desired)) exists = true;
    else operations.push({ kind: "delete-rule", rule });
  }
  if (!exists && desired !== undefined) operations.push({ kind: "add-rule", rule: desired });
  return operations;
}

/** Compares two routing rules, ignoring their protocol. */
export function isSameRule(a: RoutingRule, b: RoutingRule): boolean {
  return (
    a.family === b.family &&
    a.priority === b.priority &&
    a.table === b.table &&
    a.mark?.value === b.mark?.value &&
    a.mark?.mask === b.mark?.mask &&
    a.source === b.source &&
    a.invert === b.invert
  );
}
