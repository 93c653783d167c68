import {
  Explainer,
  type Flow,
  type FlowTargets,
  type FlowText,
  type FlowVerdict,
  type KnownEnds,
  knownEnds,
  kubectlTargets,
  Services,
} from "@bulrush/verdict";
import type { PodResource, Update } from "@bulrush/model";
import type { EvaluatedState } from "../input/cluster-state.ts";
import { deletedByStaged } from "./deleted-by-staged.ts";

/** Evaluates flows against one cluster state, loaded from manifests or a datastore. */
export interface StateExplainer {
  /** The cluster state as v1 key-value pairs. */
  readonly updates: readonly Update[];
  readonly unread: EvaluatedState["unread"];
  readonly ends: KnownEnds;
  /** The underlying explainer, for analyses of the whole cluster. */
  readonly core: Explainer;
  /**
   * Expands a flow whose destination is a Service into one flow per backend, or reports a problem. Also resolves the
   * names that kubectl accepts.
   */
  targets(text: FlowText): FlowTargets;
  /**
   * Evaluates a flow against policy. With `full`, the result also has the rule that would match next, the verdict if
   * staged policies were enforced, and the policies that do not apply.
   */
  explain(flow: Flow, full?: boolean): FlowVerdict;
}

/**
 * Creates an explainer by running the agents' calculation graph with every endpoint treated as local.
 *
 * @param namespace The namespace of the ends of a flow that name none.
 */
export function explainerFor(
  { updates, resources, unread }: Omit<EvaluatedState, "problems">,
  namespace?: string,
): StateExplainer {
  const explainer = new Explainer(deletedByStaged(resources.map(({ resource }) => resource)));
  explainer.update(updates);
  const pods = resources.flatMap(({ resource }) => (resource.kind === "Pod" ? [resource as PodResource] : []));
  const assumptions = assumptionsOf(resources);
  const ends = knownEnds(explainer.state, updates, pods);
  let services: Services | undefined;
  return {
    updates,
    unread,
    targets(text) {
      services ??= new Services(explainer.state, ends, updates);
      return kubectlTargets(text, namespace, explainer, services, updates);
    },
    ends,
    core: explainer,
    explain(flow, full = false) {
      const verdict = explainer.explain(flow, full);
      if (!full) return verdict;
      const names = new Set(
        [flow.source, flow.destination].flatMap((end) =>
          "workload" in end ? end.workload : "address" in end ? end.address : [],
        ),
      );
      const notes = [...names].flatMap((name) => assumptions.get(name) ?? []);
      return notes.length === 0 ? verdict : { ...verdict, notes: [...(verdict.notes ?? []), ...notes] };
    },
  };
}

/** Returns a note for each pod whose address is assumed, by `namespace/pod` and by address. */
function assumptionsOf(resources: EvaluatedState["resources"]): ReadonlyMap<string, string> {
  const notes = new Map<string, string>();
  for (const { resource, workload, hasAssumedAddress } of resources) {
    if (!hasAssumedAddress) continue;
    const name = `${resource.metadata.namespace}/${resource.metadata.name}`;
    const role = workload ? `stands for the pods of ${workload.kind} ${workload.name}` : "is assumed to be running";
    const address = (resource as PodResource).status?.podIP ?? "";
    for (const key of [name, address]) notes.set(key, `${name} ${role}, with the assumed address ${address}`);
  }
  return notes;
}
