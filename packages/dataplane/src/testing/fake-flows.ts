import type { Flow } from "@bulrush/netlink";
import type { FlowAccess } from "../kernel/kernel.ts";
import type { FakeRoutes } from "./fake-routes.ts";

/** Fake conntrack table. Records the addresses whose entries were deleted, and the routes at each deletion. */
export class FakeFlows implements FlowAccess {
  /** The conntrack entries that `deleteFlowsWhere` filters. */
  tracked: Flow[] = [];
  /** Number of conntrack dumps. */
  dumpCount = 0;
  readonly deleted: string[] = [];
  /** Snapshot of the routing table at each `deleteFlowsOf` call. */
  readonly routesAtDeletion: (readonly string[])[] = [];
  /** Address for which `deleteFlowsOf` fails, or "*" to make `deleteFlowsWhere` fail. */
  failing: string | undefined;
  readonly #routes: FakeRoutes;

  constructor(routes: FakeRoutes) {
    this.#routes = routes;
  }

  deleteFlowsOf(addresses: readonly string[]): void {
    if (this.failing !== undefined && addresses.includes(this.failing)) throw new Error("EBUSY");
    this.deleted.push(...addresses);
    this.routesAtDeletion.push(this.#routes.listing());
  }

  deleteFlowsWhere(matches: (flow: Flow) => boolean, beforeDelete?: () => void): number {
    this.dumpCount++;
    if (this.failing === "*") throw new Error("EBUSY");
    const before = this.tracked.length;
    const kept = this.tracked.filter((flow) => !matches(flow));
    beforeDelete?.();
    this.tracked = kept;
    return before - this.tracked.length;
  }
}
