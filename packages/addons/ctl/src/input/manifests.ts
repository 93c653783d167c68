/**
 * The one loader of manifests. It decides whether an input is usable, so that no command succeeds on an input that it
 * could not use in full.
 */
import { basename, dirname, resolve } from "node:path";
import { Readable } from "node:stream";
import { buildKustomization, KUSTOMIZATION_NAMES } from "@bulrush/analysis/repository";
import { pluralize } from "@bulrush/base";
import { budgetFromEnvironment } from "@bulrush/datastore";
import { type LoadedManifests, loadAppliedManifests, loadManifests } from "@bulrush/datastore/manifests";
import {
  type BudgetLedger,
  convertResources,
  formatProblem,
  type ManifestResource,
  type Problem,
  withAutoHostEndpoints,
  withOwnedAddresses,
} from "@bulrush/convert";
import { hostEndpointSettingsOf, isControllersConfiguration, stateInEffect, type Update } from "@bulrush/model";
import { namespaceOption } from "../cli/cluster-options.ts";
import type { Arguments, OptionSpec } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { selectedNamespace } from "../cluster/connection.ts";
import { inputError, usageError } from "../errors.ts";
import { writeMessage } from "../output/wrap.ts";

export const FILE_OPTION: OptionSpec = {
  name: "file",
  short: "f",
  value: "PATH",
  doc: "A manifest file, a directory (searched recursively for .yaml, .yml and .json), or - for standard input. Calico and Kubernetes kinds can be mixed. Can be repeated.",
};

export const NAMESPACE_OPTION: OptionSpec = namespaceOption(
  "Namespace of the manifests that do not name one. Default: default.",
);

/** The -n option of the commands that select stored resources by kind and name. */
export const RESOURCE_NAMESPACE_OPTION: OptionSpec = namespaceOption(
  "Namespace of the resources. Default: that of the kubeconfig's context, or default.",
);

/** The -n option of the commands that apply manifests to a cluster or wait for them. */
export const CONTEXT_NAMESPACE_OPTION: OptionSpec = namespaceOption(
  "Namespace of the manifests that do not name one. Default: that of the kubeconfig's context, or default.",
);

/** The position of a resource that comes from a datastore. */
export const NO_FILE: ManifestResource["source"] = { file: "", document: 0, line: 0 };

/** The result of loading and converting manifests. */
export interface ManifestInput {
  readonly resources: readonly ManifestResource[];
  /** The v1 key-value pairs that the Felix syncer would produce, sorted by key. */
  readonly updates: readonly Update[];
  readonly problems: readonly Problem[];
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
): ManifestInput & { readonly ledger: BudgetLedger } {
  const interfacePrefix = io.env["FELIX_INTERFACEPREFIX"] ?? "";
  const options = { budget: budgetFromEnvironment(io.env), ...(interfacePrefix !== "" && { interfacePrefix }) };
  const converted = convertResources(resources, options);
  return { ...converted, resources, problems: [...problems, ...converted.problems] };
}

/** The verb for a command's use of its input, as in "Nothing to apply". */
type Purpose = "apply" | "confirm" | "roll back" | "delete" | "wait for" | "check";

/**
 * Loads a path, or the output of Kustomize if the path is a kustomization file. With a default `namespace`, the
 * manifests are meant for a cluster and are found as kubectl finds them; otherwise, as a file datastore does.
 */
async function loadPath(path: string, { stdin, env }: CommandIo, namespace?: string): Promise<LoadedManifests> {
  const load = namespace === undefined ? loadManifests : loadAppliedManifests;
  if (!KUSTOMIZATION_NAMES.includes(basename(path))) return load(path, { stdin, namespace });
  const built = (await buildKustomization(resolve(dirname(path)), env)) ?? { error: "install kustomize or kubectl" };
  if ("error" in built) throw inputError(`Cannot build "${path}": ${built.error}`);
  return load("-", { stdin: Readable.from([Buffer.from(built.output)]), namespace });
}

/** Loads paths. Throws if a path cannot be accessed or there are no resources. */
async function loadPaths(
  paths: readonly string[],
  purpose: Purpose,
  io: CommandIo,
  namespace?: string,
): Promise<LoadedManifests> {
  const loaded = [];
  for (const path of paths) loaded.push(await loadPath(path, io, namespace));
  const resources = loaded.flatMap((result) => result.resources);
  const problems = loaded.flatMap((result) => result.problems);
  if (resources.length > 0 || summarizeInvalid(problems) !== undefined) return { resources, problems };
  // Scripts rely on exit code 2 to tell that `wait` had nothing to wait for.
  const error = purpose === "wait for" ? usageError : inputError;
  throw error(`Nothing to ${purpose}: "${paths.join(", ")}" contains no resources`);
}

