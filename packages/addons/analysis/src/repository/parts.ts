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
import { deployersIn, expand, findRoot, type DeployerPlacement, placementsOf } from "./deployers.ts";
import { CHART_FILE, ENVIRONMENT_FILE, readChart } from "./helm.ts";
import { isKustomization, type KustomizeLayer, layersOf } from "./kustomize.ts";
import {
  possibleValues,
  type RenderedPart,
  renderFile,
  renderHelm,
  renderKustomization,
  renderText,
  TEMPLATE_NAME,
  topLevelKeys,
} from "./render.ts";
import type { PolicyInputs, RepositoryOptions } from "./repository.ts";
import { holdsPolicy, policyDocuments, valuesReadBy } from "./skipped.ts";
import { isInDirectory, nearest, Tree } from "./tree.ts";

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
  readonly placement?: DeployerPlacement;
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
  readonly render: () => Promise<RenderedPart>;
}

/** The parts of one path of the input, in the order in which later definitions win. */
export interface PartListing {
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
): Promise<PartListing> {
  const isFile = path === "-" || !(await isDirectory(path));
  const tree = Tree.of(isFile ? dirname(path) : path, index, options, cache);
  if (!isFile || isKustomization(path)) return listDirectory(tree);
  const entry = join(tree.root, basename(path));
  const parse = { namespace: options.namespace, isDiscovered: false };
  const render = async (): Promise<RenderedPart> => {
    if (path !== "-") return renderFile(tree, entry, parse, true);
    let rendered: RenderedPart | undefined;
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
  const oldFiles = old.files.filter(isListed);
  const files = next.files.filter(isListed);
  if (oldFiles.length !== files.length || old.problems.length + next.problems.length > 0) return false;
  if (oldFiles.some((file, i) => before.digest(file) !== after.digest(files[i] ?? ""))) return false;
  if (mayReachOutside(after, files)) return false;
  const oldInputs = indirectInputsOf(before, oldFiles, old.links);
  const newInputs = indirectInputsOf(after, files, next.links);
  if (!sameValue(oldInputs, newInputs)) return false;
  return files.some((file) => after.text(file).includes("apiVersion"));
}

/** Returns whether deployers or chart templates may refer to files outside a subdirectory of a repository. */
function mayReachOutside(tree: Tree, files: readonly string[]): boolean {
  if (tree.root === tree.top) return false;
  const isInChart = basename(tree.root) === "templates";
  return files.some((file) => isInChart || /GitRepository|repoURL/.test(tree.text(file)));
}

/** Returns a value that changes with the target of a link, or with a file that a kustomization or a chart includes. */
function indirectInputsOf(tree: Tree, files: readonly string[], links: readonly string[]): unknown {
  const linkTargets = links.map((link) => [tree.id(link), readlinkSync(link)]);
  const kustomizeDigests = kustomizeInputsOf(tree, files).map((file) => tree.digest(file));
  const charts = files.filter((file) => basename(file) === "Chart.yaml").map((file) => readChart(tree, dirname(file)));
  const chartContents = charts.map((chart) => ({
    errorCount: chart.errors.length,
    digests: Array.from(chart.files, ([path, file]) => path + tree.digest(file)),
  }));
  return { linkTargets, kustomizeDigests, chartContents };
}

/** Returns every file that the kustomizations among `files` include, directly or indirectly. */
function kustomizeInputsOf(tree: Tree, files: readonly string[]): readonly string[] {
  const layers = files.filter(isKustomization).flatMap((file) => layersOf(tree, file));
  return filesOf(layers);
}

/** Returns the part that stands for the entries that listing a tree left out. */
export function omittedEntries(tree: Tree): Part {
  const rendered = { problems: tree.problems, skipped: [...tree.skipped.values()] };
  return { type: "unused", tree, entry: tree.root, files: [], id: "", render: () => Promise.resolve(rendered) };
}

/** Returns every file that the layers of a kustomization name. */
export function filesOf(layers: readonly KustomizeLayer[]): readonly string[] {
  const distinctLayers = [...new Set(layers)];
  const named = distinctLayers.flatMap(({ file, files, valuesFiles }) => [file, ...files, ...valuesFiles]);
  return [...new Set(named)];
}

/** What is known about a tree before anything is rendered. Paths are absolute. */
interface Scan extends Pick<PolicyInputs, "references"> {
  readonly files: readonly string[];
  /** The distinct placements of each directory that a deployer names. */
  readonly placements: ReadonlyMap<string, ReadonlyMap<string, DeployerPlacement>>;
  /** The text of each file that may define a policy. */
  readonly policies: ReadonlyMap<string, string>;
  /** The directory to which the paths of deployers are relative. */
  readonly root: string;
}

/** Lists a tree and the directories that its deployers name, and searches the manifests without parsing them. */
export function scan(tree: Tree): Scan {
  const files = new Set(tree.list(tree.root));
  const placements = new Map<string, Map<string, DeployerPlacement>>();
  const policies = new Map<string, string>();
  const listed = new Set([tree.root]);
  const searched = new Set<string>();
  let references = "";
  let root: string | undefined;
  let queue: readonly string[] = [...files];
  while (queue.length > 0) {
    const deployers: JsonObject[] = [];
    for (const file of [...queue, ...kustomizeInputsOf(tree, queue)]) {
      if (!hasManifestExtension(file) || searched.has(file)) continue;
      searched.add(file);
      const text = tree.text(file);
      const found = tree.once(tree.digest(file), () => ({
        isPolicy: holdsPolicy(text),
        deployers: deployersIn(tree, text),
        references: referencesIn(text),
      }));
      if (found.isPolicy) policies.set(file, text);
      references += found.references;
      pushAll(deployers, found.deployers);
    }
    root ??= findRoot(tree, deployers);
    const repositoryRoot = root;
    const placedDirectories = deployers.flatMap((deployer) => placementsOf(deployer, repositoryRoot));
    const added: string[] = [];
    for (const { directory, placement } of placedDirectories) {
      getOrInsert(placements, directory, () => new Map()).set(JSON.stringify(placement), placement);
      if (nearest(listed, directory) !== undefined) continue;
      listed.add(directory);
      pushAll(added, tree.list(directory));
    }
    for (const file of added) files.add(file);
    queue = added;
  }
  return { files: [...files], placements, policies, references, root: root ?? tree.root };
}

/** Returns one file's share of `PolicyInputs.references`. The 400 characters after a list's key stand for the list. */
function referencesIn(text: string): string {
  const objectLists = text.match(/\b(?:valuesFrom|substituteFrom)\b[^]{0,400}/g)?.join() ?? "";
  const fileLists = text.match(/\bvalues?Files\b[^]{0,400}/g)?.join() ?? "";
  const fileNames = fileLists.match(/[\w.-]+\.ya?ml/g) ?? [];
  return objectLists + fileNames.map((name) => `/${name},`).join("");
}

/** The state of the search for the parts of one directory. */
interface Discovery extends Scan {
  readonly tree: Tree;
  /** The parts found so far, by ID. */
  readonly parts: Map<string, Part>;
}

function listDirectory(tree: Tree): PartListing {
  const discovery: Discovery = { ...scan(tree), tree, parts: new Map() };
  const kustomizeDirectories = addKustomizations(discovery);
  const chartDirectories = addCharts(discovery);
  addRemainingFiles(discovery, kustomizeDirectories, chartDirectories);
  const parts = [...discovery.parts.values()];
  return { parts: [...parts, omittedEntries(tree)], inputs: policyInputsOf(discovery, parts) };
}

/**
 * Adds one part for each placement that the nearest deployers give to a source.
 *
 * @param layout What the result depends on besides the contents of the source's files.
 */
function addParts(
  { tree, placements, parts }: Discovery,
  source: Pick<Part, "type" | "entry" | "files" | "environment" | "valuesFile">,
  render: (options: DeployerPlacement & { isDiscovered: true }) => Promise<RenderedPart>,
  layout?: unknown,
): void {
  const deployedIn = source.type === "unused" ? undefined : nearest(placements, dirname(source.entry));
  const placed = placements.get(deployedIn ?? "");
  const digest = JSON.stringify([layout, source.files.map((file) => tree.digest(file))]);
  const isNamed = placements.has(dirname(source.entry));
  const hasVariables = (): boolean => source.files.some((file) => tree.text(file).includes("${"));
  for (const placement of placed?.values() ?? [{} as DeployerPlacement]) {
    const { namespace = tree.options.namespace, isForced = false } = placement;
    const offeredVariables = placement.variables ?? {};
    const usesVariables = Object.keys(offeredVariables).length > 0 && hasVariables();
    const variables = usesVariables ? offeredVariables : {};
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
}

/** Adds the kustomizations that are not only bases of others. Returns the directories of all kustomizations. */
function addKustomizations(discovery: Discovery): ReadonlySet<string> {
  const { tree, files, placements } = discovery;
  const kustomizations = files.filter(isKustomization).map((entry) => ({ entry, layers: layersOf(tree, entry) }));
  const directories = new Set(kustomizations.map(({ entry }) => dirname(entry)));
  // The members of a cycle are built, so that Kustomize reports the cycle.
  const included = new Set(
    kustomizations.flatMap(({ entry, layers }) =>
      layers.some((it) => it.bases.includes(entry)) ? [] : layers[0]?.bases,
    ),
  );
  for (const { entry, layers } of kustomizations) {
    const isLeftToRootBuild = directories.has(tree.root) && nearest(placements, entry) === undefined;
    const isBase = isLeftToRootBuild || included.has(entry) || layers[0]?.fields["kind"] === "Component";
    const isNamed = dirname(entry) === tree.root || placements.has(dirname(entry));
    if (isBase && !isNamed) continue;
    const source = { type: "kustomization", entry, files: filesOf(layers) } as const;
    const layout = layers.map(({ errors }) => errors.length);
    addParts(discovery, source, (options) => renderKustomization(tree, entry, layers, source.files, options), layout);
  }
  return directories;
}

/** Adds each installable chart with its defaults and with each environment. Returns the directories of all charts. */
function addCharts(discovery: Discovery): ReadonlySet<string> {
  const { tree, files, placements } = discovery;
  const parent = join(tree.root, "../Chart.yaml");
  const entries = basename(tree.root) === "templates" && existsSync(parent) ? [parent] : files;
  const charts = entries
    .filter((it) => basename(it) === "Chart.yaml")
    .map((entry) => ({ entry, ...readChart(tree, dirname(entry)) }));
  const subcharts = new Set(
    charts.flatMap((chart) => [...chart.files].flatMap(([path, file]) => (path.startsWith("charts/") ? file : []))),
  );
  for (const { entry, ...chart } of charts) {
    const isOnlySubchart = subcharts.has(entry) && !placements.has(dirname(entry));
    if (chart.fields["type"] === "library" || isOnlySubchart) continue;
    const environments = [...chart.files.keys()].filter((path) => ENVIRONMENT_FILE.test(path));
    for (const environment of environments.length > 0 ? ["", ...environments] : [undefined]) {
      const own = new Map([...chart.files].filter(([path]) => path === environment || !environments.includes(path)));
      const valuesFile = own.get(environment ?? "");
      const values = valuesFile === undefined ? [] : [valuesFile];
      const render = ({ namespace }: DeployerPlacement): Promise<RenderedPart> =>
        renderHelm(tree, dirname(entry), { ...chart, files: own }, { namespace, values, environment });
      const source = { entry, files: [...own.values()], environment, valuesFile };
      const layout = [...own.keys(), chart.errors.length];
      addParts(discovery, { ...source, type: "chart" }, render, layout);
    }
  }
  return new Set(charts.map(({ entry }) => dirname(entry)));
}

/** Adds the manifests and templates that the kustomizations and charts in `discovery.parts` do not render. */
function addRemainingFiles(
  discovery: Discovery,
  kustomizeDirectories: ReadonlySet<string>,
  chartDirectories: ReadonlySet<string>,
): void {
  const { tree, files, placements, policies, parts } = discovery;
  const reachedBy = (type: Part["type"]): Set<string> =>
    new Set(parts.values().flatMap((it) => (it.type === type ? it.files : [])));
  const inBuild = reachedBy("kustomization");
  const inChart = reachedBy("chart");
  const owners = new Set([...kustomizeDirectories, ...chartDirectories, ...placements.keys()]);
  for (const entry of files) {
    if (inBuild.has(entry)) continue;
    if (!hasManifestExtension(entry) && !TEMPLATE_NAME.test(tree.id(entry))) continue;
    const owner = nearest(owners, entry) ?? "";
    const chart = nearest(chartDirectories, entry);
    // Helm ignores a manifest next to the templates, but kubectl would apply it.
    const isStray =
      chart !== undefined &&
      policies.has(entry) &&
      !/^(?:templates|charts|crds|ci|tests)\/|values/.test(relative(chart, entry));
    if (inChart.has(entry) && !isStray) {
      const path = relative(chart ?? entry, entry);
      if (CHART_FILE.test(path) || ENVIRONMENT_FILE.test(path)) continue;
      const render = (): Promise<RenderedPart> => Promise.resolve(possibleValues(tree, entry));
      addParts(discovery, { type: "unused", entry, files: [entry] }, render);
      continue;
    }
    const belongsToTool = kustomizeDirectories.has(owner) || (chart !== undefined && !isStray);
    const isDeployed = hasManifestExtension(entry) && !belongsToTool;
    const type = isDeployed ? "file" : "unused";
    addParts(discovery, { type, entry, files: [entry] }, (options) => renderFile(tree, entry, options, isDeployed));
  }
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
    hasPolicies: (path) => expand(root, path).some((it) => withPolicies.some(({ entry }) => isInDirectory(it, entry))),
  };
}
