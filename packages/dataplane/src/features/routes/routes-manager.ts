import { canonicalCidr, type Family, formatAddress, parseCidr } from "@bulrush/ip";
import type { DriftItem } from "../../api/drift-report.ts";
import type { DataplaneConfig } from "../../config/dataplane-config.ts";
import type { AddressCleanup } from "../../core/address-cleanup.ts";
import { BackgroundScan } from "../../core/background-scan.ts";
import type { ApplyContext, Host, Reconciler } from "../../core/reconciler.ts";
import { type LocalWorkload, routedNets, type WorkloadEndpoints } from "../../core/workload-endpoints.ts";
import type { AddressRemoval, RouteChange } from "../../kernel/interface-monitor.ts";
import { enabledFamilies } from "../../kernel/kernel-support.ts";
import type { Kernel } from "../../kernel/kernel.ts";
import type { RouteTarget } from "./route-class.ts";
import { RouteTable } from "./route-table.ts";
import { StaticNeighbors } from "./static-neighbors.ts";

/**
 * Programs the main routing table. Each address of an active local workload gets a route and, if its MAC address is
 * known, a static neighbor entry. The dataplane calls `release` before it updates the nftables rules, and `apply`
 * afterward.
 */
export class RoutesManager implements Reconciler {
  /** The main routing table of each IP family. Other reconcilers add their routes before {@link release} runs. */
  readonly tables: ReadonlyMap<Family, RouteTable>;
  readonly #config: DataplaneConfig;
  readonly #endpoints: WorkloadEndpoints;
  readonly #neighbors: StaticNeighbors;
  readonly #cleanup: AddressCleanup;
  readonly #dirty = new Set<string>();
  /** IP families whose routes could not be listed in the current apply. */
  readonly #unlisted = new Set<Family>();
  readonly #kernel: Kernel;
  readonly #scans: ReadonlyMap<RouteTable | StaticNeighbors, BackgroundScan>;

  constructor(host: Host, cleanup: AddressCleanup) {
    const { config, endpoints, interfaces } = host;
    this.#kernel = host.kernel;
    this.#cleanup = cleanup;
    this.#config = config;
    this.#endpoints = endpoints;
    this.tables = new Map(
      enabledFamilies(config).map((family) => [family, new RouteTable(family, interfaces, config)]),
    );
    this.#neighbors = new StaticNeighbors(interfaces);
    this.#scans = new Map([...this.tables.values(), this.#neighbors].map((table) => [table, new BackgroundScan(host)]));
    // Without route sync, nothing would consume the changes, and they would grow with every pod.
    if (!config.RouteSyncDisabled) endpoints.onInterfaceChange.add((name) => this.#dirty.add(name));
  }

  /** Returns true if every desired route on the interface has been programmed or rejected by the kernel. */
  hasAttemptedRoutes(interfaceName: string): boolean {
    if (this.#config.RouteSyncDisabled) return true;
    return [...this.tables.values()].every((table) => table.hasAttemptedRoutes(interfaceName));
  }

  #updateDesired(): void {
    for (const name of this.#dirty) {
      const owner = this.#endpoints.managedOwnerOf(name);
      const workload = owner?.endpoint.state === "active" ? owner : undefined;
      for (const [family, table] of this.tables)
        table.setRoutes("local-workload", name, workload === undefined ? [] : this.#targets(workload, family));
      this.#neighbors.set(name, workload === undefined ? new Map() : neighborsOf(workload));
    }
    this.#dirty.clear();
  }

  onInterfaceEvent(name: string): void {
    if (this.#config.RouteSyncDisabled) return;
    for (const table of this.tables.values()) table.touchInterface(name);
    this.#neighbors.touchInterface(name);
  }

  onRouteEvent(event: RouteChange | AddressRemoval): boolean {
    if (this.#config.RouteSyncDisabled) return false;
    if (event.kind !== "address-removed") {
      const table = this.tables.get(event.route.destination.includes(":") ? 6 : 4);
      return table?.onRouteEvent(event.route, event.kind === "route-removed") ?? false;
    }
    // Removing an address also removes or changes the routes that use it as their source, often without an event.
    const [address = ""] = event.address.address.split("/");
    const { DeviceRouteSourceAddress, DeviceRouteSourceAddressIPv6 } = this.#config;
    if (address !== DeviceRouteSourceAddress && address !== DeviceRouteSourceAddressIPv6) return false;
    this.tables.get(address.includes(":") ? 6 : 4)?.queueResync();
    return true;
  }

  queueResync(): void {
    for (const table of this.tables.values()) table.queueResync();
    this.#neighbors.queueResync();
  }

  refresh(): void {
    if (this.#config.RouteSyncDisabled) return;
    for (const [table, scan] of this.#scans) scan.start(table.verify(this.#kernel.routes), () => table.queueResync());
  }

  /**
   * Deletes the routes of addresses that their workloads no longer own, and marks their flows as stale. A family whose
   * routes cannot be listed is skipped for this apply, because a failed listing is not an empty one.
   */
  release(context: ApplyContext): void {
    this.#updateDesired();
    if (this.#config.RouteSyncDisabled) return;
    this.#unlisted.clear();
    for (const [family, table] of this.tables)
      try {
        this.#cleanup.markStale(table.release(context, this.#endpoints.allowsUnknownPods));
      } catch (error) {
        this.#unlisted.add(family);
        table.queueResync();
        context.fail(`list IPv${family} routes`, error);
      }
  }

  /** Returns the drift of routes and static neighbors. Writes nothing to the kernel. Throws if a listing fails. */
  inspect({ routes: access }: Kernel, nowMs: number): DriftItem[] {
    if (this.#config.RouteSyncDisabled) return [];
    return [
      ...[...this.tables.values()].flatMap((table) => table.inspect(access, nowMs)),
      ...this.#neighbors.inspect(access),
    ];
  }

  apply(context: ApplyContext): void {
    if (this.#config.RouteSyncDisabled) return;
    for (const [family, table] of this.tables)
      try {
        if (!this.#unlisted.has(family)) table.apply(context, (address) => this.#cleanup.isBlocked(address));
      } catch (error) {
        context.fail(`write IPv${family} routes`, error);
      }
    try {
      this.#neighbors.apply(context);
    } catch (error) {
      this.#neighbors.queueResync();
      context.fail("update workload neighbors", error);
    }
    context.counters.routes = { ip: this.tables.get(4)?.size ?? 0, ip6: this.tables.get(6)?.size ?? 0 };
  }

  #targets({ endpoint }: LocalWorkload, family: Family): RouteTarget[] {
    const source = family === 4 ? this.#config.DeviceRouteSourceAddress : this.#config.DeviceRouteSourceAddressIPv6;
    const nets = routedNets(endpoint, family).flatMap((net) => canonicalCidr(net) ?? []);
    return nets.map((destination) => ({
      destination,
      protocol: this.#config.DeviceRouteProtocol,
      metric: this.#config.routePriority[family],
      type: "unicast",
      scope: "link",
      ...(source === undefined ? {} : { source }),
    }));
  }
}

function neighborsOf({ endpoint }: LocalWorkload): Map<string, string> {
  const macs = new Map<string, string>();
  if (endpoint.mac === "") return macs;
  for (const net of routedNets(endpoint, 4)) {
    const cidr = parseCidr(net);
    if (cidr?.prefixLength === 32) macs.set(formatAddress(cidr), endpoint.mac);
  }
  return macs;
}
