import type { NodeResource, SyncerCallbacks, Update } from "@bulrush/model";
import { parseSelector, type Selector } from "@bulrush/selector";

/**
 * Counts the cluster's nodes by observing the updates of the felix syncer.
 *
 * Invariant: `#names` contains the nodes that have been received and not deleted since.
 */
export class NodeCounter {
  /** Maps each node name to whether that node should run an agent. */
  readonly #names = new Map<string, boolean>();
  /** The nodes in `#names` that have the startup taint. */
  readonly #tainted = new Set<string>();
  readonly #agentSelector: Selector;
  #isComplete = false;

  /** Throws a SelectorError if `agentSelector` is invalid. */
  constructor(agentSelector = "all()") {
    this.#agentSelector = parseSelector(agentSelector);
  }

  /** Returns the sorted names of the nodes that should run an agent, or undefined until all nodes are known. */
  agentNodes(): string[] | undefined {
    if (!this.#isComplete) return undefined;
    const names = [...this.#names].flatMap(([name, runsAgent]) => (runsAgent ? [name] : []));
    return names.sort();
  }

  /** Returns the sorted names of the nodes that have the startup taint, or undefined if none has. */
  taintedNodes(): string[] | undefined {
    return this.#tainted.size === 0 ? undefined : [...this.#tainted].sort();
  }

  /** The number of nodes, or undefined until the syncer has been in sync once. */
  get count(): number | undefined {
    return this.#isComplete ? this.#names.size : undefined;
  }

  /** Returns syncer callbacks that count nodes and then forward to `next`. */
  wrap(next: SyncerCallbacks): SyncerCallbacks {
    return {
      onUpdates: (updates) => {
        for (const update of updates) this.#count(update);
        return next.onUpdates(updates);
      },
      onStatusUpdated: (status) => {
        if (status === "in-sync") this.#isComplete = true;
        return next.onStatusUpdated(status);
      },
    };
  }

  #count({ key, type, value }: Update): void {
    if (key.type !== "Resource" || key.kind !== "Node") return;
    if ((value as Partial<NodeResource> | undefined)?.status?.hasStartupTaint === true) this.#tainted.add(key.name);
    else this.#tainted.delete(key.name);
    // Count a Node even if its resource is invalid, because its agent still connects to Typha.
    if (type === "deleted" || (type === "unknown" && value === undefined)) this.#names.delete(key.name);
    else this.#names.set(key.name, value === undefined || this.#selects(value as Partial<NodeResource>));
  }

  #selects({ metadata }: Partial<NodeResource>): boolean {
    return this.#agentSelector.evaluate(new Map(Object.entries(metadata?.labels ?? {})));
  }
}
