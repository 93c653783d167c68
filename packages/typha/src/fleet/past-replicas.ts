import { putRecent } from "@bulrush/base";
import type { FleetState, FleetView } from "@bulrush/proto/admin";

type PastReplica = NonNullable<FleetView["stopped"]>[number];

/** As long as a replica keeps its own samples. */
const KEEP_MS = 30 * 60_000;
/** Typha processes whose history is remembered. Beyond this number, the least recently seen is forgotten. */
const MAX_PROCESSES = 64;

/** Keeps the name and last history of each Typha process, because a process that has stopped cannot report them. */
export class PastReplicas {
  /** By instance ID, least recently seen first. `ownName` is the name that the process reported. */
  readonly #seen = new Map<string, PastReplica & { readonly ownName: string }>();

  /** Returns the name of the process that last responded at an address. */
  nameAt(address: string): string | undefined {
    return [...this.#seen.values()].findLast((each) => each.address === address)?.ownName;
  }

  /** Records the replicas that respond. Returns the other processes of the last half hour, with that period's samples. */
  update(replicas: FleetState["replicas"], nowMs: number): PastReplica[] {
    const running = new Set<string>();
    for (const { name, address, value } of replicas) {
      if (value === undefined) continue;
      const { history, events, status } = value.report;
      const entry = { name, ownName: status.name, address, seenMs: Math.floor(nowMs), history, events };
      putRecent(this.#seen, value.instance, entry, MAX_PROCESSES);
      running.add(value.instance);
    }
    return [...this.#seen].flatMap(([instance, { name, address, seenMs, history, events }]) => {
      if (running.has(instance) || nowMs - seenMs > KEEP_MS) return [];
      return { name, address, seenMs, events, history: history.filter(({ at }) => nowMs - Date.parse(at) <= KEEP_MS) };
    });
  }
}
