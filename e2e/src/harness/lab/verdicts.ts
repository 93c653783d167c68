import { withOwnedAddresses } from "@bulrush/convert";
import {
  Explainer,
  type Flow,
  type FlowText,
  type FlowVerdict,
  knownEnds,
  parseFlow,
  Services,
} from "@bulrush/verdict";
import type { Update } from "@bulrush/model";
import type { PodFlow } from "./matrix.ts";

/**
 * Predicts flow verdicts with the agent's calculation graph, treating every endpoint as local. It takes full datastore
 * states and passes only the differences to the graph, as a syncer would.
 */
export class FlowEvaluator {
  readonly #explainer = new Explainer();
  #known = new Map<string, Update>();

  /** Updates the calculation graph to match `next`, the complete set of KVs. */
  update(stored: readonly Update[]): void {
    const next = withOwnedAddresses(stored).updates;
    this.#explainer.update(differences(this.#known, next));
    this.#known = new Map(next.map((update) => [update.path, update]));
  }

  explain(flow: Flow): FlowVerdict {
    return this.#explainer.explain(flow);
  }

  /** Evaluates a flow as `bulrushctl explain` does, once for each path to a backend. Returns a problem as text. */
  explainText(text: FlowText): { flow: Flow; verdict: FlowVerdict }[] | string {
    const updates = [...this.#known.values()];
    const ends = knownEnds(this.#explainer.state, updates);
    const targets = new Services(this.#explainer.state, ends, updates).targetsOf(text);
    if ("problem" in targets) return targets.problem;
    return targets.flows.map((target) => {
      const parsed = parseFlow(target, ends);
      if ("problem" in parsed) throw new Error(parsed.problem);
      return { flow: parsed.flow, verdict: this.explain(parsed.flow) };
    });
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
