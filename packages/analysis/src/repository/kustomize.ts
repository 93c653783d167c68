/** Finds what a kustomization includes, and builds it with the installed tool. */
import { basename, dirname, isAbsolute, join, relative, resolve } from "node:path";
import { getOrInsert } from "@bulrush/base";
import { isObject, type JsonObject } from "@bulrush/model";
import { objectAt, stringAt } from "./object-at.ts";
import { type Environment, OFFLINE, type Outcome, run, withFiles } from "./run.ts";
import { realPath, type Tree } from "./tree.ts";

/** The names that Kustomize accepts for its file. */
export const KUSTOMIZATION_NAMES: readonly string[] = ["kustomization.yaml", "kustomization.yml", "Kustomization"];

/** The fields of a kustomization or of a built-in plugin that hold paths, or objects with such fields. */
const PATH_FIELD =
  /^(?:resources|bases|components|crds|configurations|generators|transformers|validators|openapi|replacements|patches(?:StrategicMerge|Json6902)?|(?:configMap|secret)Generator|paths?|files|envs?|targetFilePath)$/iu;
const PLUGIN_FIELD = /^(?:generators|transformers|validators)$/iu;
const REMOTE = /^(?:[\w+]+:(?::|\/\/)|[\w.-]+@[\w.-]+[:/]|github\.com[:/])\S*$/i;

