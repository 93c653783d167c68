/** Divides an input into the parts that are rendered separately, and finds the files of each without rendering it. */
import { existsSync, readlinkSync } from "node:fs";
import { basename, dirname, join, relative } from "node:path";
import { getOrInsert, pushAll } from "@bulrush/base";
import {
  DEFAULT_MAX_FILE_BYTES,
  EMPTY_MANIFEST,
  hasManifestExtension,
  isDirectory,
  readStream,
} from "@bulrush/datastore/manifests";
import { type JsonObject, sameValue } from "@bulrush/model";
import type { Root } from "./declaration.ts";
import { deployersIn, expand, findRoot, type Placement, placementsOf } from "./deployers.ts";
import { CHART_FILE, ENVIRONMENT_FILE, readChart } from "./helm.ts";
import { isKustomization, type Layer, layersOf } from "./kustomize.ts";
import {
  possibleValues,
  type Rendered,
  renderFile,
  renderHelm,
  renderKustomization,
  renderText,
  TEMPLATE_NAME,
  topLevelKeys,
} from "./render.ts";
import type { PolicyInputs, RepositoryOptions } from "./repository.ts";
import { holdsPolicy, policyDocuments, valuesReadBy } from "./skipped.ts";
import { isWithin, nearest, Tree } from "./tree.ts";

/** A plain file, a kustomization, a chart with the values of one environment, or one run of a render command. */
export interface Part {
  /** An "unused" part is a file that is not deployed as it is. */
  readonly type: "file" | "unused" | "kustomization" | "chart" | "command";
  readonly tree: Tree;
  /** The absolute path of the file that makes it a part, and of every file that it can reach. */
  readonly entry: string;
  readonly files: readonly string[];
  /** Identifies it in another copy of the repository. */
  readonly id: string;
  /** Covers everything that the result depends on. Absent if that is unknown. */
  readonly digest?: string;
  /** Set if it was declared. */
  readonly root?: Root;
  /** Set if it was discovered in a directory. */
  readonly placement?: Placement;
  /** Identifies its namespace and variables. */
  readonly target?: string;
  /** Whether a deployer or a declaration names its directory. */
  readonly isNamed?: boolean;
  /** The nearest directory, in or above its own, that a deployer names. */
  readonly deployedIn?: string | undefined;
  /** The values file of a chart's environment, or "" for the defaults of a chart that has environments. */
  readonly environment?: string | undefined;
  /** The absolute path of that values file. */
  readonly valuesFile?: string | undefined;
  readonly render: () => Promise<Rendered>;
}

/** The parts of one path of the input, in the order in which later definitions win. */
export interface Listing {
  readonly parts: readonly Part[];
  readonly inputs: PolicyInputs;
  /** For a render command, which may not read them: the files whose policies differ in the other copy. */
  readonly editedPolicies?: readonly string[];
  /** The declared roots and values files that this copy does not have. */
  readonly missing?: readonly string[];
}

export const NO_INPUTS: PolicyInputs = { values: [], variables: new Set(), references: "", hasPolicies: () => false };

/** Lists the parts of a file, a directory or standard input ("-"). See {@link Tree} for the other parameters. */
export async function listParts(
  path: string,
  index: number,
  options: RepositoryOptions,
  cache: Map<string, unknown>,
): Promise<Listing> {
  const isFile = path === "-" || !(await isDirectory(path));
  const tree = Tree.of(isFile ? dirname(path) : path, index, options, cache);
  if (!isFile || isKustomization(path)) return listDirectory(tree);
  const entry = join(tree.root, basename(path));
  const parse = { namespace: options.namespace, isDiscovered: false };
  const render = async (): Promise<Rendered> => {
    if (path !== "-") return renderFile(tree, entry, parse, true);
    let rendered: Rendered | undefined;
    const { problems } = await readStream(options.stdin ?? process.stdin, DEFAULT_MAX_FILE_BYTES, (text) => {
      rendered = renderText(text, path, path, parse);
      return EMPTY_MANIFEST;
    });
    return rendered ?? { problems, skipped: [{ id: path, path, reason: "unreadable" }] };
  };
  return { parts: [{ type: "file", tree, entry, files: [], id: "-", render }], inputs: NO_INPUTS };
}

