import { budgetsFromEnvironment } from "@bulrush/datastore";
import { loadManifests } from "@bulrush/datastore/manifests";
import {
  type ConversionOptions,
  convertResources,
  formatProblem,
  type ManifestResource,
  type Problem,
} from "@bulrush/convert";
import type { Update } from "@bulrush/model";
import type { OptionSpec } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";

export const FILE_OPTION: OptionSpec = {
  name: "file",
  short: "f",
  value: "PATH",
  doc: "A manifest file, a directory (searched recursively for .yaml, .yml and .json), or - for standard input. Calico and Kubernetes kinds can be mixed.",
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

/** Loads and converts manifests. Throws a datastore error such as DATASTORE_NOT_FOUND if the path cannot be read. */
export async function readManifests(path: string, io: CommandIo): Promise<ManifestInput> {
  const loaded = await loadManifests(path, { stdin: io.stdin });
  const { updates, problems } = convertResources(loaded.resources, conversionOptions(io));
  return { resources: loaded.resources, updates, problems: [...loaded.problems, ...problems] };
}

/** Loads and converts several manifest paths together, printing problems that affect enforcement to standard error. */
export async function readManifestPaths(paths: readonly string[], io: CommandIo): Promise<ManifestInput> {
  const loaded = [];
  for (const path of paths) loaded.push(await loadManifests(path, { stdin: io.stdin }));
  const resources = loaded.flatMap((result) => result.resources);
  const { updates, problems } = convertResources(resources, conversionOptions(io));
  const input = { resources, updates, problems: [...loaded.flatMap((result) => result.problems), ...problems] };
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
  return `${invalid.size} resource${invalid.size === 1 ? "" : "s"} failed validation`;
}

/** Calls {@link readManifests} and prints problems that affect enforcement to standard error. */
export async function readManifestsAndReport(path: string, io: CommandIo): Promise<ManifestInput> {
  const input = await readManifests(path, io);
  await reportProblems(input.problems.filter(affectsEnforcement), io);
  return input;
}

/** Prints one line per problem to standard error, including the warning code if there is one. */
export async function reportProblems(problems: readonly Problem[], io: CommandIo): Promise<void> {
  for (const problem of problems) {
    const label = problem.severity === "error" ? io.err.style("red", "error:") : io.err.style("yellow", "warning:");
    const code = problem.code === undefined ? "" : io.err.style("dim", ` [${problem.code}]`);
    await io.err.write(`${label} ${formatProblem(problem)}${code}\n`);
  }
}

/**
 * Returns whether a problem prevents a resource from being enforced as written. Only `validate` and `apply` print the
 * other problems.
 */
export function affectsEnforcement({ enforceable, code }: Problem): boolean {
  return !enforceable && code !== "incorrect-case";
}
