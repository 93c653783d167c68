import { minOf } from "@bulrush/base";
import type { Route } from "@bulrush/netlink";
import { isWorkloadInterface } from "../../kernel/interface-names.ts";
import type { Interfaces } from "../../kernel/interfaces.ts";

/** How long unexpected routes may stay on a new workload interface, whose endpoint may not have arrived yet. */
const GRACE_MS = 10_000;

/**
 * Tracks the grace period during which unexpected routes on a new workload interface are kept. The CNI plugin adds a
 * pod's route before the agent receives the endpoint. The period ends early once the interface has desired routes.
 * While unknown pods are allowed, it does not end otherwise, because such a pod needs its route.
 *
 * Invariant: `#firstSeenMs` holds the interfaces of the last {@link update}, by index. The value is -Infinity if the
 * grace period ended early.
 */
export class InterfaceGrace {
  readonly #interfaces: Interfaces;
  readonly #prefixes: readonly string[];
  readonly #firstSeenMs = new Map<number, number>();
  #durationMs = GRACE_MS;

  constructor(interfaces: Interfaces, prefixes: readonly string[]) {
    this.#interfaces = interfaces;
    this.#prefixes = prefixes;
  }

  /** Records added and removed interfaces. `hasRoutes` returns whether an interface has desired routes. */
  update(nowMs: number, hasRoutes: (interfaceName: string) => boolean, allowsUnknownPods: boolean): void {
    this.#durationMs = allowsUnknownPods ? Infinity : GRACE_MS;
    const indices = new Set<number>();
    for (const { index, name } of this.#interfaces.all()) {
      indices.add(index);
      // An interface with desired routes has a known workload endpoint, so end its route removal grace period.
      if (hasRoutes(name)) this.#firstSeenMs.set(index, -Infinity);
      else if (!this.#firstSeenMs.has(index)) this.#firstSeenMs.set(index, nowMs);
    }
    for (const index of this.#firstSeenMs.keys()) if (!indices.has(index)) this.#firstSeenMs.delete(index);
  }

  /**
   * Returns true while the route's interface is in its grace period, during which unexpected routes on a newly seen
   * interface are not removed.
   */
  covers(route: Route | undefined, nowMs: number): boolean {
    const endMs = this.#endMs(route);
    return endMs !== undefined && nowMs < endMs;
  }

  /**
   * Returns the earliest monotonic time, in milliseconds, at which one of the given unexpected routes may be removed
   * because its interface's grace period has ended.
   */
  firstEndMs(routes: Iterable<Route | undefined>): number | undefined {
    const endsMs = [...routes].flatMap((route) => this.#endMs(route) ?? []);
    return endsMs.length === 0 ? undefined : minOf(endsMs);
  }

  #endMs(route: Route | undefined): number | undefined {
    if (route?.device === undefined) return undefined;
    const name = this.#interfaces.byIndex(route.device)?.name;
    if (name === undefined || !isWorkloadInterface(name, this.#prefixes)) return undefined;
    const seenMs = this.#firstSeenMs.get(route.device);
    if (seenMs === undefined || seenMs === -Infinity) return undefined;
    return seenMs + this.#durationMs;
  }
}