/**
 * Returns true if two directories have the same manifests, and no renderer can read a file in which they differ. This
 * is much cheaper than listing their parts, and most changes to a large repository are of this kind.
 */
export function haveSameInputs(before: Tree, after: Tree): boolean {
  const old = before.walk(before.root);
  const next = after.walk(after.root);
  const isListed = (file: string): boolean =>
    hasManifestExtension(file) || isKustomization(file) || TEMPLATE_NAME.test(basename(file));
  const [oldFiles = [], files = []] = [old, next].map((walk) => walk.files.filter(isListed));
  if (oldFiles.length !== files.length || old.problems.length + next.problems.length > 0) return false;
  if (oldFiles.some((file, i) => before.digest(file) !== after.digest(files[i] ?? ""))) return false;
  // Deployers and charts can reach outside a directory that is not the root of its repository.
  if (
    after.root !== after.top &&
    files.some((it) => basename(after.root) === "templates" || /GitRepository|repoURL/.test(after.text(it)))
  )
    return false;
  const reach = (tree: Tree, entries: readonly string[], links: readonly string[]): unknown[] => [
    links.map((link) => [tree.id(link), readlinkSync(link)]),
    filesOf(entries.filter(isKustomization).flatMap((it) => layersOf(tree, it))).map((it) => tree.digest(it)),
    entries
      .filter((it) => basename(it) === "Chart.yaml")
      .map((it) => readChart(tree, dirname(it)))
      .map((chart) => [chart.errors.length, Array.from(chart.files, ([path, file]) => path + tree.digest(file))]),
  ];
  return (
    sameValue(reach(before, oldFiles, old.links), reach(after, files, next.links)) &&
    files.some((it) => after.text(it).includes("apiVersion"))
  );
}

/** Returns the part that stands for the entries that listing a tree left out. */
export function omittedEntries(tree: Tree): Part {
  const rendered = { problems: tree.problems, skipped: [...tree.skipped.values()] };
  return { type: "unused", tree, entry: tree.root, files: [], id: "", render: () => Promise.resolve(rendered) };
}

/** Returns every file that the layers of a kustomization name. */
export function filesOf(layers: readonly Layer[]): readonly string[] {
  return [...new Set([...new Set(layers)].flatMap(({ file, files, valuesFiles }) => [file, ...files, ...valuesFiles]))];
}

/** What is known about a tree before anything is rendered. Paths are absolute. */
interface Scan extends Pick<PolicyInputs, "references"> {
  readonly files: readonly string[];
  /** The distinct placements of each directory that a deployer names. */
  readonly placements: ReadonlyMap<string, ReadonlyMap<string, Placement>>;
  /** The text of each file that may define a policy. */
  readonly policies: ReadonlyMap<string, string>;
  /** The directory to which the paths of deployers are relative. */
  readonly root: string;
}

