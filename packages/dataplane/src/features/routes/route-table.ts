import { pushAll, setOrDelete } from "@bulrush/base";
import type { Family } from "@bulrush/ip";
import { hasErrno, isNotFound, type NetlinkError, type Route } from "@bulrush/netlink";
import type { DriftItem } from "../../api/drift-report.ts";
import { type Scan, visitInSteps } from "../../core/background-scan.ts";
import type { ApplyContext } from "../../core/reconciler.ts";
import { isWorkloadInterface } from "../../kernel/interface-names.ts";
import type { Interfaces } from "../../kernel/interfaces.ts";
import type { RouteAccess } from "../../kernel/kernel.ts";
import { singleAddress } from "../../kernel/single-address.ts";
import { MAIN_TABLE } from "../../kernel/routing-tables.ts";
import { InterfaceGrace } from "./interface-grace.ts";
import { sameRoute, selectorOf, toRoute } from "./kernel-route.ts";
import {
  destinationOf,
  RouteCandidates,
  type RouteKey,
  routeKey,
  siblingKey,
  type Winner,
} from "./route-candidates.ts";
import type { RouteClass, RouteTarget } from "./route-class.ts";
import { isOwnRoute, type RouteOwnership } from "./route-ownership.ts";

/** The kernel's default metric for IPv6 routes (IP6_RT_PRIO_USER). */
const IPV6_DEFAULT_METRIC = 1024;

/** Route write errors that only mean that the interface has gone down or been deleted. */
const INTERFACE_DOWN_ERRNOS = ["ENETDOWN", "ENODEV", "ENXIO", "ENETUNREACH"] as const;

/**
 * Reconciles one IP family's routes in the main routing table. Routes of other programs are not touched (see
 * route-ownership.ts). On each apply, call `release`, delete the conntrack entries of the freed addresses, then call
 * `apply`.
 *
 * Invariants: `#kernel` holds the owned routes from the last listing, updated by all later writes. `#dirty` holds every
 * key whose desired and actual route may differ.
 */
export class RouteTable {
  readonly #family: Family;
  readonly #interfaces: Interfaces;
  readonly #ownership: RouteOwnership;
  /**
   * The interface index of the local workload that owns each destination. An address keeps its owner while the owner's
   * interface is down or missing. It is freed when no workload claims it or when it moves to another interface. Metric
   * changes and remote owners are ignored.
   */
  readonly #owners = new Map<string, number>();
  readonly #candidates = new RouteCandidates();
  readonly #kernel = new Map<RouteKey, Route>();
  readonly #dirty = new Set<RouteKey>();
  /** The few distinct route metrics (priorities) of the desired routes and of the routes read from the kernel. */
  readonly #metrics = new Set<number>();
  readonly #rescan = new Set<string>();
  readonly #grace: InterfaceGrace;
  /** Route keys that are dirty because the kernel rejected their last write. */
  readonly #rejected = new Set<RouteKey>();
  /**
   * Addresses that workloads no longer use and that {@link release} still has to report. They carry over to the next
   * call if the kernel's response to a route deletion is lost.
   */
  readonly #freed: string[] = [];
  /** Interfaces for which the "IPv6 is disabled" warning has been logged. */
  readonly #withoutIpv6 = new Set<string>();
  #resyncNeeded = true;
  #listedOnce = false;
  /** Route deletions that the kernel has reported since the last apply, each with the route's interface. */
  #reportedDeletions: { readonly item: DriftItem; readonly interfaceName: string | undefined }[] = [];
  /** Route keys that are dirty only because a kernel event suggests that another process changed the route. */
  readonly #suspects = new Set<RouteKey>();

  constructor(family: Family, interfaces: Interfaces, ownership: RouteOwnership) {
    this.#family = family;
    this.#interfaces = interfaces;
    this.#ownership = ownership;
    this.#grace = new InterfaceGrace(interfaces, ownership.InterfacePrefix);
  }

  /** The number of Bulrush-owned routes in the kernel. */
  get size(): number {
    return this.#kernel.size;
  }

