import { setOrDelete } from "@bulrush/base";
import { CalcGraph, type CalcMessage } from "@bulrush/calc";
import type { Budget } from "@bulrush/convert";
import { type SyncerCallbacks, type SyncStatus, type Update, updateInEffect } from "@bulrush/model";
import { agentConfigFor } from "./graph-config.ts";

/**
 * Runs one host's calculation graph on a stream of updates, as an agent does. Updates before in-sync are buffered
 * because they determine the graph's configuration. Later updates go directly to the graph.
 *
 * Invariant: `#buffered` has the latest value of each key until the graph is created, and is empty afterward.
 */
export class StreamedHost implements SyncerCallbacks {
  readonly #hostname: string;
  readonly #settings: ReadonlyMap<string, string> | undefined;
  readonly #budget: Budget | undefined;
  readonly #buffered = new Map<string, Update>();
  #graph: CalcGraph | undefined;
  readonly #sent: CalcMessage[] = [];

  /** @param settings Overrides of the agent's settings, by name. */
  constructor(hostname: string, settings?: ReadonlyMap<string, string>, budget?: Budget) {
    this.#budget = budget;
    this.#settings = settings;
    this.#hostname = hostname;
  }

  onUpdates(received: readonly Update[]): void {
    const updates = received.map((update) => updateInEffect(update, Date.now()));
    if (this.#graph !== undefined) this.#graph.onUpdates(updates);
    else
      for (const each of updates) setOrDelete(this.#buffered, each.path, each.value === undefined ? undefined : each);
  }

  onStatusUpdated(status: SyncStatus): void {
    this.#graph?.onStatusUpdated(status);
  }

  /**
   * Marks the calculation graph in sync and returns its dataplane messages. The first call creates the graph from the
   * buffered updates.
   */
  setInSync(): readonly CalcMessage[] {
    if (this.#graph === undefined) {
      const updates = [...this.#buffered.values()];
      this.#buffered.clear();
      const config = agentConfigFor(updates, this.#hostname, this.#settings, this.#budget).graph;
      this.#graph = new CalcGraph({
        hostname: this.#hostname,
        config,
        sink: (message) => void this.#sent.push(message),
      });
      this.#graph.onStatusUpdated("resync");
      this.#graph.onUpdates(updates);
    }
    this.#graph.onStatusUpdated("in-sync");
    return this.flush();
  }

  /** Returns the dataplane messages produced since the last flush. Returns none before the stream is in sync. */
  flush(): readonly CalcMessage[] {
    this.#graph?.flush();
    return this.#sent.splice(0);
  }
}
