import { CalcGraph, DataplaneState } from "@bulrush/calc";
import { withOwnedAddresses } from "@bulrush/convert";
import { explainFlow, type Flow, type FlowVerdict } from "@bulrush/verdict";
import type { Update } from "@bulrush/model";
import type { PodFlow } from "./matrix.ts";

/**
 * Predicts flow verdicts with the agent's calculation graph, treating every endpoint as local. It takes full datastore
 * states and passes only the differences to the graph, as a syncer would.
 */
export class FlowEvaluator {
  readonly #state = new DataplaneState();
  readonly #graph: CalcGraph = new CalcGraph({
    hostname: "*",
    sink: (message) => {
      if (message.msg !== "DatastoreNotReady") this.#state.apply(message);
    },
  });
  #known = new Map<string, Update>();
  #isInSync = false;

  /** Updates the calculation graph to match `next`, the complete set of KVs. */
  update(stored: readonly Update[]): void {
    const next = withOwnedAddresses(stored).updates;
    this.#graph.onUpdates(differences(this.#known, next));
    this.#known = new Map(next.map((update) => [update.path, update]));
    if (!this.#isInSync) this.#graph.onStatusUpdated("in-sync");
    this.#isInSync = true;
    this.#graph.flush();
  }

  explain(flow: Flow): FlowVerdict {
    return explainFlow(this.#state, flow, { describeIpSet: (id) => this.#graph.describeIpSet(id) });
  }

  explainPodFlow(flow: PodFlow): FlowVerdict {
    return this.explain({
      source: { workload: flow.from.name },
      destination: { workload: flow.to.name },
      protocol: flow.protocol,
      port: flow.port,
      ipVersion: flow.address.family,
    });
  }
}

/** Returns the additions, updates and deletions that turn the `known` KVs into `next`. */
function differences(known: ReadonlyMap<string, Update>, next: readonly Update[]): Update[] {
  const out: Update[] = [];
  const seen = new Set<string>();
  for (const update of next) {
    seen.add(update.path);
    const old = known.get(update.path);
    if (old === undefined) out.push({ ...update, type: "new" });
    else if (JSON.stringify(old.value, mapReplacer) !== JSON.stringify(update.value, mapReplacer))
      out.push({ ...update, type: "updated" });
  }
  for (const [path, old] of known) if (!seen.has(path)) out.push({ ...old, value: undefined, type: "deleted" });
  return out;
}

function mapReplacer(_name: string, value: unknown): unknown {
  return value instanceof Map ? [...value] : value;
}
