/** Finds what a kustomization includes, and builds it with the installed tool. */
import { basename, dirname, isAbsolute, join, relative, resolve } from "node:path";
import { getOrInsert } from "@bulrush/base";
import { isObject, type JsonObject } from "@bulrush/model";
import { objectAt, stringAt } from "./object-at.ts";
import { type Environment, OFFLINE, type ProgramOutcome, run, withFiles } from "./run.ts";
import { realPath, type Tree } from "./tree.ts";

/** The names that Kustomize accepts for its file. */
export const KUSTOMIZATION_NAMES: readonly string[] = ["kustomization.yaml", "kustomization.yml", "Kustomization"];

/** The fields of a kustomization or of a built-in plugin that hold paths, or objects with such fields. */
const PATH_FIELD =
  /^(?:resources|bases|components|crds|configurations|generators|transformers|validators|openapi|replacements|patches(?:StrategicMerge|Json6902)?|(?:configMap|secret)Generator|paths?|files|envs?|targetFilePath)$/iu;
const PLUGIN_FIELD = /^(?:generators|transformers|validators)$/iu;
const REMOTE = /^(?:[\w+]+:(?::|\/\/)|[\w.-]+@[\w.-]+[:/]|github\.com[:/])\S*$/i;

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

/** Returns whether an entry is a patch or a plugin configuration instead of a path. */
function isInline(entry: string): boolean {
  const resemblesYaml = /\n|^\s*\{|: /.test(entry);
  const mayLeaveDirectory = /^\/|(?:^|\/)\.\.\//.test(entry);
  return resemblesYaml && !mayLeaveDirectory;
}

/** Returns a copy of a kustomization in which `replace` has replaced or removed every path and inline entry. */
function mapPaths(value: unknown, replace: (path: string, field: string) => string | undefined, field = ""): unknown {
  if (typeof value === "string") {
    // An entry of a generator's `files` may have the form "key=path".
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

function readLayer(tree: Tree, file: string): KustomizeLayer {
  const base = dirname(file);
  const [written] = tree.resolve(file, base) ? tree.documents(tree.text(file)) : [];
  const { helmCharts, helmGlobals: _, ...own } = written ?? {};
  const files: string[] = [];
  const bases: string[] = [];
  const errors: string[] = [];
  const omitted: unknown[] = [helmCharts ?? []].flat();
  if (written === undefined) errors.push(`${tree.name(file)} is empty, malformed or outside the repository`);
  const valuesFiles = omitted.flatMap((chart) => valuesFilesOf(tree, chart, base));

  /** Records what an entry refers to. Returns the entry for the rewritten kustomization, or undefined to omit it. */
  const visit = (entry: string, field: string): string | undefined => {
    if (REMOTE.test(entry)) {
      omitted.push(entry);
      return undefined;
    }
    const isPath = !isInline(entry);
    const absolute = resolve(base, entry);
    const real = isPath && !isAbsolute(entry) ? tree.resolve(absolute, base) : undefined;
    const isDirectory = real !== undefined && tree.isDirectory(real);
    const kustomization = isDirectory ? kustomizationIn(real, tree) : undefined;
    if (kustomization !== undefined) {
      bases.push(kustomization);
      return relative(base, dirname(kustomization));
    }
    if (real !== undefined && !isDirectory) files.push(absolute);
    else if (isPath) errors.push(`${tree.name(file)} names ${entry}, which is missing or outside the repository`);

    if (PLUGIN_FIELD.test(field) && !isDirectory) {
      const plugins = tree.documents(real ? tree.text(real) : entry);
      if (/^generators$/iu.test(field) && plugins.some(isExternalGenerator)) {
        omitted.push(plugins);
        return undefined;
      }
      for (const plugin of plugins) mapPaths(plugin, (path) => visit(path, ""));
    }
    return isPath ? relative(base, absolute) : entry;
  };
  // A kustomization that had only charts must not become empty.
  const withoutCharts = helmCharts === undefined ? own : { resources: [], ...own };
  const fields = mapPaths(withoutCharts, visit) as JsonObject;
  return { file, fields, files, bases, omitted, valuesFiles, errors };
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

function hasPlugins({ fields }: KustomizeLayer): boolean {
  return Object.entries(fields).some(([name, value]) => PLUGIN_FIELD.test(name) && [value ?? []].flat().length > 0);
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
export function buildLayers(tree: Tree, layers: readonly KustomizeLayer[]): Promise<ProgramOutcome | undefined> {
  const [error] = layers.flatMap(({ errors }) => errors);
  if (error !== undefined) return Promise.resolve({ error });
  const copy = new Map<string, string | { text: string }>(layers.flatMap(({ files }) => files.map((it) => [it, it])));
  for (const layer of layers) {
    const patches = isPartial(layers) && { patchesStrategicMerge: undefined, patches: patchesOf(tree, layer) };
    copy.set(layer.file, { text: JSON.stringify({ ...layer.fields, ...patches }) });
  }
  // Flux lets a kustomization name a file in another directory, so the load restriction is lifted. It stays if there
  // are plugins, because the paths in their configuration were not rewritten to stay within the copy.
  const flags = layers.some(hasPlugins) ? [] : ["--load-restrictor=LoadRestrictionsNone"];
  const directory = dirname(layers[0]?.file ?? "");
  const env = tree.options.env ?? process.env;
  return withFiles(copy, (root) => buildKustomization(join(root, directory), env, flags));
}

/** Builds an absolute directory. Returns undefined if neither `kustomize` nor `kubectl` is on the PATH of `env`. */
export async function buildKustomization(
  directory: string,
  env: Environment,
  flags: readonly string[] = [],
): Promise<ProgramOutcome | undefined> {
  const result =
    (await run(["kustomize", "build", directory, ...flags], "/", env, OFFLINE)) ??
    (await run(["kubectl", "kustomize", directory, ...flags], "/", env, OFFLINE));
  return result && "error" in result ? { error: `Kustomize failed: ${result.error}` } : result;
}