/** Lists a tree and the directories that its deployers name, and searches the manifests without parsing them. */
export function scan(tree: Tree): Scan {
  const files = new Set(tree.list(tree.root));
  const placements = new Map<string, Map<string, Placement>>();
  const policies = new Map<string, string>();
  const listed = new Set([tree.root]);
  const searched = new Set<string>();
  let references = "";
  let root: string | undefined;
  for (let queue: readonly string[] = [...files]; queue.length > 0; ) {
    const deployers: JsonObject[] = [];
    for (const file of [...queue, ...filesOf(queue.filter(isKustomization).flatMap((it) => layersOf(tree, it)))]) {
      if (!hasManifestExtension(file) || searched.has(file)) continue;
      searched.add(file);
      const text = tree.text(file);
      const found = tree.once(tree.digest(file), () => ({
        isPolicy: holdsPolicy(text),
        deployers: deployersIn(tree, text),
        references: text.match(/\b(?:valuesFrom|substituteFrom)\b[^]{0,400}/g)?.join() ?? "",
        valuesFiles:
          text
            .match(/\bvalues?Files\b[^]{0,400}/g)
            ?.join()
            .match(/[\w-]+\.ya?ml/g)
            ?.map((it) => `/${it},`)
            .join("") ?? "",
      }));
      if (found.isPolicy) policies.set(file, text);
      references += found.references + found.valuesFiles;
      pushAll(deployers, found.deployers);
    }
    const top = (root ??= findRoot(tree, deployers));
    const added: string[] = [];
    for (const [directory, placement] of deployers.flatMap((it) => placementsOf(it, top))) {
      getOrInsert(placements, directory, () => new Map()).set(JSON.stringify(placement), placement);
      if (nearest(listed, directory) === undefined && listed.add(directory)) pushAll(added, tree.list(directory));
    }
    for (const file of (queue = added)) files.add(file);
  }
  return { files: [...files], placements, policies, references, root: root ?? tree.root };
}

