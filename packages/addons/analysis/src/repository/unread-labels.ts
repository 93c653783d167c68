/**
 * A new version of a chart usually changes labels such as `app.kubernetes.io/version`. Showing that no verdict differs
 * takes a whole comparison for each environment, which is not needed if no rendered selector names those labels.
 */
import { getOrInsert } from "@bulrush/base";
import type { Unit } from "./deployments.ts";
import type { RepositoryResource } from "./repository.ts";
import type { Differs } from "./touched.ts";

/** Matches the labels that have an effect without a selector. */
const BUILT_IN_LABEL = /^(?:k8s-app$|service\.kubernetes\.io\/)|projectcalico|bulrush/;
const LABELED_KINDS: readonly string[] = ["Namespace", "Service", "ServiceAccount"];

/** Returns whether the units, which must be all of a repository, differ only in labels that nothing reads. */
export function differsOnlyInUnreadLabels(units: readonly Unit[], differs: Differs): boolean {
  const resources = units.flatMap(({ before, after }) => [...before, ...after]).map(({ resource }) => resource);
  // The annotations of an unconfirmed policy hold its previous spec.
  const selectors = resources
    .filter(({ kind }) => kind !== "Pod")
    .map(({ spec, metadata }) => JSON.stringify([spec, metadata.annotations]));
  const known = new Map<string, boolean>();
  const mayBeRead = (label: string): boolean =>
    getOrInsert(known, label, () => BUILT_IN_LABEL.test(label) || selectors.some((text) => text.includes(label)));
  const withReadLabels = (entry: RepositoryResource): RepositoryResource => {
    const { resource, workload } = entry;
    if (workload === undefined && !LABELED_KINDS.includes(resource.kind)) return entry;
    const labels = Object.entries(resource.metadata.labels ?? {}).filter(([label]) => mayBeRead(label));
    const metadata = { ...resource.metadata, labels: Object.fromEntries(labels) };
    return { ...entry, resource: { ...resource, metadata } };
  };
  return !units.some((it) => it.isChanged && differs(it.before.map(withReadLabels), it.after.map(withReadLabels)));
}
