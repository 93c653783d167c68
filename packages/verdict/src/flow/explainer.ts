import { CalcGraph, DataplaneState, type IpSetDescription } from "@bulrush/calc";
import type { NodeResource, Update } from "@bulrush/model";
import type { WorkloadEndpointID } from "@bulrush/proto";
import { LabelDirectory } from "./label-directory.ts";
import { type ExplainDetails, explainFlow } from "./explain-flow.ts";
import { type NodeSettings, SettingsDirectory } from "./node-settings.ts";
import type { Flow, FlowVerdict } from "./flow.ts";

/**
 * Explains flows for a whole cluster, using a calculation graph of all hosts and a label directory. It does no I/O, so
 * it also runs in a browser.
 *
 * Invariant: between calls, `state` and the directory reflect the same updates.
 */
export class Explainer {
  /** The accumulated output of the calculation graph. Callers must not modify it. */
  readonly state: DataplaneState = new DataplaneState();
  readonly #graph: CalcGraph;
  readonly #directory = new LabelDirectory();
  readonly #deletedByStaged: ReadonlySet<string>;
  readonly #settings = new SettingsDirectory();
  #isInSync = false;

  /** @param deletedByStaged IDs (`kind/namespace/name`) of policies staged for deletion, which updates do not report. */
  constructor(deletedByStaged: ReadonlySet<string> = new Set()) {
    this.#deletedByStaged = deletedByStaged;
    this.#graph = new CalcGraph({
      hostname: "*",
      sink: (message) => {
        if (message.msg !== "DatastoreNotReady") this.state.apply(message);
      },
    });
  }

  /** Applies datastore updates, in any order, and flushes the calculation graph. */
  update(updates: readonly Update[]): void {
    this.#graph.onUpdates(updates);
    this.#directory.onUpdates(updates);
    this.#settings.onUpdates(updates);
    if (!this.#isInSync) this.#graph.onStatusUpdated("in-sync");
    this.#isInSync = true;
    this.#graph.flush();
  }

  /**
   * Returns the workload that owns a pod, as `namespace/name`. Typha serves no owner references, so the name is the
   * pod's `generateName` without the suffix of a ReplicaSet or a CronJob's Job. A pod without a `generateName` owns
   * itself.
   */
  ownerOf(id: WorkloadEndpointID): string {
    return this.#directory.ownerOf(id);
  }

  /** Returns the pod with this `namespace/name`, or else one pod of the workload with that name. */
  podOf(name: string): string | undefined {
    if (this.state.endpointsOfWorkload(name).length > 0) return name;
    return this.state.workloadEndpoints.values().find(({ id }) => this.ownerOf(id) === name)?.id.workload;
  }

  /** Returns the settings that the FelixConfigurations give a node's agent. */
  settingsOf(node: string): NodeSettings {
    return this.#settings.settingsOf(node);
  }

  /** Returns the definition of an IP set of the state. */
  describeIpSet(id: string): IpSetDescription | undefined {
    return this.#graph.describeIpSet(id);
  }

  /** Returns the Node with this name, if there is one. */
  nodeOf(name: string): NodeResource | undefined {
    return this.#directory.nodeOf(name);
  }

  /**
   * Returns the verdict of a flow, including the host endpoints on its path.
   *
   * @param full Also reports failing selector terms, the next matching rule, the effect of staged policies, and the
   * policies that do not select the endpoint. This scans all policies.
   * @throws FlowError if the flow is malformed or names an unknown endpoint.
   */
  explain(flow: Flow, full = false): FlowVerdict {
    const details: ExplainDetails = {
      settingsOf: (node) => this.settingsOf(node),
      describeIpSet: (id) => this.#graph.describeIpSet(id),
      nodeOf: (name) => this.nodeOf(name),
    };
    if (!full) return explainFlow(this.state, flow, details);
    return explainFlow(this.state, flow, {
      ...details,
      itemsAt: (address, kind) => this.#graph.itemsAt(address, kind),
      unselected: (endpoint, direction) => this.#directory.unselected(endpoint, direction),
      whatIf: true,
      replacedByStaged: this.#graph.replacedByStaged().union(this.#deletedByStaged),
    });
  }
}