function listDirectory(tree: Tree): Listing {
  const scanned = scan(tree);
  const { files, placements, policies } = scanned;
  const parts = new Map<string, Part>();
  type Source = Pick<Part, "type" | "entry" | "files" | "environment" | "valuesFile">;
  /** Adds a part for each namespace to which the nearest deployers put a source. */
  const add = (
    source: Source,
    render: (options: Placement & { isDiscovered: true }) => Promise<Rendered>,
    extra?: unknown,
  ): void => {
    const deployedIn = source.type === "unused" ? undefined : nearest(placements, dirname(source.entry));
    const placed = placements.get(deployedIn ?? "");
    const digest = JSON.stringify([extra, source.files.map((file) => tree.digest(file))]);
    const isNamed = placements.has(dirname(source.entry));
    const hasVariables = (): boolean => source.files.some((file) => tree.text(file).includes("${"));
    for (const placement of placed?.values() ?? [{} as Placement]) {
      const { namespace = tree.options.namespace, isForced = false } = placement;
      const variables =
        Object.keys(placement.variables ?? {}).length > 0 && hasVariables() ? (placement.variables ?? {}) : {};
      const target = JSON.stringify([namespace, variables]);
      const id = `${source.type} ${tree.id(source.entry)} ${source.environment ?? ""} ${target}`;
      const options = { namespace, isForced, variables, isDiscovered: true } as const;
      parts.set(id, {
        ...source,
        tree,
        id,
        digest: digest + isForced,
        placement: options,
        target,
        isNamed,
        deployedIn,
        render: () => render(options),
      });
    }
  };

  const kustomizations = files.filter(isKustomization).map((entry) => ({ entry, layers: layersOf(tree, entry) }));
  const directories = new Set(kustomizations.map(({ entry }) => dirname(entry)));
  // The members of a cycle are built, so that Kustomize reports the cycle.
  const included = new Set(
    kustomizations.flatMap(({ entry, layers }) =>
      layers.some((it) => it.bases.includes(entry)) ? [] : layers[0]?.bases,
    ),
  );
  for (const { entry, layers } of kustomizations) {
    const isOutside = directories.has(tree.root) && nearest(placements, entry) === undefined;
    const isBase = isOutside || included.has(entry) || layers[0]?.fields["kind"] === "Component";
    if (isBase && dirname(entry) !== tree.root && !placements.has(dirname(entry))) continue;
    const source = { type: "kustomization", entry, files: filesOf(layers) } as const;
    add(
      source,
      (options) => renderKustomization(tree, entry, layers, source.files, options),
      layers.map((it) => it.errors.length),
    );
  }

  const parent = join(tree.root, "../Chart.yaml");
  const entries = basename(tree.root) === "templates" && existsSync(parent) ? [parent] : files;
  const charts = entries
    .filter((it) => basename(it) === "Chart.yaml")
    .map((entry) => ({ entry, ...readChart(tree, dirname(entry)) }));
  const subcharts = new Set(
    charts.flatMap((chart) => [...chart.files].flatMap(([path, file]) => (path.startsWith("charts/") ? file : []))),
  );
  for (const { entry, ...chart } of charts) {
    if (chart.fields["type"] === "library" || (subcharts.has(entry) && !placements.has(dirname(entry)))) continue;
    const environments = [...chart.files.keys()].filter((path) => ENVIRONMENT_FILE.test(path));
    for (const environment of environments.length > 0 ? ["", ...environments] : [undefined]) {
      const own = new Map([...chart.files].filter(([path]) => path === environment || !environments.includes(path)));
      const valuesFile = own.get(environment ?? "");
      const values = valuesFile === undefined ? [] : [valuesFile];
      const render = ({ namespace }: Placement): Promise<Rendered> =>
        renderHelm(tree, dirname(entry), { ...chart, files: own }, { namespace, values, environment });
      const source = { entry, files: [...own.values()], environment, valuesFile };
      add({ ...source, type: "chart" }, render, [...own.keys(), chart.errors.length]);
    }
  }

  const reachedBy = (type: Part["type"]): Set<string> =>
    new Set(parts.values().flatMap((it) => (it.type === type ? it.files : [])));
  const inBuild = reachedBy("kustomization");
  const inChart = reachedBy("chart");
  const chartDirectories = new Set(charts.map(({ entry }) => dirname(entry)));
  const owners = new Set([...directories, ...chartDirectories, ...placements.keys()]);
  for (const entry of files) {
    if (inBuild.has(entry) || !(hasManifestExtension(entry) || TEMPLATE_NAME.test(tree.id(entry)))) continue;
    const [owner = "", chart] = [nearest(owners, entry), nearest(chartDirectories, entry)];
    // Helm ignores a manifest next to the templates, but kubectl would apply it.
    const isStray =
      chart !== undefined &&
      policies.has(entry) &&
      !/^(?:templates|charts|crds|ci|tests)\/|values/.test(relative(chart, entry));
    if (inChart.has(entry) && !isStray) {
      const path = relative(chart ?? entry, entry);
      if (!CHART_FILE.test(path) && !ENVIRONMENT_FILE.test(path))
        add({ type: "unused", entry, files: [entry] }, () => Promise.resolve(possibleValues(tree, entry)));
      continue;
    }
    const isDeployed = hasManifestExtension(entry) && !directories.has(owner) && (chart === undefined || isStray);
    add({ type: isDeployed ? "file" : "unused", entry, files: [entry] }, (options) =>
      renderFile(tree, entry, options, isDeployed),
    );
  }

  const found = [...parts.values()];
  return { parts: [...found, omittedEntries(tree)], inputs: policyInputsOf(scanned, found) };
}

/** Returns what the policies of a tree read from other files. */
export function policyInputsOf({ policies, references, root }: Scan, parts: readonly Part[]): PolicyInputs {
  const documents = [...policies.values()].flatMap(policyDocuments);
  const withPolicies = parts.filter((part) => part.type !== "unused" && part.files.some((file) => policies.has(file)));
  const charts = new Map(parts.filter(({ type }) => type === "chart").map((part) => [part.entry, part]));
  return {
    chartKeys: Array.from(charts.values(), ({ tree, entry, files }) => {
      const defaults = join(dirname(entry), "values.yaml");
      return files.includes(defaults) ? topLevelKeys(tree, defaults) : new Set();
    }),
    values: valuesReadBy(documents),
    variables: new Set(documents.join().match(/(?<=\$\{)\w+/g)),
    references,
    hasPolicies: (path) => expand(root, path).some((it) => withPolicies.some(({ entry }) => isWithin(it, entry))),
  };
}
