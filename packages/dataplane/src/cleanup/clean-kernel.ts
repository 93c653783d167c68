import { isDeepStrictEqual } from "node:util";
import { closing } from "@bulrush/base";
import { areWithin } from "@bulrush/ip";
import {
  type Link,
  openRouteConnection,
  type Route,
  type RouteConnection,
  type RouteOperation,
} from "@bulrush/netlink";
import { openNftConnection } from "@bulrush/nftables";
import type { DataplaneConfig } from "../config/dataplane-config.ts";
import { NO_ACCEPT_RULES, planAcceptRules } from "../features/iptables/accept-rules.ts";
import { readSharedTable } from "../features/iptables/shared-table.ts";
import { POD_BRIDGE_OPTIONS } from "../features/pod-discovery/pod-bridges.ts";
import { planBandwidth, IFB_DEVICE_PREFIX, ifbDeviceName } from "../features/qos/bandwidth-plan.ts";
import { BIRD_PROTOCOL, hasOwnProtocol, OWN_PROTOCOL } from "../features/routes/route-ownership.ts";
import { IPIP_DEVICE, isWorkloadInterface, VXLAN_DEVICE } from "../kernel/interface-names.ts";
import { isOwnTable } from "../kernel/nftables/tables.ts";
import { deleteTables } from "./hand-over.ts";
import { planHostPortRemoval } from "./host-ports.ts";

/** Receives the cleanup result for each kernel object. `item` is a description such as "device vxlan.calico". */
export interface CleanupReporter {
  removed(item: string): void;
  failed(item: string, error: unknown): void;
}

/** A description of a kernel object and the writes that remove it. */
type Removal = readonly [item: string, ...operations: RouteOperation[]];
type FindRemovals = (kernel: RouteConnection, config: DataplaneConfig, pools: readonly string[]) => Iterable<Removal>;

/** Cleanup steps in execution order. Each step reads the kernel state after the previous step has finished. */
const STEPS: Readonly<Record<string, FindRemovals>> = {
  "routing rules": routingRules,
  routes,
  "bandwidth limits": bandwidthLimits,
  devices,
  "bridge options": bridgeOptions,
  "IP-in-IP addresses": ipipAddresses,
};

/**
 * Removes the dataplane's objects from the current network namespace. Idempotent. Never throws: a failure is reported
 * and the remaining objects are still removed.
 *
 * Routes and neighbor entries of local pods are kept. The dataplane takes them over from the CNI plugin, so the pods
 * would be unreachable without them; the kernel deletes them with the pod's interface. Sysctls are kept for the same
 * reason.
 *
 * @param pools The CIDRs of the IP pools, which identify the tunnel addresses of `tunl0`.
 */
export function cleanKernel(config: DataplaneConfig, reporter: CleanupReporter, pools: readonly string[] = []): void {
  const remove = (item: string, write: () => void): void => {
    try {
      write();
      reporter.removed(item);
    } catch (error) {
      reporter.failed(item, error);
    }
  };
  const step = <T extends { close(): void }>(name: string, open: () => T, run: (connection: T) => void): void => {
    try {
      using connection = closing(open());
      run(connection);
    } catch (error) {
      reporter.failed(name, error);
    }
  };

  for (const [name, find] of Object.entries(STEPS))
    step(name, openRouteConnection, (kernel) => {
      for (const [item, ...operations] of find(kernel, config, pools))
        remove(item, () => {
          const [failure] = kernel.apply(operations);
          if (failure !== undefined) throw failure.error;
        });
    });
  step("hostPort rules", openNftConnection, (nft) => {
    for (const family of ["ip", "ip6"] as const) {
      const nat = readSharedTable(nft, { family, name: "nat" }, "all");
      const removal = planHostPortRemoval(nat);
      if (!removal.isEmpty) remove(`hostPort rules in table ${family} nat`, () => nft.run(removal));
    }
  });
  step("iptables accept rules", openNftConnection, (nft) => {
    for (const family of ["ip", "ip6"] as const) {
      const filter = readSharedTable(nft, { family, name: "filter" }, "entry");
      const removal = planAcceptRules(filter, NO_ACCEPT_RULES);
      if (!removal.isEmpty) remove(`accept rules in table ${family} filter`, () => nft.run(removal));
    }
  });
  // Delete the nftables tables last, because they filter traffic to the tunnel ports.
  step("nftables tables", openNftConnection, (nft) => {
    const tables = nft.tables().filter(({ name }) => isOwnTable(name));
    deleteTables(nft, tables);
    for (const { family, name } of tables) reporter.removed(`nftables table ${family} ${name}`);
  });
}

