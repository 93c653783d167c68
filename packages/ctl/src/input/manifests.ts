import { pluralize } from "@bulrush/base";
import { budgetsFromEnvironment } from "@bulrush/datastore";
import { loadAppliedManifests, loadManifests } from "@bulrush/datastore/manifests";
import {
  type ConversionOptions,
  convertResources,
  formatProblem,
  type ManifestResource,
  type Problem,
  withOwnedAddresses,
} from "@bulrush/convert";
import type { Update } from "@bulrush/model";
import type { Arguments, OptionSpec } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { inputError } from "../errors.ts";

export const FILE_OPTION: OptionSpec = {
  name: "file",
  short: "f",
  value: "PATH",
  doc: "A manifest file, a directory (searched recursively for .yaml, .yml and .json), or - for standard input. Calico and Kubernetes kinds can be mixed. Can be repeated.",
};

export const NAMESPACE_OPTION: OptionSpec = {
  name: "namespace",
  short: "n",
  value: "NAMESPACE",
  doc: "Namespace of the manifests that do not name one. Default: default.",
};

/** The -n option of the commands that select stored resources by kind and name. */
export const RESOURCE_NAMESPACE_OPTION: OptionSpec = {
  ...NAMESPACE_OPTION,
  doc: "Namespace of the resources. Default: that of the kubeconfig's context, or default.",
};

/** The -n option of the commands that apply manifests to a cluster or wait for them. */
export const CONTEXT_NAMESPACE_OPTION: OptionSpec = {
  ...NAMESPACE_OPTION,
  doc: "Namespace of the manifests that do not name one. Default: that of the kubeconfig's context, or default.",
};

/** The result of loading and converting manifests. */
export interface ManifestInput {
  readonly resources: readonly ManifestResource[];
  /** The v1 key-value pairs that the Felix syncer would produce, sorted by key. */
  readonly updates: readonly Update[];
  readonly problems: readonly Problem[];
}

/** Returns the conversion options that Typha would use with the same environment variables. */
function conversionOptions({ env }: CommandIo): ConversionOptions {
  const interfacePrefix = env["FELIX_INTERFACEPREFIX"] ?? "";
  return { budgets: budgetsFromEnvironment(env), ...(interfacePrefix !== "" && { interfacePrefix }) };
}

/** Returns every -f path. Throws CTL_USAGE if there is none. */
export function requiredPaths(args: Arguments): readonly string[] {
  args.required("file");
  return args.all("file");
}

/** Converts resources as Typha would with the same environment variables. `problems` arose while loading them. */
export function convertManifests(
  { resources, problems }: Omit<ManifestInput, "updates">,
  io: CommandIo,
): ManifestInput {
  const converted = convertResources(resources, conversionOptions(io));
  return { resources, updates: converted.updates, problems: [...problems, ...converted.problems] };
}

/**
 * Loads and converts manifests exactly as a file datastore does, without the assumptions of `readAnalysisState`.
 *
 * @param namespace The value of -n. As in kubectl, a manifest must not name another namespace.
 * @param defaultNamespace The namespace of the manifests that name none. If it is set, the manifests are meant for a
 *   cluster, and are found as kubectl finds them.
 * @throws DatastoreError if a path cannot be read, or CTL_INPUT if a manifest is in another namespace.
 */
export async function readManifests(
  paths: readonly string[],
  io: CommandIo,
  namespace?: string,
  defaultNamespace: string | undefined = namespace,
): Promise<ManifestInput> {
  const load = defaultNamespace === undefined ? loadManifests : loadAppliedManifests;
  const loaded = [];
  for (const path of paths) loaded.push(await load(path, { stdin: io.stdin, namespace: defaultNamespace }));
  const resources = loaded.flatMap((result) => result.resources);
  for (const { kind, metadata } of resources.map(({ resource }) => resource))
    if (namespace !== undefined && (metadata.namespace ?? namespace) !== namespace)
      throw inputError(`${kind} ${metadata.name} is in namespace "${metadata.namespace}", but -n is "${namespace}"`);
  return convertManifests({ resources, problems: loaded.flatMap((result) => result.problems) }, io);
}

/** Removes the address claims that Typha would ignore. The input must stand for a whole datastore, not for a change. */
export function asDatastore(input: ManifestInput): ManifestInput {
  const { updates, problems } = withOwnedAddresses(input.updates);
  return { ...input, updates, problems: [...input.problems, ...problems] };
}

/** Reads manifests {@link asDatastore} and prints problems that affect enforcement to standard error. */
export async function readManifestPaths(paths: readonly string[], io: CommandIo): Promise<ManifestInput> {
  const input = asDatastore(await readManifests(paths, io));
  await reportProblems(input.problems.filter(affectsEnforcement), io);
  return input;
}

/**
 * Summarizes the resources and documents that cannot be enforced as written, for example "2 resources failed
 * validation". Returns undefined if there are none.
 */
export function summarizeInvalid(problems: readonly Problem[]): string | undefined {
  const invalid = new Set<string>();
  for (const { severity, enforceable, source, kind, namespace, name } of problems)
    if (severity === "error" && !enforceable)
      invalid.add(JSON.stringify([source?.file, source?.document, kind, namespace, name]));
  if (invalid.size === 0) return undefined;
  return `${pluralize(invalid.size, "resource")} failed validation`;
}

/** Prints one line per problem to standard error, including the warning code if there is one. */
export async function reportProblems(problems: readonly Problem[], io: CommandIo): Promise<void> {
  for (const problem of problems) {
    const label = problem.severity === "error" ? io.err.style("red", "error:") : io.err.style("yellow", "warning:");
    const code = problem.code === undefined ? "" : io.err.style("dim", ` [${problem.code}]`);
    await io.err.write(`${label} ${formatProblem(problem)}${code}\n`);
  }
  // The streams are buffered separately, and the result on standard output should come last.
  await io.err.flush();
}

/**
 * Returns whether a problem prevents a resource from being enforced as written. Only `validate` and `apply` print the
 * other problems.
 */
export function affectsEnforcement({ enforceable, code }: Problem): boolean {
  return !enforceable && code !== "incorrect-case";
}
