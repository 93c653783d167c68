/** Finds what a kustomization includes. */
import { basename, dirname, isAbsolute, join, relative, resolve } from "node:path";
import { getOrInsert } from "@bulrush/base";
import { isObject, type JsonObject } from "@bulrush/model";
import { isInline, mapPaths, PLUGIN_FIELD, REMOTE } from "./kustomize-paths.ts";
import { objectAt, stringAt } from "./object-at.ts";
import { realPath, type Tree } from "./tree.ts";

/** The names that Kustomize accepts for its file. */
export const KUSTOMIZATION_NAMES: readonly string[] = ["kustomization.yaml", "kustomization.yml", "Kustomization"];

/** One kustomization file. All paths are absolute. */
export interface KustomizeLayer {
  readonly file: string;
  /** Its fields without `omitted`. No path in them leads above the root of the file system. */
  readonly fields: JsonObject;
  /** The files that it names, and the kustomization files of the directories that it names. */
  readonly files: readonly string[];
  readonly bases: readonly string[];
  /** The remote files, Helm charts and external generators, which are not built, and the files of their values. */
  readonly omitted: readonly unknown[];
  readonly valuesFiles: readonly string[];
  /** Why it must not be built. */
  readonly errors: readonly string[];
}

export function isKustomization(file: string): boolean {
  return KUSTOMIZATION_NAMES.includes(basename(file));
}

/** Returns the kustomization file of a directory, if it has one. */
export function kustomizationIn(directory: string, tree: Pick<Tree, "realPath"> = { realPath }): string | undefined {
  return KUSTOMIZATION_NAMES.values()
    .map((name) => join(directory, name))
    .find((file) => tree.realPath(file));
}

/** What the entries of one kustomization refer to, while it is read. */
interface References {
  readonly files: string[];
  readonly bases: string[];
  readonly omitted: unknown[];
  readonly errors: string[];
}

function readLayer(tree: Tree, file: string): KustomizeLayer {
  const directory = dirname(file);
  const isInRepository = tree.resolve(file, directory);
  const [written] = isInRepository ? tree.documents(tree.text(file)) : [];
  const { helmCharts, helmGlobals: _, ...own } = written ?? {};
  const charts = [helmCharts ?? []].flat();
  const found: References = { files: [], bases: [], omitted: [...charts], errors: [] };
  if (written === undefined) found.errors.push(`${tree.name(file)} is empty, malformed or outside the repository`);
  const valuesFiles = charts.flatMap((chart) => valuesFilesOf(tree, chart, directory));
  // A kustomization that had only charts must not become empty.
  const withoutCharts = helmCharts === undefined ? own : { resources: [], ...own };
  const fields = mapPaths(withoutCharts, (entry, field) => followEntry(tree, file, entry, field, found)) as JsonObject;
  return { file, fields, valuesFiles, ...found };
}

/** Records what an entry refers to. Returns the entry for the rewritten kustomization, or undefined to omit it. */
function followEntry(tree: Tree, file: string, entry: string, field: string, found: References): string | undefined {
  if (REMOTE.test(entry)) {
    found.omitted.push(entry);
    return undefined;
  }
  const directory = dirname(file);
  const isPath = !isInline(entry);
  const absolute = resolve(directory, entry);
  const real = isPath && !isAbsolute(entry) ? tree.resolve(absolute, directory) : undefined;
  const isDirectory = real !== undefined && tree.isDirectory(real);

  const base = isDirectory ? kustomizationIn(real, tree) : undefined;
  if (base !== undefined) {
    found.bases.push(base);
    return relative(directory, dirname(base));
  }
  if (real !== undefined && !isDirectory) found.files.push(absolute);
  else if (isPath) found.errors.push(`${tree.name(file)} names ${entry}, which is missing or outside the repository`);

  if (PLUGIN_FIELD.test(field) && !isDirectory) {
    const plugins = tree.documents(real ? tree.text(real) : entry);
    if (/^generators$/iu.test(field) && plugins.some(isExternalGenerator)) {
      found.omitted.push(plugins);
      return undefined;
    }
    // A plugin's configuration names further files.
    for (const plugin of plugins) mapPaths(plugin, (path) => followEntry(tree, file, path, "", found));
  }
  return isPath ? relative(directory, absolute) : entry;
}

/** Returns the readable values files of one entry of `helmCharts`. */
function valuesFilesOf(tree: Tree, chart: unknown, base: string): readonly string[] {
  const { valuesFile, additionalValuesFiles } = objectAt(chart);
  const paths = [valuesFile, additionalValuesFiles].flat().filter((path) => typeof path === "string");
  return paths.flatMap((path) => tree.resolve(resolve(base, path), base) ?? []);
}

function isExternalGenerator({ apiVersion, kind }: JsonObject): boolean {
  return apiVersion !== "builtin" || String(kind).startsWith("Helm");
}

/** Returns a kustomization, followed by those that it includes directly or indirectly. */
export function layersOf(tree: Tree, file: string): readonly KustomizeLayer[] {
  const queue = new Set([file]);
  const known = tree.once(`layers ${tree.root}`, () => new Map<string, KustomizeLayer>());
  const layers: KustomizeLayer[] = [];
  // The loop also visits the bases that it adds, each once, so a cycle ends.
  for (const next of queue) {
    const layer = getOrInsert(known, next, () => readLayer(tree, next));
    layers.push(layer);
    for (const base of layer.bases) queue.add(base);
  }
  return layers;
}

/** Returns whether a build lacks objects that its patches may name. A Component is built without what it is added to. */
export function isPartial(layers: readonly KustomizeLayer[]): boolean {
  return layers[0]?.fields["kind"] === "Component" || layers.some(({ omitted }) => omitted.length > 0);
}

/** Returns the patches of a layer, each with its text and a target. Only a patch with a target may match nothing. */
export function patchesOf(tree: Tree, { file, fields }: KustomizeLayer): readonly JsonObject[] {
  const legacy = [fields["patchesStrategicMerge"] ?? []].flat().map(String);
  const converted = legacy.map((entry) => (isInline(entry) ? { patch: entry } : { path: entry }));
  const entries = [converted, fields["patches"] ?? []].flat();
  return entries.filter(isObject).flatMap(({ path, ...entry }) => {
    const patch = typeof path === "string" ? tree.text(resolve(dirname(file), path)) : String(entry["patch"]);
    if (entry["target"]) return { ...entry, patch };
    return tree.documents(patch).map(withOwnTarget);
  });
}

/** A strategic merge patch names the object that it changes. */
function withOwnTarget(patch: JsonObject): JsonObject {
  const name = stringAt(patch, "metadata", "name");
  const namespace = stringAt(patch, "metadata", "namespace");
  return { patch: JSON.stringify(patch), target: { kind: patch["kind"], name, namespace } };
}
