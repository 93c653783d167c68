import type { HostEndpoint, NodeResource, SyncerCallbacks, Update } from "@bulrush/model";
import { parseSelector, type Selector } from "@bulrush/selector";

/**
 * Counts the cluster's nodes by observing the updates of the felix syncer. Outside Kubernetes, few hosts have a Node,
 * so a host that a HostEndpoint names counts too.
 *
 * Invariant: `#names` and `#endpointHosts` contain the objects that have been received and not deleted since.
 */
export class NodeCounter {
  /** Maps each Node's name to whether that node should run an agent. */
  readonly #names = new Map<string, boolean>();
  /** Maps the path of each HostEndpoint that the selector matches to its host. */
  readonly #endpointHosts = new Map<string, string>();
  /** The nodes in `#names` that have the startup taint. */
  readonly #tainted = new Set<string>();
  readonly #unreachable = new Set<string>();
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
    return [...names, ...this.#hostsWithoutNode()].sort();
  }

  /** Returns the sorted names of the Nodes that should run no agent. */
  excludedNodes(): string[] {
    return [...this.#names].flatMap(([name, runsAgent]) => (runsAgent ? [] : name)).sort();
  }

  /** Returns the sorted names of the nodes that have the startup taint, or undefined if none has. */
  taintedNodes(): string[] | undefined {
    return this.#tainted.size === 0 ? undefined : [...this.#tainted].sort();
  }

  /** Returns whether Kubernetes has lost contact with a node, as when it is powered off. */
  isUnreachable(name: string): boolean {
    return this.#unreachable.has(name);
  }

  /** The number of nodes, or undefined until the syncer has been in sync once. */
  get count(): number | undefined {
    return this.#isComplete ? this.#names.size + this.#hostsWithoutNode().size : undefined;
  }

  /** Like {@link count}, without the hosts that have no Node. */
  get nodeResources(): number | undefined {
    return this.#isComplete ? this.#names.size : undefined;
  }

  /** Returns syncer callbacks that count nodes and then forward to `next`. */
  wrap(next: SyncerCallbacks, { countsHostEndpoints = false } = {}): SyncerCallbacks {
    return {
      onUpdates: (updates) => {
        for (const update of updates) {
          this.#countNode(update);
          if (countsHostEndpoints) this.#countHostEndpoint(update);
        }
        return next.onUpdates(updates);
      },
      onStatusUpdated: (status) => {
        if (status === "in-sync") this.#isComplete = true;
        return next.onStatusUpdated(status);
      },
    };
  }

  #hostsWithoutNode(): Set<string> {
    return new Set(this.#endpointHosts.values().filter((host) => !this.#names.has(host)));
  }

  #countNode({ isUnreachable, key, type, value }: Update): void {
    if (key.type !== "Resource" || key.kind !== "Node") return;
    if ((value as Partial<NodeResource> | undefined)?.status?.hasStartupTaint === true) this.#tainted.add(key.name);
    else this.#tainted.delete(key.name);
    if (isUnreachable) this.#unreachable.add(key.name);
    else this.#unreachable.delete(key.name);
    // Count a Node even if its resource is invalid, because its agent still connects to Typha.
    if (type === "deleted" || (type === "unknown" && value === undefined)) this.#names.delete(key.name);
    else this.#names.set(key.name, value === undefined || this.#selects(value as Partial<NodeResource>));
  }

  #countHostEndpoint({ key, path, value }: Update): void {
    if (key.type !== "HostEndpoint") return;
    const endpoint = value as HostEndpoint | undefined;
    const isSelected = endpoint !== undefined && this.#agentSelector.evaluate(endpoint.labels ?? new Map());
    if (isSelected) this.#endpointHosts.set(path, key.hostname);
    else this.#endpointHosts.delete(path);
  }

  #selects({ metadata }: Partial<NodeResource>): boolean {
    return this.#agentSelector.evaluate(new Map(Object.entries(metadata?.labels ?? {})));
  }
}
