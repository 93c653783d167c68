import { isPendingEndpoint, type Update } from "@bulrush/model";

/**
 * Remembers this node's pods that have no address yet. The dataplane's state omits them, but `explain` must know them.
 *
 * Invariant: `#byPath` has the latest update of each local pod since the last reset, if that update is pending.
 */
export class PendingPods {
  readonly #hostname: string;
  readonly #byPath = new Map<string, Update>();

  constructor(hostname: string) {
    this.#hostname = hostname;
  }

  onInput(updates: readonly Update[]): void {
    for (const update of updates) {
      if (update.key.type !== "WorkloadEndpoint" || update.key.hostname !== this.#hostname) continue;
      if (isPendingEndpoint(update)) this.#byPath.set(update.path, update);
      else this.#byPath.delete(update.path);
    }
  }

  onReset(): void {
    this.#byPath.clear();
  }

  list(): Update[] {
    return [...this.#byPath.values()];
  }
}
