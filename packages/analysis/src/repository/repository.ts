import { formatList } from "@bulrush/base";
import type { ManifestResource, Problem } from "@bulrush/convert";
import type { StringMap } from "@bulrush/model";
import type { LoadOptions } from "@bulrush/datastore/manifests";

/** An object with a pod template, such as a Deployment. */
export interface Workload {
  readonly kind: string;
  readonly name: string;
  /** The `matchLabels` of its selector. */
  readonly selector: StringMap;
  /** Its controller as `Kind/name`, such as the Deployment of a ReplicaSet. */
  readonly owner?: string;
}

/** A resource that is in a repository, or that a cluster running the repository would have. */
export interface RepositoryResource extends ManifestResource {
  /** Set on a stand-in: the Pod that stands for all pods of this workload. `source` is the workload's position. */
  readonly workload?: Workload;
  /** Set on a Pod whose address is assumed. */
  readonly hasAssumedAddress?: true;
  /** Set on a Namespace, ServiceAccount, Node or EndpointSlice that no manifest defines. `source` is its first reference. */
  readonly isAssumed?: true;
}

/** The resources of a repository. They are for analysis only and must never be written to a cluster. */
export interface Repository {
  /** The resources without duplicates. */
  readonly resources: readonly RepositoryResource[];
  /** The definitions that are not used, because the same input has an earlier one. They can be identical to it. */
  readonly alternatives: readonly RepositoryResource[];
  readonly problems: readonly Problem[];
  /** Notes on the inputs that were built, skipped, chosen or assumed, one line per topic. */
  readonly notes: readonly string[];
  /** The Helm charts and Kustomize directories that contain policies but were not built. */
  readonly skippedPolicies: readonly string[];
  /** The inputs that may define policies or workloads but were not evaluated. */
  readonly skipped: readonly SkippedInput[];
}

/** A Helm chart, a Kustomize directory that was not built, or a policy or overlay file that no build includes. */
export interface SkippedInput {
  readonly path: string;
  /** A hash of its files. Absent for a Kustomize directory, which can include files from anywhere. */
  readonly digest?: string;
}

export interface RepositoryOptions extends LoadOptions {
  /** The environment of Kustomize, whose PATH is searched for it. Defaults to that of this process. */
  readonly env?: Readonly<Record<string, string | undefined>>;
}

/** Formats the distinct names for a note. */
export function formatNames(names: Iterable<string>): string {
  return formatList([...new Set(names)]);
}
