import { formatList } from "@bulrush/base";
import type { ManifestResource, Problem } from "@bulrush/convert";
import type { StringMap } from "@bulrush/model";
import type { LoadOptions } from "@bulrush/datastore/manifests";
import type { IgnoreChange } from "./ignore.ts";

/** An object with a pod template, such as a Deployment. */
export interface Workload {
  readonly kind: string;
  readonly name: string;
  /** The `matchLabels` of its selector. */
  readonly selector: StringMap;
  /** The `matchExpressions` of its selector, if any. They are not validated. */
  readonly expressions?: readonly unknown[];
  /** Its controller as `Kind/name`, such as the Deployment of a ReplicaSet. */
  readonly owner?: string;
  /** The TCP ports that the kubelet probes, if any. */
  readonly probePorts?: readonly number[];
}

/** A resource that is in a repository, or that a cluster running the repository would have. */
export interface RepositoryResource extends ManifestResource {
  /** Set on a stand-in: the Pod that stands for all pods of this workload. `source` is the workload's position. */
  readonly workload?: Workload;
  /** Names the Kustomize build or the deployer that produced it. Absent if it is read directly from a file. */
  readonly origin?: string;
  /** Set if a Flux Kustomization or an Argo CD Application deploys it. */
  readonly isDeployed?: true;
  /** Set on a Pod whose address is assumed. */
  readonly hasAssumedAddress?: true;
  /** Set on a Namespace, ServiceAccount, Node or EndpointSlice that no manifest defines. `source` is its first reference. */
  readonly isAssumed?: true;
}

/** The resources of a repository. They are for analysis only and must never be written to a cluster. */
export interface Repository {
  /** The resources without duplicates. */
  readonly resources: readonly RepositoryResource[];
  /** The definitions that are not used, because another directory of the same input has a later one, which can be identical. */
  readonly alternatives: readonly RepositoryResource[];
  readonly problems: readonly Problem[];
  /** Notes on the inputs that were built, skipped, chosen or assumed, one line per topic. */
  readonly notes: readonly string[];
  /** The Helm charts and Kustomize directories that contain policies but were not built. */
  readonly skippedPolicies: readonly string[];
  /** The inputs that may define policies or workloads but were not evaluated. */
  readonly skipped: readonly SkippedInput[];
  /** The Flux Kustomizations and Argo CD Applications that were followed. Their digests cover what is not evaluated. */
  readonly deployers: readonly SkippedInput[];
}

/** For each reason to skip an input: what such inputs are and, if they get a note, what the user can do or must know. */
export const SKIP_REASONS = {
  policy: ["policies of other projects", "Verdicts do not reflect them"],
  object: ["objects that may create pods or policies", "Add their output with another -f"],
  unbuilt: ["Kustomize directories", "Install kustomize or kubectl, or pipe the built manifests to -f -"],
  external: ["builds that need remote, Helm or outside files", "Pipe the built manifests to -f -"],
  chart: ["Helm charts", "Pipe the output of helm template to -f -"],
  template: ["values files and templates"],
  values: ["values of other objects"],
  deployer: ["deployments from Helm, plugins, generators or other repositories", "Add their output with another -f"],
  unused: ["files that no kustomization or deployment includes", "Pass their directory with -f to check them"],
  variable: ["objects with unknown variables", "Add the ConfigMap or Secret that defines them to the directory"],
  namespace: ["objects whose namespace an ApplicationSet sets", "Pass their directory with -f and -n"],
  encrypted: ["encrypted files", "Decrypt them, or list them in .bulrushignore"],
  unreadable: ["unreadable manifests"],
  link: ["links to directories", "Like kubectl, Bulrush does not follow them"],
  ignored: ["files that this change adds to .bulrushignore", "Change the ignore rules separately"],
} as const;

export type SkipReason = keyof typeof SKIP_REASONS;

/** A file, a directory or an object that was not evaluated. */
export interface SkippedInput {
  /** Identifies it across two copies of a repository. */
  readonly id: string;
  /** The file or directory as the user would type it. */
  readonly path: string;
  /** `Kind namespace/name`, if it is one object. */
  readonly object?: string;
  readonly reason: SkipReason;
  /** A hash of its content. Absent if the content is unknown. */
  readonly digest?: string;
  /** `Kind/name` of each ConfigMap and Secret from which it takes values. */
  readonly uses?: readonly string[];
  /** `Kind/name` of a ConfigMap or Secret, which matters only if another input `uses` it. */
  readonly provides?: string;
}

export interface RepositoryOptions extends LoadOptions {
  /** The environment of Kustomize, whose PATH is searched for it. Defaults to that of this process. */
  readonly env?: Readonly<Record<string, string | undefined>>;
  /** Patterns of the files to leave out, in gitignore syntax and relative to each directory. */
  readonly exclude?: readonly string[];
  /** For each path, rules that replace its ignore file. A file that only `proposed` ignores is listed in `skipped`. */
  readonly ignore?: readonly IgnoreChange[];
}

/** Formats the distinct names for a note. */
export function formatNames(names: Iterable<string>): string {
  return formatList([...new Set(names)]);
}
