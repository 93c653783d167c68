import { formatList } from "@bulrush/base";
import { resourceIdentity, type ManifestResource, type Problem } from "@bulrush/convert";
import { type JsonObject, objectName, type StringMap } from "@bulrush/model";
import type { LoadOptions } from "@bulrush/datastore/manifests";
import type { IgnoreChange } from "./ignore.ts";
import type { Registration } from "./registrations.ts";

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
  /** If it is NodeLocal DNSCache, the addresses on which it listens on every node. */
  readonly dnsCacheAddresses?: readonly string[];
}

/** A resource that is in a repository, or that a cluster running the repository would have. */
export interface RepositoryResource extends ManifestResource {
  /** Set on a stand-in: the Pod that stands for all pods of this workload. `source` is the workload's position. */
  readonly workload?: Workload;
  /** Names the build that produced it. Absent if it is read directly from a file. */
  readonly origin?: string;
  /** Set on one of the `alternatives` if its own deployment has a different, later definition. */
  readonly isReplaced?: true;
  /** Set on a Pod whose address is assumed. */
  readonly hasAssumedAddress?: true;
  /** Set on a Namespace, ServiceAccount, Node or EndpointSlice that no manifest defines. `source` is its first reference. */
  readonly isAssumed?: true;
}

/** The resources of a repository. They are for analysis only and must never be written to a cluster. */
export interface Repository {
  /** The resources without duplicates. */
  readonly resources: readonly RepositoryResource[];
  /** The definitions that a later one in the same input replaces, unless it is identical and in the same directory. */
  readonly alternatives: readonly RepositoryResource[];
  readonly problems: readonly Problem[];
  /** The Services that the repository's webhooks and aggregated APIs make the API server call. */
  readonly registrations?: readonly Registration[];
  /** Notes on the inputs that were built, skipped, chosen or assumed, one line per topic. */
  readonly notes: readonly string[];
  /** The Helm charts and Kustomize directories that contain policies but were not built. */
  readonly skippedPolicies: readonly string[];
  /** The inputs that may define policies or workloads but were not evaluated. */
  readonly skipped: readonly SkippedInput[];
  readonly policyInputs?: PolicyInputs;
}

/** The values and variables that a repository's policies read from other files. */
export interface PolicyInputs {
  /** For each chart, the top-level keys of its default values. */
  readonly chartKeys?: readonly ReadonlySet<string>[];
  /** The Helm values that templates of policies read, as dotted paths. */
  readonly values: readonly string[];
  /** The names of the `${NAME}` variables in files with policies. */
  readonly variables: ReadonlySet<string>;
  /** The text of every `valuesFrom` and `substituteFrom` list, and the file names in every `valueFiles` list. */
  readonly references: string;
  /** Whether namespaces and variables come from a declaration, and not from the deployers. */
  readonly isDeclared?: boolean;
  /** Returns whether there are policies at a path that a deployer names. */
  hasPolicies(path: string): boolean;
}

/** For each reason to skip an input: what such inputs are and, if they get a note, what the user can do or must know. */
export const SKIP_REASONS = {
  policy: ["policies of other projects", "Verdicts do not reflect them"],
  object: ["objects that may create pods or policies", "Add their output with another -f"],
  unbuilt: ["Kustomize directories", "Install kustomize or kubectl, or pipe the built manifests to -f -"],
  chart: ["Helm charts", "Install helm, or pipe the output of helm template to -f -"],
  failed: ["parts that fail to render", "Pipe their manifests to -f -"],
  external: ["remote bases, remote charts and generators", "Pipe the complete build to -f -"],
  disabled: ["policy templates that no values file enables in full"],
  template: ["values files and templates"],
  values: ["values of other objects"],
  unused: ["files that no kustomization or chart includes", "Pass their directory with -f to check them"],
  undeclared: ["files outside the declared roots"],
  tool: ["kustomizations and charts in a root of another type"],
  variable: ["variables whose values are unknown", "Placeholders stand for them"],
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
  /** Names the files through which a change reaches it, unless `path` is one of them. */
  readonly editedFiles?: string;
  /** `Kind namespace/name`, if it is one object. */
  readonly object?: string;
  readonly reason: SkipReason;
  /** A hash of its content. Absent if the content is unknown. */
  readonly digest?: string;
  /** A hash of those of its contents on which a policy depends, if it has any. */
  readonly policyDigest?: string;
  /** The Helm values among those contents. */
  readonly policyValues?: readonly { readonly name: string; readonly digest: string }[];
  /** The same hash without its location, and whether the change removes that location or adds it as a plain directory. */
  readonly move?: { readonly digest: string; readonly mayHaveMoved: boolean };
  /** The error of its renderer. */
  readonly detail?: string;
}

/** An input that is skipped. `policy` returns those of its contents on which a policy depends. */
export interface Skip extends SkippedInput {
  readonly policy?: (inputs: PolicyInputs) => readonly unknown[];
}

/** An object that is not read as a resource. */
export interface ForeignObject {
  readonly value: JsonObject;
  /** The file as the user would type it. */
  readonly file: string;
  /** Set if the object is skipped whatever its kind is. */
  readonly reason?: SkipReason;
  /** Set if the object is read, with placeholders for these texts. */
  readonly variables?: readonly string[];
}

export interface RepositoryOptions extends Pick<LoadOptions, "namespace" | "stdin"> {
  /** Has the PATH on which renderers are searched. Defaults to that of this process. */
  readonly env?: Readonly<Record<string, string | undefined>>;
  /** Patterns of the files to leave out, in gitignore syntax and relative to each directory. */
  readonly exclude?: readonly string[];
  /** For each path, rules that replace its ignore file. A file that only `proposed` ignores is listed in `skipped`. */
  readonly ignore?: readonly IgnoreChange[];
  /** Those of the repository to which this one is applied. */
  readonly policyInputs?: PolicyInputs | undefined;
}

/** Identifies what a resource defines. A stand-in differs from a Pod of the same name. */
export function definitionKey({ resource, workload }: RepositoryResource): string {
  return `${workload?.kind} ${resourceIdentity(resource)}`;
}

/** Formats a resource as `Kind namespace/name`, and a stand-in as its workload. */
export function writtenName({ resource: { kind, metadata }, workload }: RepositoryResource): string {
  return objectName({ ...metadata, kind: workload?.kind ?? kind });
}

/** Formats the distinct names for a note. */
export function formatNames(names: Iterable<string>): string {
  return formatList([...new Set(names)]);
}
