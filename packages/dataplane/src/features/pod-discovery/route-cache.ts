import { getOrInsert } from "@bulrush/base";
import type { Link, Route } from "@bulrush/netlink";
import { BackgroundScan } from "../../core/background-scan.ts";
import type { Host } from "../../core/reconciler.ts";
import type { AddressRemoval, RouteChange } from "../../kernel/interface-monitor.ts";
import type { Kernel } from "../../kernel/kernel.ts";
import { MAIN_TABLE } from "../../kernel/routing-tables.ts";
import { singleAddress } from "../../kernel/single-address.ts";
import { type HostLinks, type RouteSummary, summarizeRoutes, verifySummary } from "./host-links.ts";

/**
 * Listing a large routing table for every new pod is slow. This class caches the routes that pod discovery reads, and
 * lists them again only after a change that may concern pods.
 */
export class RouteCache {
  readonly #host: Host;
  readonly #findLink: (index: number) => Link | undefined;
  /** Cached summary of the main routing table; `undefined` while the routes need to be listed again. */
  #routes: RouteSummary | undefined;
  /** Cached routes of the pod bridges, by interface index. */
  readonly #bridgeRoutes = new Map<number, readonly Route[]>();
  readonly #routeScan: BackgroundScan;

  constructor(host: Host, findLink: (index: number) => Link | undefined) {
    this.#host = host;
    this.#findLink = findLink;
    this.#routeScan = new BackgroundScan(host);
  }

  /** Returns the summary of the main table. It is empty if no link may carry pods. */
  summary(links: HostLinks, kernel: Kernel): RouteSummary {
    if (!links.all.some((link) => links.mayCarryPods(link))) return summarizeRoutes([]);
    this.#routes ??= summarizeRoutes(kernel.routes.routes());
    return this.#routes;
  }

  onBridge(device: number, kernel: Kernel): readonly Route[] {
    return getOrInsert(this.#bridgeRoutes, device, () => kernel.routes.routes({ device }));
  }

  /** Returns true if the event changed or cleared the cache. `links` are those of the last discovery. */
  onEvent(event: RouteChange | AddressRemoval, links: HostLinks | undefined): boolean {
    if (event.kind === "address-removed" || (event.route.table ?? MAIN_TABLE) !== MAIN_TABLE) return false;
    const { kind, route } = event;
    // A route that moves to another device is not reported as removed from its bridge.
    const isOnBridge = [...this.#bridgeRoutes].some(
      ([index, routes]) =>
        index === route.device || routes.some(({ destination }) => destination === route.destination),
    );
    const isRelevant = (route.hops ?? [route]).some(({ device = 0, via }) => {
      const link = this.#findLink(device);
      if (device === 0 || (link !== undefined && links?.mayCarryPods(link) !== true)) return false;
      if (via === undefined) return singleAddress(route.destination) !== undefined;
      // Routes to other nodes change frequently, so ignore a change unless it could affect whether its interface counts
      // as an uplink.
      const knownUplinks = kind === "route" ? this.#routes?.transit : this.#routes?.defaults;
      return knownUplinks?.has(device) !== true;
    });
    const affectsSummary = isRelevant && this.#routes !== undefined;
    if (!isOnBridge && !affectsSummary) return false;
    if (isOnBridge || kind !== "route" || !this.#addHostRoute(route)) this.clear();
    return true;
  }

  /**
   * Adds the route to a new pod to the summary, so that the whole table need not be listed. Returns false for any other
   * route, and for an address that has one already, because the event does not say whether it replaces that.
   */
  #addHostRoute({ destination, device, hops, via }: Route): boolean {
    const address = singleAddress(destination);
    if (address === undefined || device === undefined || hops !== undefined || via !== undefined) return false;
    if (this.#routes === undefined || this.#routes.hostRoutes.has(address)) return false;
    this.#routes.hostRoutes.set(address, [device]);
    return true;
  }

  clear(): void {
    this.#routes = undefined;
    this.#bridgeRoutes.clear();
  }

  /** Compares the cached summary, if any, with the kernel in the background. Calls `onStale` if it must be cleared. */
  verify(readLinks: () => HostLinks, onStale: () => void): void {
    if (this.#routes === undefined) return;
    const scan = verifySummary(this.#host.kernel.routes, readLinks(), () => this.#routes);
    this.#routeScan.start(scan, onStale);
  }

  forgetDeletedLinks(links: HostLinks): void {
    // The kernel deletes a link's IPv4 routes without an event.
    for (const [address, devices] of this.#routes?.hostRoutes ?? [])
      if (!devices.some((index) => links.byIndex.has(index))) this.#routes?.hostRoutes.delete(address);
  }
}
