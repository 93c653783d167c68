/** Decides which files of a directory tree are manifests, and which directories Kustomize builds. */
import { existsSync } from "node:fs";
import { basename, dirname, resolve } from "node:path";
import { hasManifestExtension } from "@bulrush/datastore/manifests";
import { inputsOf, KUSTOMIZATION_NAMES, readKustomization } from "./kustomize.ts";

/** A manifest file or a kustomization file that nothing else in the tree includes. */
export interface EntryPoint {
  readonly file: string;
  /** That file, and the files that it includes directly or indirectly. */
  readonly inputs: readonly string[];
}

export interface Layout {
  /** The kustomizations, or only the root's if it has one, and then the manifests outside Kustomize directories. */
  readonly entryPoints: readonly EntryPoint[];
  /** The files of each Helm chart, by its directory. */
  readonly charts: ReadonlyMap<string, readonly string[]>;
  /** The files outside the charts. */
  readonly rest: readonly string[];
}

export function isKustomization(file: string): boolean {
  return KUSTOMIZATION_NAMES.includes(basename(file));
}

export function entryPointOf(file: string): EntryPoint {
  const included = isKustomization(file) ? inputsOf(dirname(file), readKustomization(file)).files : [];
  return { file, inputs: [file, ...included] };
}

/** Classifies the files below `root`. All paths are absolute. */
export function layoutOf(root: string, files: readonly string[]): Layout {
  if (basename(root) === "templates" && existsSync(resolve(root, "../Chart.yaml")))
    return { entryPoints: [], charts: new Map([[dirname(root), files]]), rest: [] };
  const chartDirectories = directoriesOf(files.filter((file) => basename(file) === "Chart.yaml"));
  const charts = Map.groupBy(files, (file) => outermost(chartDirectories, file) ?? "");
  const rest = charts.get("") ?? [];
  charts.delete("");

  const kustomizations = rest.filter(isKustomization).map(entryPointOf);
  const directories = directoriesOf(kustomizations.map(({ file }) => file));
  // The members of a cycle are built, so that Kustomize reports the cycle.
  const included = new Set(
    kustomizations.flatMap(({ file, inputs }) => (inputs.includes(file, 1) ? [] : inputs.slice(1))),
  );
  const builds = kustomizations.filter(({ file }) =>
    directories.has(root)
      ? dirname(file) === root
      : !included.has(file) && readKustomization(file)?.["kind"] !== "Component",
  );
  const used = new Set(builds.flatMap(({ inputs }) => inputs));
  const plain = rest.filter((file) => hasManifestExtension(file) && !used.has(file) && !outermost(directories, file));
  return { entryPoints: [...builds, ...plain.map(entryPointOf)], charts, rest };
}

export function directoriesOf(files: readonly string[]): ReadonlySet<string> {
  return new Set(files.map((file) => dirname(file)));
}

/** Returns the outermost of the directories that contain a path. */
export function outermost(directories: ReadonlySet<string>, path: string): string | undefined {
  const parent = dirname(path);
  if (parent === path) return undefined;
  return outermost(directories, parent) ?? (directories.has(parent) ? parent : undefined);
}