/** One kustomization file. All paths are absolute. */
export interface Layer {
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

/** Returns whether an entry is a patch or a plugin configuration instead of a path. */
function isInline(entry: string): boolean {
  return /\n|^\s*\{|: /.test(entry) && !/^\/|(?:^|\/)\.\.\//.test(entry);
}

/** Returns a copy of a kustomization in which `replace` has replaced or removed every path and inline entry. */
function mapPaths(value: unknown, replace: (path: string, field: string) => string | undefined, field = ""): unknown {
  if (typeof value === "string") {
    const key = /^files$/iu.test(field) ? value.slice(0, value.indexOf("=") + 1) : "";
    const path = replace(value.slice(key.length), field);
    return path === undefined ? undefined : key + path;
  }
  if (Array.isArray(value)) return value.map((item) => mapPaths(item, replace, field)).filter((it) => it !== undefined);
  if (!isObject(value)) return value;
  return Object.fromEntries(
    Object.entries(value).map(([name, it]) => [name, PATH_FIELD.test(name) ? mapPaths(it, replace, name) : it]),
  );
}

function readLayer(tree: Tree, file: string): Layer {
  const base = dirname(file);
  const [written] = tree.resolve(file, base) ? tree.documents(tree.text(file)) : [];
  const { helmCharts, helmGlobals: _, ...own } = written ?? {};
  const files: string[] = [];
  const bases: string[] = [];
  const errors: string[] = [];
  const omitted: unknown[] = [helmCharts ?? []].flat();
  if (written === undefined) errors.push(`${tree.name(file)} is empty, malformed or outside the repository`);
  const valuesFiles = omitted
    .flatMap((chart) => [objectAt(chart)["valuesFile"], objectAt(chart)["additionalValuesFiles"]].flat())
    .flatMap((path) => (typeof path === "string" && tree.resolve(resolve(base, path), base)) || []);
  const visit = (path: string, field: string): string | undefined => {
    if (REMOTE.test(path)) return void omitted.push(path);
    const named = resolve(base, path);
    const real = isInline(path) || isAbsolute(path) ? undefined : tree.resolve(named, base);
    const nested = real !== undefined && tree.isDirectory(real) ? (kustomizationIn(real, tree) ?? "") : undefined;
    if (real === undefined ? !isInline(path) : nested === "")
      errors.push(`${tree.name(file)} names ${path}, which is missing or outside the repository`);
    else if (real !== undefined) (nested ? bases : files).push(nested ?? named);
    if (PLUGIN_FIELD.test(field) && nested === undefined) {
      const plugins = tree.documents(real ? tree.text(real) : path);
      if (
        field === "generators" &&
        plugins.some((it) => it["apiVersion"] !== "builtin" || String(it["kind"]).startsWith("Helm"))
      )
        return void omitted.push(plugins);
      for (const plugin of plugins) mapPaths(plugin, (it) => visit(it, ""));
    }
    return isInline(path) ? path : relative(base, nested ? dirname(nested) : named);
  };
  // A kustomization that had only charts must not become empty.
  const fields = mapPaths({ ...(helmCharts !== undefined && { resources: [] }), ...own }, visit) as JsonObject;
  return { file, fields, files, bases, omitted, valuesFiles, errors };
}

/** Returns a kustomization, followed by those that it includes directly or indirectly. */
export function layersOf(tree: Tree, file: string): readonly Layer[] {
  const queue = new Set([file]);
  const known = tree.once(`layers ${tree.root}`, () => new Map<string, Layer>());
  return Array.from(queue, (next) => {
    const layer = getOrInsert(known, next, () => readLayer(tree, next));
    for (const base of layer.bases) queue.add(base);
    return layer;
  });
}

/** Returns whether a build lacks objects that its patches may name. A Component is built without what it is added to. */
export function isPartial(layers: readonly Layer[]): boolean {
  return layers[0]?.fields["kind"] === "Component" || layers.some(({ omitted }) => omitted.length > 0);
}

/** Returns the patches of a layer, each with its text and a target. Only a patch with a target may match nothing. */
export function patchesOf(tree: Tree, { file, fields }: Layer): readonly JsonObject[] {
  const legacy = [fields["patchesStrategicMerge"] ?? []].flat().map(String);
  const entries = [legacy.map((it) => (isInline(it) ? { patch: it } : { path: it })), fields["patches"] ?? []].flat();
  return entries.filter(isObject).flatMap(({ path, ...entry }) => {
    const patch = typeof path === "string" ? tree.text(resolve(dirname(file), path)) : String(entry["patch"]);
    if (entry["target"]) return { ...entry, patch };
    return tree.documents(patch).map((it) => ({
      patch: JSON.stringify(it),
      target: {
        kind: it["kind"],
        name: stringAt(it, "metadata", "name"),
        namespace: stringAt(it, "metadata", "namespace"),
      },
    }));
  });
}

/**
 * Builds the first layer without what is omitted. Kustomize gets a copy of the files that the layers name, so it reads
 * nothing else, and no other file can change the result. Returns undefined if it is not installed.
 */
export function buildLayers(tree: Tree, layers: readonly Layer[]): Promise<Outcome | undefined> {
  const [error] = layers.flatMap(({ errors }) => errors);
  if (error !== undefined) return Promise.resolve({ error });
  const copy = new Map<string, string | { text: string }>(layers.flatMap(({ files }) => files.map((it) => [it, it])));
  for (const layer of layers) {
    const patches = isPartial(layers) && { patchesStrategicMerge: undefined, patches: patchesOf(tree, layer) };
    copy.set(layer.file, { text: JSON.stringify({ ...layer.fields, ...patches }) });
  }
  // Flux lets a kustomization name a file in another directory. The paths in a plugin's configuration were not rewritten.
  const hasPlugins = layers.some(({ fields }) =>
    Object.entries(fields).some(([name, it]) => PLUGIN_FIELD.test(name) && [it ?? []].flat().length > 0),
  );
  const flags = hasPlugins ? [] : ["--load-restrictor=LoadRestrictionsNone"];
  return withFiles(copy, (root) =>
    buildKustomization(join(root, dirname(layers[0]?.file ?? "")), tree.options.env ?? process.env, flags),
  );
}

/** Builds an absolute directory. Returns undefined if neither `kustomize` nor `kubectl` is on the PATH of `env`. */
export async function buildKustomization(
  directory: string,
  env: Environment,
  flags: readonly string[] = [],
): Promise<Outcome | undefined> {
  const result =
    (await run(["kustomize", "build", directory, ...flags], "/", env, OFFLINE)) ??
    (await run(["kubectl", "kustomize", directory, ...flags], "/", env, OFFLINE));
  return result && "error" in result ? { error: `Kustomize failed: ${result.error}` } : result;
}