  /** Replaces a route class's desired routes on an interface. They are written by the next {@link apply}. */
  setRoutes(routeClass: RouteClass, interfaceName: string, targets: readonly RouteTarget[]): void {
    for (const key of this.#candidates.replace(routeClass, interfaceName, targets)) this.#dirty.add(key);
    for (const { metric } of targets) this.#metrics.add(metric);
  }

  /** Adds or replaces one desired route of a route class on an interface. */
  putRoute(routeClass: RouteClass, interfaceName: string, target: RouteTarget): void {
    this.#dirty.add(this.#candidates.put(routeClass, interfaceName, target));
    this.#metrics.add(target.metric);
  }

  /** Removes one desired route, identified by its destination and metric. */
  dropRoute(routeClass: RouteClass, interfaceName: string, { destination, metric }: RouteTarget): void {
    const key = routeKey(destination, metric);
    this.#candidates.drop(routeClass, interfaceName, key);
    this.#dirty.add(key);
  }

  /** Schedules a resync of an interface's routes after an interface event. */
  touchInterface(name: string): void {
    this.#rescan.add(name);
    if (this.#interfaces.get(name) === undefined) this.#withoutIpv6.delete(name);
    // Do not count this interface's recently deleted routes as drift. The kernel reports route deletions before the
    // interface change that caused them.
    this.#reportedDeletions = this.#reportedDeletions.filter(({ interfaceName }) => interfaceName !== name);
    for (const key of this.#candidates.keysOf(name)) this.#dirty.add(key);
  }

  /**
   * Handles a kernel route event. Returns true if an owned route was changed or deleted; the next apply repairs it.
   * Events for Bulrush's own writes match the cache and are ignored. A route that Bulrush deleted and immediately
   * re-added may look lost, which only causes a redundant write.
   */
  onRouteEvent(route: Route, isRemoved: boolean): boolean {
    if ((route.table ?? MAIN_TABLE) !== MAIN_TABLE) return false;
    const key = this.#keyOf(route);
    const cached = this.#kernel.get(key);
    if (cached === undefined || sameRoute(cached, route) !== isRemoved) return false;
    if (isRemoved) {
      this.#kernel.delete(key);
      // The kernel itself removes the routes of a down interface, which is not drift.
      if (route.device === undefined || this.#interfaces.byIndex(route.device)?.up === true)
        this.#reportedDeletions.push({
          item: this.#drift("missing", route),
          interfaceName: this.#interfaces.byIndex(route.device ?? 0)?.name,
        });
    } else {
      // Bulrush's own earlier write may have caused this route event, so list the kernel's routes to check for drift.
      if (!this.#dirty.has(key)) this.#suspects.add(key);
      this.#resyncNeeded = true;
    }
    this.#dirty.add(key);
    return true;
  }

  /** Returns true if every desired route on the interface has been programmed or rejected by the kernel. */
  hasAttemptedRoutes(interfaceName: string): boolean {
    if (this.#dirty.size === 0) return true;
    for (const key of this.#candidates.keysOf(interfaceName))
      if (this.#dirty.has(key) && !this.#rejected.has(key)) return false;
    return true;
  }

  /** Schedules a full route listing for the next {@link release}. */
  queueResync(): void {
    this.#resyncNeeded = true;
  }

  /** Returns false unless the kernel has exactly the cached routes. */
  *verify(access: RouteAccess): Scan {
    if (this.#resyncNeeded) return false;
    let unchanged = 0;
    let isUnexpected = false;
    yield* visitInSteps(access.routesInParts(this.#family), (route) => {
      const key = this.#keyOf(route);
      const cached = this.#kernel.get(key);
      if (cached !== undefined && sameRoute(cached, route)) unchanged++;
      else isUnexpected ||= isOwnRoute(route, this.#interfaces, this.#ownership) || this.#matchesOwnRoute(key, route);
    });
    return !isUnexpected && unchanged === this.#kernel.size;
  }

  /**
   * Refreshes the cached kernel routes and deletes the routes of addresses that their workloads no longer own. Throws
   * if a listing fails or the outcome of the writes is unknown; the next call then lists the routes again.
   *
   * @param allowsUnknownPods Whether the routes of workload interfaces that never had an endpoint must stay.
   * @returns The released addresses, whose conntrack entries must be deleted before they are routed again.
   */
  release(context: ApplyContext, allowsUnknownPods = false): readonly string[] {
    const { kernel, nowMs } = context;
    this.#grace.update(nowMs, (name) => this.#candidates.hasRoutes(name), allowsUnknownPods);
    context.repaired([...this.#refresh(kernel.routes), ...this.#reportedDeletions.map(({ item }) => item)]);
    this.#reportedDeletions = [];
    const deletes: RouteWrite[] = [];
    for (const key of this.#dirty) {
      const destination = destinationOf(key);
      const address = singleAddress(destination);
      if (address === undefined) continue;
      const staleKeys = this.#updateOwner(destination, key, nowMs);
      if (staleKeys === undefined) continue;
      this.#freed.push(address);
      for (const staleKey of staleKeys) {
        const route = this.#kernel.get(staleKey);
        if (route !== undefined) deletes.push({ key: staleKey, kind: "delete-route", route: selectorOf(route) });
      }
    }
    this.#write(context, deletes);
    return this.#freed.splice(0);
  }

  /**
   * Updates the recorded owner of an address. Returns the keys of the kernel routes to the previous owner, or
   * `undefined` if the address was not released.
   */
  #updateOwner(destination: string, known: RouteKey, nowMs: number): RouteKey[] | undefined {
    const previous = this.#owners.get(destination);
    const device = this.#candidates.localDevice(destination, known, this.#interfaces);
    if (device === "waiting" || device === previous) return undefined;
    const staleKeys: RouteKey[] = [];
    for (const metric of this.#metrics) {
      const key = siblingKey(known, destination, metric);
      const route = this.#kernel.get(key);
      if (route === undefined || route.device === device) continue;
      if (previous === undefined || route.device === previous) staleKeys.push(key);
    }
    // The address is known only from a kernel route. Keep it while its interface is new, because the workload endpoint
    // may still arrive from the datastore.
    const inGracePeriod =
      device === undefined && staleKeys.some((key) => this.#grace.covers(this.#kernel.get(key), nowMs));
    if (inGracePeriod) return undefined;
    setOrDelete(this.#owners, destination, device);
    return previous !== undefined || staleKeys.length > 0 ? staleKeys : undefined;
  }

  /**
   * Programs the desired routes, except for addresses that await conntrack cleanup. Throws if the outcome of the writes
   * is unknown; the next {@link release} then lists all routes, and the writes are retried.
   */
  apply(context: ApplyContext, isCleanupPending: (address: string) => boolean): void {
    const deferred = new Set<RouteKey>();
    const inGracePeriod = new Set<RouteKey>();
    const deletes: RouteWrite[] = [];
    const writes: RouteWrite[] = [];
    for (const key of this.#dirty) {
      const winner = this.#candidates.winner(key, this.#interfaces);
      const desired = winner === undefined ? undefined : toRoute(winner);
      const actual = this.#kernel.get(key);
      if (desired === undefined && actual !== undefined) {
        if (this.#grace.covers(actual, context.nowMs)) inGracePeriod.add(key);
        else deletes.push({ key, kind: "delete-route", route: selectorOf(actual) });
      } else if (winner !== undefined && this.#mustWait(winner, isCleanupPending)) deferred.add(key);
      else if (desired !== undefined && (actual === undefined || !sameRoute(desired, actual))) {
        // In IPv6, writing a route with a different device adds a second route, so delete the old route first.
        if (this.#family === 6 && actual !== undefined && actual.device !== desired.device)
          deletes.push({ key, kind: "delete-route", route: selectorOf(actual) });
        writes.push({ key, kind: "replace-route", route: desired });
      }
    }
    this.#dirty.clear();
    this.#rejected.clear();
    for (const key of [...inGracePeriod, ...deferred]) this.#dirty.add(key);
    this.#write(context, [...deletes, ...writes]);
    context.requeueAt(this.#grace.firstEndMs([...inGracePeriod].map((key) => this.#kernel.get(key))));
  }

  #write(context: ApplyContext, operations: readonly RouteWrite[]): void {
    if (operations.length === 0) return;
    const failed = new Map<number, NetlinkError>();
    const batch = operations.map(({ kind, route }) => ({ kind, route }));
    try {
      for (const { error, index } of context.kernel.routes.apply(batch)) failed.set(index, error);
    } catch (error) {
      for (const { key } of operations) this.#dirty.add(key);
      this.#resyncNeeded = true;
      throw error;
    }
    context.counters.routeWrites += operations.length;
    for (const [index, operation] of operations.entries()) {
      const { key } = operation;
      const error = failed.get(index);
      if (error === undefined || (operation.kind === "delete-route" && isNotFound(error)))
        setOrDelete(this.#kernel, key, operation.kind === "delete-route" ? undefined : operation.route);
      else {
        this.#dirty.add(key);
        this.#rejected.add(key);
        const { destination, device } = operation.route;
        const name = this.#interfaces.byIndex(device ?? 0)?.name;
        if (hasErrno(error, ...INTERFACE_DOWN_ERRNOS)) {
          // Not a failure: the interface monitor will report that the interface is down or deleted.
          if (name !== undefined) this.#rescan.add(name);
        } else if (this.#isIpv6Disabled(operation, error) && name !== undefined) {
          if (!this.#withoutIpv6.has(name))
            context.log("warn", "Cannot add route: IPv6 is disabled", {
              destination,
              interface: name,
              error: error.message,
            });
          this.#withoutIpv6.add(name);
        } else {
          context.fail(`update route ${destination}`, error);
          this.#resyncNeeded = true;
        }
      }
    }
  }

  /** Returns true if a route write failed because the interface has disable_ipv6 set. Each apply retries the write. */
  #isIpv6Disabled({ kind }: RouteWrite, error: NetlinkError): boolean {
    return this.#family === 6 && kind === "replace-route" && hasErrno(error, "EACCES");
  }

  /** Lists the routes that need a resync, marks differences as dirty, and returns the drift. */
  #refresh(access: RouteAccess): DriftItem[] {
    if (this.#resyncNeeded) {
      const listed = this.#list(access.routes({ family: this.#family }));
      this.#resyncNeeded = false;
      this.#rescan.clear();
      const drift = this.#adopt(listed, () => true);
      this.#suspects.clear();
      this.#listedOnce = true;
      return drift;
    }
    if (this.#rescan.size > 0) this.#pruneDeletedInterfaces();
    const drift: DriftItem[] = [];
    for (const name of this.#rescan) {
      const device = this.#interfaces.get(name)?.index;
      if (device !== undefined)
        pushAll(
          drift,
          this.#adopt(this.#list(access.routes({ family: this.#family, device })), (route) => route.device === device),
        );
    }
    this.#rescan.clear();
    return drift;
  }

  /** Removes the cached routes of deleted interfaces. The kernel has already deleted those routes. */
  #pruneDeletedInterfaces(): void {
    for (const [key, { device }] of this.#kernel)
      if (device !== undefined && this.#interfaces.byIndex(device) === undefined) {
        this.#kernel.delete(key);
        this.#dirty.add(key);
      }
  }

  #list(routes: readonly Route[]): Map<RouteKey, Route> {
    const owned = new Map<RouteKey, Route>();
    const others: Route[] = [];
    for (const route of routes)
      if (isOwnRoute(route, this.#interfaces, this.#ownership)) owned.set(this.#keyOf(route), route);
      else others.push(route);
    // If other programs use the same route protocol number, one of their routes may have the same destination and
    // metric as Bulrush's. The route then counts as Bulrush's only if its other attributes match too.
    for (const route of others) {
      const key = this.#keyOf(route);
      if (!owned.has(key) && this.#matchesOwnRoute(key, route)) owned.set(key, route);
    }
    for (const route of owned.values()) this.#metrics.add(this.#metric(route));
    return owned;
  }

  /** Returns true if a listed route equals the cached or the desired route for its key. */
  #matchesOwnRoute(key: RouteKey, route: Route): boolean {
    const cached = this.#kernel.get(key);
    if (cached !== undefined && sameRoute(cached, route)) return true;
    const winner = this.#candidates.winner(key, this.#interfaces);
    return winner !== undefined && sameRoute(toRoute(winner), route);
  }

  #keyOf(route: Route): RouteKey {
    return routeKey(route.destination, this.#metric(route), route.tos);
  }

  #adopt(listed: ReadonlyMap<RouteKey, Route>, covers: (route: Route) => boolean): DriftItem[] {
    const drift: DriftItem[] = [];
    for (const [key, route] of this.#kernel)
      if (covers(route) && !listed.has(key)) {
        this.#kernel.delete(key);
        if (this.#isExternalChange(key)) drift.push(this.#drift("missing", route));
        this.#dirty.add(key);
      }
    for (const [key, route] of listed) {
      const cached = this.#kernel.get(key);
      this.#kernel.set(key, route);
      if (!this.#listedOnce) this.#adoptOwner(route);
      if (cached !== undefined && sameRoute(cached, route)) continue;
      if (this.#listedOnce && this.#isExternalChange(key))
        drift.push(this.#drift(cached === undefined ? "unknown" : "changed", route));
      this.#dirty.add(key);
    }
    return drift;
  }

  /** Returns true if a difference at this route key was caused by another process, not by a pending update. */
  #isExternalChange(key: RouteKey): boolean {
    return !this.#dirty.has(key) || this.#suspects.has(key);
  }

  #drift(state: DriftItem["state"], { destination, device, via }: Route): DriftItem {
    const name = device === undefined ? undefined : this.#interfaces.byIndex(device)?.name;
    const parts = [via === undefined ? "" : `via ${via}`, name === undefined ? "" : `dev ${name}`];
    return { kind: "route", name: destination, state, detail: parts.filter((part) => part !== "").join(" ") };
  }

  /**
   * Returns the differences between desired and actual routes, ignoring unknown routes in their grace period. Writes
   * nothing to the kernel. Throws if the listing fails.
   */
  inspect(access: RouteAccess, nowMs: number): DriftItem[] {
    const listed = this.#list(access.routes({ family: this.#family }));
    const items: DriftItem[] = [];
    for (const [key, route] of listed) {
      const winner = this.#candidates.winner(key, this.#interfaces);
      if (winner === undefined) {
        if (!this.#grace.covers(route, nowMs)) items.push(this.#drift("unknown", route));
      } else if (!sameRoute(toRoute(winner), route)) items.push(this.#drift("changed", route));
    }
    for (const key of this.#candidates.keys()) {
      const winner = listed.has(key) ? undefined : this.#candidates.winner(key, this.#interfaces);
      if (winner !== undefined) items.push(this.#drift("missing", toRoute(winner)));
    }
    return items;
  }

  /**
   * Returns true if a route cannot be programmed yet. Either conntrack cleanup is pending for its address, or
   * `release()` has not yet recorded the workload that now owns the address.
   */
  #mustWait(
    { candidate: { routeClass, target }, device }: Winner,
    isCleanupPending: (address: string) => boolean,
  ): boolean {
    const address = singleAddress(target.destination);
    if (address === undefined) return false;
    return (
      isCleanupPending(address) || (routeClass === "local-workload" && this.#owners.get(target.destination) !== device)
    );
  }

  #metric(route: Route): number {
    const metric = route.metric ?? 0;
    return this.#family === 6 && metric === 0 ? IPV6_DEFAULT_METRIC : metric;
  }

  /** Infers an address's owner from a workload route that the previous run left in the kernel. */
  #adoptOwner({ destination, device }: Route): void {
    if (device === undefined || singleAddress(destination) === undefined) return;
    const name = this.#interfaces.byIndex(device)?.name;
    if (name !== undefined && isWorkloadInterface(name, this.#ownership.InterfacePrefix))
      this.#owners.set(destination, device);
  }
}

/** A route operation, with the key of its route. */
interface RouteWrite {
  readonly key: RouteKey;
  readonly kind: "replace-route" | "delete-route";
  readonly route: Route;
}