function* routingRules(kernel: RouteConnection): Iterable<Removal> {
  for (const family of [4, 6] as const)
    for (const rule of kernel.rules(family))
      if (rule.protocol === OWN_PROTOCOL)
        yield [`IPv${family} routing rule ${rule.priority} (table ${rule.table})`, { kind: "delete-rule", rule }];
}

function* routes(kernel: RouteConnection, config: DataplaneConfig): Iterable<Removal> {
  const links = new Map(kernel.links().map((link) => [link.index, link]));
  const leadsToLocalPod = ({ device = 0, via }: Route): boolean => {
    const link = links.get(device);
    // Treat every veth as a pod interface, because cleanup may not know an InterfacePrefix that was set in the
    // datastore.
    return via === undefined && link !== undefined && (link.kind === "veth" || isWorkload(link, config));
  };
  // BIRD leaves its routes in place when it stops. In other modes, a BIRD on this host is not Bulrush's.
  const isOfOwnBird = ({ protocol }: Route): boolean => protocol === BIRD_PROTOCOL && config.NetworkingMode === "BGP";
  for (const route of kernel.routes({ table: "all" }))
    if (isOfOwnBird(route) || (hasOwnProtocol(route, config) && !leadsToLocalPod(route)))
      yield [`${route.type ?? "unicast"} route ${route.destination}`, { kind: "delete-route", route }];
}

function* bandwidthLimits(kernel: RouteConnection, config: DataplaneConfig): Iterable<Removal> {
  const links = new Map(kernel.links().map((link) => [link.name, link]));
  const qdiscs = kernel.qdiscs();
  for (const link of links.values()) {
    const ifbDevice = links.get(ifbDeviceName(link.name));
    if (ifbDevice === undefined && !isWorkload(link, config)) continue;
    const state = { link, ifbDevice, qdiscs, filters: kernel.ingressFilters(link.index) };
    const operations = planBandwidth({ ingress: undefined, egress: undefined }, state);
    if (operations.length > 0) yield [`bandwidth limits of ${link.name}`, ...operations];
  }
}

/** The kernel deletes a device's addresses, neighbors and forwarding entries with it. */
function* devices(kernel: RouteConnection, config: DataplaneConfig): Iterable<Removal> {
  for (const { index, kind, name } of kernel.links())
    if (
      (kind === "vxlan" && Object.values<string>(VXLAN_DEVICE).includes(name)) ||
      (kind === "wireguard" && Object.values(config.wireguardDevice).includes(name)) ||
      (kind === "ifb" && name.startsWith(IFB_DEVICE_PREFIX))
    )
      yield [`device ${name}`, { kind: "delete-link", link: index }];
}

/** Restores the kernel's defaults on bridges that have exactly the options that the dataplane sets. */
function* bridgeOptions(kernel: RouteConnection): Iterable<Removal> {
  const change = { bridge: { callsNetfilter: false, linkLocalLearning: true } };
  for (const { bridge, index, name } of kernel.links())
    if (isDeepStrictEqual(bridge, POD_BRIDGE_OPTIONS))
      yield [`filtering options of bridge ${name}`, { kind: "change-link", link: index, change }];
}

/**
 * Yields the addresses to remove from the kernel's IP-in-IP device, which itself cannot be deleted. The addresses are
 * kept while another program, such as BIRD, has routes through the device. An address outside the IP pools is another
 * program's, such as a load balancer's with direct server return.
 */
function* ipipAddresses(kernel: RouteConnection, config: DataplaneConfig, pools: readonly string[]): Iterable<Removal> {
  const device = kernel.link(IPIP_DEVICE)?.index;
  if (device === undefined || config.RouteSyncDisabled || kernel.routes({ device, family: 4 }).length > 0) return;
  for (const address of kernel.addresses({ device, family: 4 }))
    if (areWithin([address.address], pools))
      yield [`address ${address.address} of ${IPIP_DEVICE}`, { kind: "delete-address", address }];
}

function isWorkload({ name }: Link, config: DataplaneConfig): boolean {
  return isWorkloadInterface(name, config.InterfacePrefix);
}
