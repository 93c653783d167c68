/**
 * A manifest often lacks its namespace and the values of its variables, because a deployer supplies them. A deployer is
 * a Flux Kustomization or HelmRelease, or an Argo CD Application or ApplicationSet.
 *
 * This module finds the directories that deployers name, and the namespace and variables of each. It imitates nothing
 * else that Flux and Argo CD do, because a render command can run the real tools.
 */
import { readdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { maxOf } from "@bulrush/base";
import { isObject, type JsonObject } from "@bulrush/model";
import { ancestorsOf } from "./ignore.ts";
import { objectAt, stringAt } from "./object-at.ts";
import type { ParseOptions } from "./parse.ts";
import { isDirectory, isInDirectory, realPath, type Tree } from "./tree.ts";

/** The namespace and the variables with which a directory is deployed. */
export type DeployerPlacement = Pick<ParseOptions, "namespace" | "isForced" | "variables">;

interface PlacedDirectory {
  readonly directory: string;
  readonly placement: DeployerPlacement;
}

const DEPLOYER_TEXT = /apiVersion"?: *["']?(?:(?:kustomize|helm)\.toolkit\.fluxcd\.io|argoproj\.io)\//;
const DEPLOYER_KIND = /^(?:Application(?:Set)?|HelmRelease|Kustomization)$/;
const GIT_SOURCE_TEXT = /GitRepository|repoURL/;
/** Matches the fields of a deployer below which a `path` is not a deployed directory. */
const UNRELATED_FIELD = /^(?:values|helm|patch|ignoreDiff|files)/;
/** Matches the repository's root, a path outside it, and a path whose first segment has a variable. */
const UNUSABLE_PATH = /^(?:\.\.?(?:\/|$)|[^/]*[{$])/;
const NAMESPACE_NAME = /^[a-z0-9-]{1,63}$/;
const WILDCARD = /[*?[{$]/;

/** Returns the deployers in a file, which may be a template of a chart. */
export function deployersIn(tree: Tree, text: string): readonly JsonObject[] {
  if (!DEPLOYER_TEXT.test(text)) return [];
  return text
    .split(/^---$/m)
    .filter((document) => DEPLOYER_TEXT.test(document) && GIT_SOURCE_TEXT.test(document))
    .flatMap((document) => tree.documents(withoutTemplateActions(document)));
}

/** Makes a Go template parse as YAML. An action within a line becomes "$", which counts as a wildcard. */
function withoutTemplateActions(template: string): string {
  const withoutActionLines = template.replace(/^ *\{\{.*\}\} *$/gm, "");
  return withoutActionLines.replace(/\{\{[^{}]*\}\}/g, "$$");
}

/** Returns the paths in a Git repository that a deployer names, except for its root. They may have wildcards. */
export function pathsNamedBy({ kind, spec }: JsonObject): readonly string[] {
  if (!DEPLOYER_KIND.test(String(kind))) return [];
  return collectGitPaths(spec).filter((path) => !UNUSABLE_PATH.test(path));
}

/** Returns the normalized paths of the Git sources at any depth of a deployer's spec. */
function collectGitPaths(value: unknown): readonly string[] {
  if (Array.isArray(value)) return value.flatMap(collectGitPaths);
  if (!isObject(value)) return [];
  const sourceKind = stringAt(value, "sourceRef", "kind") ?? "Git";
  if (!sourceKind.startsWith("Git")) return [];
  const chartPath = value["sourceRef"] ? stringAt(value, "chart") : undefined;
  const path = stringAt(value, "path") ?? chartPath;
  // Joining with "." removes leading and trailing slashes.
  if (path !== undefined) return [join(".", path, ".")];
  return Object.entries(value)
    .filter(([field]) => !UNRELATED_FIELD.test(field))
    .flatMap(([, child]) => collectGitPaths(child));
}

/** Returns whether an object is a Flux Kustomization that deploys, without patches, a directory that has been read. */
export function isFollowed(object: JsonObject, readPaths: readonly string[]): boolean {
  if (object["kind"] !== "Kustomization") return false;
  const isPatched = Object.keys(objectAt(object, "spec")).some((field) => field.startsWith("patch"));
  const isRead = (directory: string): boolean => readPaths.some((path) => `/${path}/`.includes(`/${directory}/`));
  return !isPatched && pathsNamedBy(object).some(isRead);
}

/** Returns the directories below `root` that a path names. A name with a wildcard matches every directory. */
export function expand(root: string, path: string): readonly string[] {
  let directories = [root];
  for (const segment of path.split("/")) {
    directories = directories.flatMap((parent) => matchingSubdirectories(parent, segment));
  }
  return directories;
}

/** Returns the subdirectories that one segment of a path matches. Links are not followed. */
function matchingSubdirectories(parent: string, segment: string): readonly string[] {
  if (segment === ".git") return [];
  const names = WILDCARD.test(segment) ? readdirSync(parent).filter((name) => !name.startsWith(".")) : [segment];
  const paths = names.map((name) => join(parent, name));
  return paths.filter((path) => realPath(path) === path && isDirectory(path));
}

/** Returns the directories that a deployer names, each with the namespace that it gives to their objects. */
export function placementsOf(deployer: JsonObject, root: string): readonly PlacedDirectory[] {
  const isApplicationSet = deployer["kind"] === "ApplicationSet";
  const isRelease = deployer["kind"] === "HelmRelease";
  const spec = isApplicationSet ? objectAt(deployer, "spec", "template", "spec") : objectAt(deployer, "spec");
  const targetNamespace = stringAt(spec, "targetNamespace") ?? stringAt(spec, "source", "kustomize", "namespace");
  const defaultNamespace = stringAt(isRelease ? deployer["metadata"] : spec["destination"], "namespace");
  const writtenNamespace = targetNamespace ?? defaultNamespace ?? "";
  const variables = objectAt(spec, "postBuild", "substitute");
  const paths = pathsNamedBy(deployer);
  const components = paths.flatMap((path) => componentPaths(spec, path));

  const placed: PlacedDirectory[] = [];
  for (const path of [...paths, ...components]) {
    for (const directory of expand(root, path)) {
      const relativePath = directory.slice(root.length + 1);
      // A generator usually names the namespace after the directory. If not, this still keeps its applications apart.
      const name = WILDCARD.test(writtenNamespace) ? firstWildcardMatch(path, relativePath) : writtenNamespace;
      const namespace = name?.match(NAMESPACE_NAME)?.[0];
      const isForced = Boolean(namespace && targetNamespace && !isRelease);
      placed.push({ directory, placement: { namespace, isForced, variables } });
    }
  }
  return placed;
}

/** Returns the components that a Flux Kustomization adds to `path`, except for those outside the repository. */
function componentPaths(spec: JsonObject, path: string): readonly string[] {
  return [spec["components"] ?? []]
    .flat()
    .filter((component) => typeof component === "string")
    .map((component) => join(path, component))
    .filter((component) => !component.startsWith(".."));
}

/** Returns the segment of `path` that the first wildcard of `pattern` matched, if there is a wildcard. */
function firstWildcardMatch(pattern: string, path: string): string | undefined {
  const position = pattern.split("/").findIndex((segment) => WILDCARD.test(segment));
  return path.split("/")[position];
}

/**
 * Finds the root of the repository from the paths that its deployers name. It need not be the root of the Git working
 * tree, because a baseline is often a copy inside the working tree of the change.
 */
export function findRoot({ root, top }: Tree, deployers: readonly JsonObject[]): string {
  const parents = root === top ? [] : ancestorsOf(root).filter((it) => dirname(it) !== it);
  const paths = deployers.flatMap(pathsNamedBy).filter((path) => !WILDCARD.test(path.split("/")[0] ?? ""));
  const counts = parents.map((parent) => {
    const found = paths.flatMap((path) => expand(parent, path));
    // Outside Git, only a path that leads back into the directory shows that a parent belongs to the repository.
    const isInRepository = top !== undefined || found.some((directory) => isInDirectory(root, directory));
    return isInRepository ? found.length : 0;
  });
  const highestCount = maxOf(counts);
  const firstPlausible = counts.findIndex((count) => count > 0 && count >= highestCount / 2);
  return parents[firstPlausible] ?? top ?? root;
}
