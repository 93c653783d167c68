import { getOrInsert } from "@bulrush/base";
import type { Interfaces } from "../../kernel/interfaces.ts";
import { NO_INTERFACE, ROUTE_CLASSES, type RouteClass, type RouteTarget } from "./route-class.ts";

/** Identifies a route within a table as the kernel does: by destination, metric and TOS. Desired routes have no TOS. */
export type RouteKey = string;

export function routeKey(destination: string, metric: number, tos = 0): RouteKey {
  return tos === 0 ? `${destination} ${metric}` : `${destination} ${metric} tos ${tos}`;
}

/** Returns `routeKey(destination, metric)`. Reuses `known`, a key of the same destination, if its metric matches. */
export function siblingKey(known: RouteKey, destination: string, metric: number): RouteKey {
  const offset = destination.length + 1;
  return Number(known.slice(offset)) === metric ? known : routeKey(destination, metric);
}

/** Returns the destination CIDR of a route key. */
export function destinationOf(key: RouteKey): string {
  return key.slice(0, key.indexOf(" "));
}

/** A route that one source of routes (a `RouteClass`) requests on one interface. */
export interface Candidate {
  readonly routeClass: RouteClass;
  readonly interfaceName: string;
  readonly target: RouteTarget;
}

/** The selected route candidate and its interface index, which is 0 for a route without an interface. */
export interface Winner {
  readonly candidate: Candidate;
  readonly device: number;
}

/**
 * Stores all requested routes, by route class and interface, and resolves conflicts between them.
 *
 * Invariants: `#byKey` and `#bySource` hold the same candidates and no empty entries. `#metrics` includes the metric of
 * every candidate.
 */
export class RouteCandidates {
  /** The requested routes by interface name and route class. */
  readonly #bySource = new Map<string, Map<RouteClass, Map<RouteKey, Candidate>>>();
  /** The requested routes for each destination and metric. There is rarely more than one. */
  readonly #byKey = new Map<RouteKey, Candidate[]>();
  readonly #metrics = new Set<number>();

  /**
   * Replaces the routes that a route class requests on an interface. Returns the route keys for which a different route
   * may now be selected.
   */
  replace(routeClass: RouteClass, interfaceName: string, targets: readonly RouteTarget[]): Set<RouteKey> {
    const changed = new Set<RouteKey>();
    for (const key of this.#bySource.get(interfaceName)?.get(routeClass)?.keys() ?? []) {
      changed.add(key);
      // Deleting the current key while iterating over a Map is safe.
      this.drop(routeClass, interfaceName, key);
    }
    for (const target of targets) changed.add(this.put(routeClass, interfaceName, target));
    return changed;
  }

  /** Adds or replaces a route candidate and returns its key. */
  put(routeClass: RouteClass, interfaceName: string, target: RouteTarget): RouteKey {
    const key = routeKey(target.destination, target.metric);
    this.#metrics.add(target.metric);
    const candidate: Candidate = { routeClass, interfaceName, target };
    const classes = getOrInsert(this.#bySource, interfaceName, () => new Map());
    getOrInsert(classes, routeClass, () => new Map()).set(key, candidate);
    const others = this.#byKey.get(key);
    if (others === undefined) this.#byKey.set(key, [candidate]);
    else {
      const index = others.findIndex((other) => hasSource(other, routeClass, interfaceName));
      if (index < 0) others.push(candidate);
      else others[index] = candidate;
    }
    return key;
  }

  /** Removes a route candidate if it exists. */
  drop(routeClass: RouteClass, interfaceName: string, key: RouteKey): void {
    const classes = this.#bySource.get(interfaceName);
    const candidates = classes?.get(routeClass);
    if (candidates?.delete(key) !== true) return;
    if (candidates.size === 0) classes?.delete(routeClass);
    if (classes?.size === 0) this.#bySource.delete(interfaceName);
    const remaining = this.#byKey.get(key)?.filter((other) => !hasSource(other, routeClass, interfaceName)) ?? [];
    if (remaining.length === 0) this.#byKey.delete(key);
    else this.#byKey.set(key, remaining);
  }

  /** Returns the keys (destination and metric) of all requested routes. */
  keys(): Iterable<RouteKey> {
    return this.#byKey.keys();
  }

  /** Yields the keys of all routes that are requested on an interface. */
  *keysOf(interfaceName: string): Generator<RouteKey> {
    for (const candidates of this.#bySource.get(interfaceName)?.values() ?? []) yield* candidates.keys();
  }

  /** Returns true if any route is requested on an interface. */
  hasRoutes(interfaceName: string): boolean {
    return this.#bySource.has(interfaceName);
  }

  /**
   * Returns the interface index of the local workload that owns the destination, "waiting" if that workload's interface
   * is not up, or `undefined` if no local workload claims the destination.
   */
  localDevice(destination: string, known: RouteKey, interfaces: Interfaces): number | "waiting" | undefined {
    let waiting = false;
    for (const metric of this.#metrics) {
      const key = siblingKey(known, destination, metric);
      const candidates = this.#byKey.get(key);
      if (candidates === undefined) continue;
      const winner = this.winner(key, interfaces);
      if (winner?.candidate.routeClass === "local-workload") return winner.device;
      waiting ||= candidates.some(({ routeClass }) => routeClass === "local-workload");
    }
    return waiting ? "waiting" : undefined;
  }

  /**
   * Selects the route to program among those requested for a route key: the one with the highest-priority route class
   * whose interface is up. If several tie, the route on the newest interface is selected.
   */
  winner(key: RouteKey, interfaces: Interfaces): Winner | undefined {
    let best: Winner | undefined;
    for (const candidate of this.#byKey.get(key) ?? []) {
      const device = deviceOf(candidate.interfaceName, interfaces);
      if (device === undefined) continue;
      const contender: Winner = { candidate, device };
      if (best === undefined || beats(contender, best)) best = contender;
    }
    return best;
  }
}

function hasSource(candidate: Candidate, routeClass: RouteClass, interfaceName: string): boolean {
  return candidate.interfaceName === interfaceName && candidate.routeClass === routeClass;
}

/** Returns the interface's index if it is up, 0 for NO_INTERFACE, and otherwise `undefined`. */
function deviceOf(interfaceName: string, interfaces: Interfaces): number | undefined {
  if (interfaceName === NO_INTERFACE) return 0;
  const link = interfaces.get(interfaceName);
  return link?.up === true ? link.index : undefined;
}

function beats(a: Winner, b: Winner): boolean {
  const rank = ROUTE_CLASSES.indexOf(a.candidate.routeClass) - ROUTE_CLASSES.indexOf(b.candidate.routeClass);
  return rank === 0 ? a.device > b.device : rank < 0;
}
