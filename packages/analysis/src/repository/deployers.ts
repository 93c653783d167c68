/**
 * Finds the directories that Flux and Argo CD objects name, and the namespaces and variables that they give to them.
 * Nothing else that these tools do is imitated: a render command runs the real ones.
 */
import { readdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { maxOf } from "@bulrush/base";
import { isObject, type JsonObject } from "@bulrush/model";
import { ancestorsOf } from "./ignore.ts";
import { objectAt, stringAt } from "./object-at.ts";
import type { ParseOptions } from "./parse.ts";
import { isDirectory, isWithin, realPath, type Tree } from "./tree.ts";

export type Placement = Pick<ParseOptions, "namespace" | "isForced" | "variables">;

const DEPLOYER_TEXT = /apiVersion"?: *["']?(?:(?:kustomize|helm)\.toolkit\.fluxcd\.io|argoproj\.io)\//;
const WILDCARD = /[*?[{$]/;

/** Returns the deployers in a file, which may be a template of a chart. */
export function deployersIn(tree: Tree, text: string): readonly JsonObject[] {
  return (DEPLOYER_TEXT.test(text) ? text.split(/^---$/m) : [])
    .filter((it) => DEPLOYER_TEXT.test(it) && /GitRepository|repoURL/.test(it))
    .flatMap((it) => tree.documents(it.replace(/^ *\{\{.*\}\} *$/gm, "").replace(/\{\{[^{}]*\}\}/g, "$$")));
}

/** Returns the paths in a Git repository that a deployer names, except for its root. They may have wildcards. */
export function pathsNamedBy({ kind, spec }: JsonObject): readonly string[] {
  const collect = (value: unknown): readonly string[] => {
    if (Array.isArray(value)) return value.flatMap(collect);
    if (!isObject(value) || !(stringAt(value, "sourceRef", "kind") ?? "Git").startsWith("Git")) return [];
    const own = stringAt(value, "path") ?? (value["sourceRef"] ? stringAt(value, "chart") : undefined);
    const nested = Object.entries(value).filter(([name]) => !/^(?:values|helm|patch|ignoreDiff|files)/.test(name));
    return own === undefined ? nested.flatMap(([, it]) => collect(it)) : [join(".", own, ".")];
  };
  const paths = /^(?:Application(?:Set)?|HelmRelease|Kustomization)$/.test(String(kind)) ? collect(spec) : [];
  return paths.filter((path) => !/^(?:\.\.?(?:\/|$)|[^/]*[{$])/.test(path));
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
  const step = (parent: string, name: string): readonly string[] =>
    (WILDCARD.test(name) ? readdirSync(parent).filter((it) => !it.startsWith(".")) : [name])
      .map((it) => join(parent, it))
      .filter((it) => realPath(it) === it && name !== ".git" && isDirectory(it));
  return path.split("/").reduce((parents, name) => parents.flatMap((it) => step(it, name)), [root]);
}

/** Returns the directories that a deployer names, each with the namespace that it gives to their objects. */
export function placementsOf(object: JsonObject, root: string): readonly (readonly [string, Placement])[] {
  const spec = objectAt(object, ...(object["kind"] === "ApplicationSet" ? ["spec", "template", "spec"] : ["spec"]));
  const target = stringAt(spec, "targetNamespace") ?? stringAt(spec, "source", "kustomize", "namespace");
  const isRelease = object["kind"] === "HelmRelease";
  const written = target ?? stringAt(isRelease ? object["metadata"] : spec["destination"], "namespace") ?? "";
  const variables = objectAt(spec, "postBuild", "substitute");
  const paths = pathsNamedBy(object);
  const components = paths.flatMap((path) =>
    [spec["components"] ?? []].flat().flatMap((it) => (typeof it === "string" ? join(path, it) : [])),
  );
  return [...paths, ...components.filter((it) => !it.startsWith(".."))].flatMap((path) =>
    expand(root, path).map((directory) => {
      // A generator usually names the namespace after the directory. If not, this still keeps its applications apart.
      const matched = directory.slice(root.length + 1).split("/")[path.split("/").findIndex((it) => WILDCARD.test(it))];
      const namespace = (WILDCARD.test(written) ? matched : written)?.match(/^[a-z0-9-]{1,63}$/)?.[0];
      return [directory, { namespace, isForced: Boolean(namespace && target && !isRelease), variables }] as const;
    }),
  );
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
    return top !== undefined || found.some((it) => isWithin(root, it)) ? found.length : 0;
  });
  const best = maxOf(counts);
  return parents[counts.findIndex((count) => count > 0 && 2 * count >= best)] ?? top ?? root;
}
