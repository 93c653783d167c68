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
  const mayBeRead = labelReaders(units);
  const withReadLabels = (entries: readonly RepositoryResource[]): RepositoryResource[] =>
    entries.map((entry) => keepLabels(entry, mayBeRead));
  const changed = units.filter(({ isChanged }) => isChanged);
  return changed.every(({ before, after }) => !differs(withReadLabels(before), withReadLabels(after)));
}

/** Returns a function that tells whether anything may read a label. Any mention of its name in a spec counts. */
function labelReaders(units: readonly Unit[]): (label: string) => boolean {
  const entries = units.flatMap(({ before, after }) => [...before, ...after]);
  const withSelectors = entries.filter(({ resource }) => resource.kind !== "Pod");
  // The annotations of an unconfirmed policy hold its previous spec.
  const texts = withSelectors.map(({ resource }) => JSON.stringify([resource.spec, resource.metadata.annotations]));
  const isMentioned = (label: string): boolean => texts.some((text) => text.includes(label));
  const answers = new Map<string, boolean>();
  return (label) => getOrInsert(answers, label, () => BUILT_IN_LABEL.test(label) || isMentioned(label));
}

/** Removes the other labels from a workload's pod, or from an object of the {@link LABELED_KINDS}. */
function keepLabels(entry: RepositoryResource, isKept: (label: string) => boolean): RepositoryResource {
  const { resource, workload } = entry;
  if (workload === undefined && !LABELED_KINDS.includes(resource.kind)) return entry;
  const labels = Object.entries(resource.metadata.labels ?? {}).filter(([label]) => isKept(label));
  const metadata = { ...resource.metadata, labels: Object.fromEntries(labels) };
  return { ...entry, resource: { ...resource, metadata } };
}
