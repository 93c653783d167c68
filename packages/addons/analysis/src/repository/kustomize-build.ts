/** Builds a kustomization with the installed tool. */
import { dirname, join } from "node:path";
import { PLUGIN_FIELD } from "./kustomize-paths.ts";
import { isPartial, type KustomizeLayer, patchesOf } from "./kustomize.ts";
import { type Environment, OFFLINE, type ProgramOutcome, run, withFiles } from "./run.ts";
import type { Tree } from "./tree.ts";

/**
 * Builds the first layer without what is omitted. Kustomize gets a copy of the files that the layers name, so it reads
 * nothing else, and no other file can change the result. Returns undefined if it is not installed.
 */
export function buildLayers(tree: Tree, layers: readonly KustomizeLayer[]): Promise<ProgramOutcome | undefined> {
  const [error] = layers.flatMap(({ errors }) => errors);
  if (error !== undefined) return Promise.resolve({ error });
  // Flux lets a kustomization name a file in another directory, so the load restriction is lifted. It stays if there
  // are plugins, because the paths in their configuration were not rewritten to stay within the copy.
  const flags = layers.some(hasPlugins) ? [] : ["--load-restrictor=LoadRestrictionsNone"];
  const directory = dirname(layers[0]?.file ?? "");
  const env = tree.options.env ?? process.env;
  return withFiles(filesToCopy(tree, layers), (root) => buildKustomization(join(root, directory), env, flags));
}

/** Maps each path of the copy to the file that it copies, or to its rewritten text. */
function filesToCopy(tree: Tree, layers: readonly KustomizeLayer[]): Map<string, string | { text: string }> {
  const copy = new Map<string, string | { text: string }>();
  for (const file of layers.flatMap(({ files }) => files)) copy.set(file, file);
  const lacksObjects = isPartial(layers);
  for (const layer of layers) {
    const patches = lacksObjects && { patchesStrategicMerge: undefined, patches: patchesOf(tree, layer) };
    copy.set(layer.file, { text: JSON.stringify({ ...layer.fields, ...patches }) });
  }
  return copy;
}

function hasPlugins({ fields }: KustomizeLayer): boolean {
  const pluginFields = Object.entries(fields).filter(([name]) => PLUGIN_FIELD.test(name));
  return pluginFields.some(([, value]) => [value ?? []].flat().length > 0);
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
