/** Recognizes the pods and Jobs that an operator creates one by one, such as db-1 and db-2, or backup-x7k2p. */
import type { StringMap } from "@bulrush/model";
import { identifyingLabels, REVISION, SERIAL } from "@bulrush/proto/flows";

/** Every pod of a Job has these labels, with a value that changes with each run. */
export const JOB_LABELS: readonly string[] = ["job-name", "batch.kubernetes.io/job-name"];

export function isJob(labels: StringMap): boolean {
  return JOB_LABELS.some((name) => name in labels);
}

export interface NamedPod {
  readonly namespace: string;
  /** The name of its Job or other owner, or else its own. */
  readonly name: string;
  readonly labels: StringMap;
}

/** Returns the common name and the common labels of each pod that is one of a series. The next one will have them too. */
export function findSeries(pods: readonly NamedPod[]): ReadonlyMap<NamedPod, NamedPod> {
  const candidates = pods.filter(({ labels }) => !Object.keys(labels).some((key) => REVISION.test(key)));
  const groups = Map.groupBy(candidates, ({ namespace, name, labels }) =>
    JSON.stringify([namespace, name.replace(SERIAL, ""), conventionalLabels(labels)]),
  );
  const series = new Map<NamedPod, NamedPod>();
  for (const group of groups.values()) {
    const { namespace, name, labels } = group[0] as NamedPod;
    const common = Object.entries(labels).filter(([key, value]) => group.every((pod) => pod.labels[key] === value));
    if (identifyingLabels(common).length === 0) continue;
    const hasSerialSuffix = isJob(labels) || group.some((pod) => pod.name !== name);
    const commonName = hasSerialSuffix ? name.replace(SERIAL, "") : name;
    const shared = { namespace, name: commonName, labels: Object.fromEntries(common) };
    for (const pod of group) series.set(pod, shared);
  }
  return series;
}

/** Returns the labels that identify an application by convention, such as "app=web". */
export function conventionalLabels(labels: StringMap): string[] {
  const conventional = identifyingLabels(Object.entries(labels)).at(-2) ?? [];
  return conventional.map((label) => label.join("=")).sort();
}
