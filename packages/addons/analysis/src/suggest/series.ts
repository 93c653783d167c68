/** Recognizes the pods and Jobs that an operator creates one by one, such as db-1 and db-2, or backup-x7k2p. */
import { must } from "@bulrush/base";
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
  const candidates = pods.filter((pod) => !hasRevision(pod));
  const series = new Map<NamedPod, NamedPod>();
  for (const group of Map.groupBy(candidates, seriesKey).values()) {
    const common = commonPod(group);
    if (common === undefined) continue;
    for (const pod of group) series.set(pod, common);
  }
  return series;
}

/** A pod with a revision label has a controller, which already gives its pods one name. */
function hasRevision({ labels }: NamedPod): boolean {
  return Object.keys(labels).some((key) => REVISION.test(key));
}

function seriesKey({ namespace, name, labels }: NamedPod): string {
  const stem = name.replace(SERIAL, "");
  return JSON.stringify([namespace, stem, conventionalLabels(labels)]);
}

/** Returns what the pods of a series share, or undefined if none of the shared labels can select them. */
function commonPod(group: readonly NamedPod[]): NamedPod | undefined {
  const { namespace, name, labels } = must(group[0], "a pod");
  const shared = Object.entries(labels).filter(([key, value]) => group.every((pod) => pod.labels[key] === value));
  if (identifyingLabels(shared).length === 0) return undefined;
  // A lone pod keeps its whole name, whose end may only look like a serial number.
  const hasSerialSuffix = isJob(labels) || group.some((pod) => pod.name !== name);
  const commonName = hasSerialSuffix ? name.replace(SERIAL, "") : name;
  return { namespace, name: commonName, labels: Object.fromEntries(shared) };
}

/** Returns the labels that identify an application by convention, such as "app=web". */
export function conventionalLabels(labels: StringMap): string[] {
  // The conventional subset precedes the subset of all stable labels, and is absent if it is empty.
  const conventional = identifyingLabels(Object.entries(labels)).at(-2) ?? [];
  return conventional.map((label) => label.join("=")).sort();
}
