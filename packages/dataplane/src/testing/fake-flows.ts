import type { ConntrackFlow, FlowEntry } from "@bulrush/netlink";
import type { FlowAccess } from "../kernel/kernel.ts";
import type { FakeRoutes } from "./fake-routes.ts";

/** Fake conntrack table. Records the addresses whose entries were listed for deletion, and the routes at that time. */
export class FakeFlows implements FlowAccess {
  /** The conntrack entries in the table. */
  tracked: ConntrackFlow[] = [];
  /** Number of conntrack dumps. */
  dumpCount = 0;
  readonly deleted: string[] = [];
  /** Snapshot of the routing table at each `flowsOf` call. */
  readonly routesAtDeletion: (readonly string[])[] = [];
  /** Address for which `flowsOf` fails, or "*" to make `addresses` and `forEachFlow` fail. */
  failing: string | undefined;
  readonly #routes: FakeRoutes;

  constructor(routes: FakeRoutes) {
    this.#routes = routes;
  }

  *addresses(): Generator<ReadonlySet<string>> {
    if (this.failing === "*") throw new Error("EBUSY");
    for (const { original, reply } of this.tracked) yield new Set([original.source, reply.source]);
  }

  *flowsOf(addresses: Iterable<string>): Generator<readonly FlowEntry[]> {
    const wanted = new Set(addresses);
    if (this.failing !== undefined && wanted.has(this.failing)) throw new Error("EBUSY");
    this.deleted.push(...wanted);
    this.routesAtDeletion.push(this.#routes.listing());
    yield this.tracked
      .filter(({ original, reply }) => wanted.has(original.source) || wanted.has(reply.source))
      .map((flow) => this.#entryOf(flow));
  }

  forEachFlow(visit: (flow: ConntrackFlow) => void, markMask = 0): void {
    this.dumpCount++;
    if (this.failing === "*") throw new Error("EBUSY");
    for (const flow of this.tracked) if ((~flow.mark & markMask) === 0) visit(flow);
  }

  #entryOf(flow: ConntrackFlow): FlowEntry {
    const remove = (): boolean => {
      const isTracked = this.tracked.includes(flow);
      this.tracked = this.tracked.filter((other) => other !== flow);
      return isTracked;
    };
    return { flow, delete: remove };
  }
}