/** Loads -f for a cluster. As in kubectl, the context's namespace is the default, and a manifest must agree with -n. */
async function loadForCluster(args: Arguments, purpose: Purpose, io: CommandIo): Promise<LoadedManifests> {
  const namespace = args.get("namespace");
  const loaded = await loadPaths(requiredPaths(args), purpose, io, await selectedNamespace(args, io));
  for (const { kind, metadata } of loaded.resources.map(({ resource }) => resource))
    if (namespace !== undefined && (metadata.namespace ?? namespace) !== namespace)
      throw inputError(`${kind} ${metadata.name} is in namespace "${metadata.namespace}", but -n is "${namespace}"`);
  return loaded;
}

/** Prints the problems that affect enforcement, and throws CTL_INPUT if a document is unreadable or invalid. */
async function requireUsable(problems: readonly Problem[], io: CommandIo): Promise<void> {
  await reportProblems(problems.filter(affectsEnforcement), io);
  const summary = summarizeInvalid(problems);
  if (summary !== undefined) throw inputError(`${summary}: nothing was done`);
}

/**
 * Prints the problems that affect enforcement. If a document is unreadable or invalid, the command continues, so that
 * it can show what agents would enforce, and then fails.
 */
export async function failUnlessUsable(problems: readonly Problem[], io: CommandIo): Promise<void> {
  await reportProblems(problems.filter(affectsEnforcement), io);
  const summary = summarizeInvalid(problems);
  if (summary !== undefined) io.failAtExit(`${summary}: the result may change once the errors are fixed`);
}

/**
 * Reads and converts -f for a command that acts on a cluster, without the assumptions of `readAnalysisState`.
 *
 * @param check Prints the problems and throws if the input is unusable. Set it only to be stricter than the default.
 * @throws CtlError CTL_INPUT if the input is empty, unreadable or invalid, or DatastoreError if a path is missing.
 */
export async function readManifests(
  args: Arguments,
  io: CommandIo,
  purpose: Purpose,
  check = (input: ManifestInput): Promise<void> => requireUsable(input.problems, io),
): Promise<ManifestInput> {
  const input = convertManifests(await loadForCluster(args, purpose, io), io);
  await check(input);
  return input;
}

/** Like {@link readManifests}, but reads a whole directory as the file datastore does. */
export async function readDirectory(directory: string, io: CommandIo): Promise<ManifestInput> {
  const input = asDatastore(convertManifests(await loadPaths([directory], "wait for", io), io), false);
  await requireUsable(input.problems, io);
  return input;
}

/** Like {@link readManifests}, but a spec may be invalid, because the command uses only kinds and names. */
export async function readIdentities(
  args: Arguments,
  io: CommandIo,
  purpose: Purpose,
): Promise<readonly ManifestResource[]> {
  const { resources, problems } = await loadForCluster(args, purpose, io);
  await requireUsable(problems, io);
  return resources;
}

/**
 * Removes the address claims that Typha would ignore, and adds the automatic host endpoints. The input must stand for a
 * whole datastore, not for a change.
 *
 * @param isForCluster If set, input without a ClusterInformation stands for a new cluster, which honors `autoCreate`.
 */
export function asDatastore(input: ManifestInput, isForCluster = true): ManifestInput {
  const resources = input.resources.map(({ resource }) => resource);
  const isNewCluster = isForCluster && !resources.some(({ kind }) => kind === "ClusterInformation");
  const written = hostEndpointSettingsOf(resources.find(isControllersConfiguration));
  const settings = written && isNewCluster ? { ...written, isHonored: written.isHonored ?? true } : written;
  const owned = withOwnedAddresses(input.updates);
  const { updates, problems } = withAutoHostEndpoints(owned.updates, settings);
  return { ...input, updates, problems: [...input.problems, ...owned.problems, ...problems] };
}

/**
 * Reads paths {@link asDatastore} for a command that only shows a result. See {@link failUnlessUsable}.
 *
 * @throws CtlError CTL_INPUT if the input is empty, or DatastoreError if a path is missing.
 */
export async function readManifestPaths(paths: readonly string[], io: CommandIo): Promise<ManifestInput> {
  const input = asDatastore(convertManifests(await loadPaths(paths, "check", io), io));
  await failUnlessUsable(input.problems, io);
  return { ...input, updates: stateInEffect(input.updates, Date.now()) };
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
    await writeMessage(io.err, `${label} ${formatProblem(problem)}${code}`);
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
