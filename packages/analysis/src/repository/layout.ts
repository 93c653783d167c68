/** Decides which files of a directory tree are manifests, and which directories Kustomize builds. */
import { existsSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import type { Problem } from "@bulrush/convert";
import { failedManifest, hasManifestExtension, walkDirectory } from "@bulrush/datastore/manifests";
import { type Kustomization, KUSTOMIZATION_NAMES, readKustomization } from "./kustomize.ts";

export interface ManifestFile {
  readonly path: string;
  readonly absolute: string;
}

/** A directory for Kustomize to build. */
export interface Build {
  /** Its kustomization file. */
  readonly file: ManifestFile;
  /** That file, and the files in the tree that it includes directly or indirectly. */
  readonly inputs: readonly ManifestFile[];
}

export interface Layout {
  /** Files to read as they are. */
  readonly plain: readonly ManifestFile[];
  /** The kustomizations that no other includes, or only the root's if it has one. */
  readonly builds: readonly Build[];
  /** The Helm charts, each with its path relative to the root and its files. */
  readonly charts: readonly { readonly path: string; readonly inputs: readonly ManifestFile[] }[];
  /** Files in Kustomize directories that none of `builds` includes. */
  readonly unused: readonly ManifestFile[];
  readonly problems: readonly Problem[];
}

/** Template helpers and packaged subcharts. */
const CHART_PART = /\.(?:tpl|tgz)$/;

/** Throws DATASTORE_NOT_FOUND or DATASTORE_FAILED if the directory cannot be listed. */
export async function readLayout(directory: string, maxFiles: number): Promise<Layout> {
  const root = resolve(directory);
  const { files: all, problems } = await walkDirectory(directory);
  const files = all
    .filter(
      (path) => hasManifestExtension(path) || KUSTOMIZATION_NAMES.includes(basename(path)) || CHART_PART.test(path),
    )
    .map((path) => ({ path, absolute: resolve(path) }));
  if (files.length > maxFiles)
    return {
      plain: [],
      builds: [],
      charts: [],
      unused: [],
      ...failedManifest(directory, `More than ${maxFiles} files`),
    };
  if (basename(root) === "templates" && existsSync(resolve(root, "../Chart.yaml")))
    return { plain: [], builds: [], charts: [{ path: join(directory, ".."), inputs: files }], unused: [], problems };
  const directoriesWith = (names: readonly string[], among: readonly ManifestFile[]): Map<string, ManifestFile> =>
    new Map(among.filter(({ path }) => names.includes(basename(path))).map((file) => [dirname(file.absolute), file]));

  const chartFiles = directoriesWith(["Chart.yaml"], files);
  const byChart = Map.groupBy(files, (file) => enclosing(chartFiles, file.absolute));
  const rest = (byChart.get(undefined) ?? []).filter(({ path }) => !CHART_PART.test(path));
  const charts = [...byChart].flatMap(([file, inputs]) => (file ? { path: dirname(file.path), inputs } : []));

  const kustomizationFiles = directoriesWith(KUSTOMIZATION_NAMES, rest);
  const kustomizations = new Map<string, Kustomization>();
  for (const [path, file] of kustomizationFiles) kustomizations.set(path, await readKustomization(file.absolute));
  const closureOf = (path: string): ReadonlySet<string> => {
    const paths = new Set(kustomizations.get(path)?.includes);
    for (const included of paths) for (const next of kustomizations.get(included)?.includes ?? []) paths.add(next);
    return paths;
  };
  // The members of a cycle are built, so that Kustomize reports the cycle.
  const included = new Set(
    [...kustomizations.keys()]
      .map((path) => [path, closureOf(path)] as const)
      .flatMap(([path, paths]) => (paths.has(path) ? [] : [...paths])),
  );
  const builds = [...kustomizationFiles]
    .filter(([path]) =>
      kustomizations.has(root) ? path === root : !included.has(path) && !kustomizations.get(path)?.isComponent,
    )
    .map(([path, file]) => {
      const paths = closureOf(path);
      const nested = [...paths].flatMap((included) => kustomizationFiles.get(included) ?? []);
      return { file, inputs: [file, ...nested, ...rest.filter(({ absolute }) => paths.has(absolute))] };
    });
  const used = new Set(builds.flatMap(({ inputs }) => inputs));
  const { plain = [], unused = [] } = Object.groupBy(
    rest.filter((file) => !used.has(file)),
    ({ absolute }) => (enclosing(kustomizationFiles, absolute) ? "unused" : "plain"),
  );
  return { plain, builds, charts, unused, problems };
}

/** Returns the entry of the outermost directory that contains a path. */
function enclosing<T>(directories: ReadonlyMap<string, T>, path: string): T | undefined {
  const parent = dirname(path);
  return parent === path ? undefined : (enclosing(directories, parent) ?? directories.get(parent));
}
