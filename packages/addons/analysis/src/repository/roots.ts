/**
 * Discovery cannot know which directories a pipeline deploys, with which tool, or with which Helm values. A declaration
 * states that. It also fixes the tool of each root, so that a change cannot hide a manifest by adding a kustomization.
 */
import { globSync } from "node:fs";
import { basename, dirname, join, normalize } from "node:path";
import { hasManifestExtension } from "@bulrush/datastore/manifests";
import { DECLARATION_FILE, type Declaration, type Root } from "./declaration.ts";
import type { DeployerPlacement } from "./deployers.ts";
import { CHART_FILE, readChart } from "./helm.ts";
import { type IgnoreTest, ignoreTest } from "./ignore.ts";
import { isKustomization, kustomizationIn, layersOf } from "./kustomize.ts";
import { filesOf, type PartListing, omittedEntries, type Part, policyInputsOf, scan } from "./parts.ts";
import { type RenderedPart, renderFile, renderHelm, renderKustomization, TEMPLATE_NAME } from "./render.ts";
import { holdsPolicy } from "./skipped.ts";
import { digestOf, type Tree } from "./tree.ts";

/** The fields of a part that depend on its tool. */
interface Source extends Pick<Part, "type" | "entry" | "files" | "render"> {
  /** The files that the tool is known to read. A chart's directory can have others. */
  readonly used: readonly string[];
  /** What the result depends on besides the contents of `files`. */
  readonly layout?: unknown;
}

const NAME = "{name}";

/** Lists the parts of the declared roots, and an unused part for each other file that may be deployed. */
export function listRoots(tree: Tree, declaration: Declaration): PartListing {
  const scanned = scan(tree);
  const isUndeployed = ignoreTest(declaration.undeployed.join("\n"));
  const parts: Part[] = [];
  const usedFiles = new Set([join(tree.root, DECLARATION_FILE)]);
  const missing: string[] = [];
  for (const pattern of declaration.roots) {
    const count = parts.length;
    const roots = expandRoot(tree, pattern);
    for (const root of roots) {
      for (const { used, layout, ...source } of sourcesOf(tree, root, isUndeployed)) {
        const target = JSON.stringify(root);
        const id = `${source.type} ${tree.id(source.entry)} ${target}`;
        const digests = source.files.map((file) => tree.digest(file));
        parts.push({ ...source, tree, root, id, target, digest: digestOf(layout, digests), isNamed: true });
        for (const file of used) usedFiles.add(file);
      }
    }
    if (parts.length === count) missing.push(`${pattern.type} ${pattern.path}`);
    for (const path of missingValuesFiles(tree, pattern, roots)) missing.push(`values ${path}`);
  }
  const chartDirectories = new Set(parts.filter(({ type }) => type === "chart").map(({ entry }) => dirname(entry)));
  for (const entry of scanned.files) {
    const path = tree.id(entry);
    const replacesChart = isKustomization(entry) && chartDirectories.has(dirname(entry));
    const isCandidate =
      replacesChart || hasManifestExtension(path) || TEMPLATE_NAME.test(path) || path.endsWith(".tpl");
    if (!isCandidate || usedFiles.has(entry) || isUndeployed(path)) continue;
    const render = async (): Promise<RenderedPart> =>
      replacesChart ? describeOtherTool(tree, entry) : describeUndeclared(tree, entry);
    parts.push({
      type: "unused",
      tree,
      entry,
      files: [entry],
      id: `unused ${path}`,
      digest: tree.digest(entry),
      render,
    });
  }
  const inputs = { ...policyInputsOf(scanned, parts), isDeclared: true };
  return { parts: [...parts, omittedEntries(tree)], inputs, missing };
}

/** Returns the values files of a declared pattern that exist for none of the roots that it matches. */
function missingValuesFiles(tree: Tree, pattern: Root, roots: readonly Root[]): readonly string[] {
  if (roots.length === 0) return [];
  const missing: string[] = [];
  for (const [index, path] of (pattern.values ?? []).entries()) {
    if (typeof path !== "string") continue;
    const files = roots.map(({ values }) => values?.[index]);
    const isFound = files.some((file) => typeof file === "string" && locate(tree, file) !== undefined);
    if (!isFound) missing.push(path);
  }
  return missing;
}

/** Returns one root for each path that matches. In its fields, "{name}" becomes the first segment that "*" matched. */
function expandRoot(tree: Tree, root: Root): readonly Root[] {
  const pattern = normalize(root.path);
  const position = pattern.split("/").findIndex((segment) => segment.includes("*"));
  if (position < 0) return [root];
  const paths = globSync(pattern, { cwd: tree.root }).sort();
  return paths.map((path) => {
    const name = path.split("/")[position] ?? "";
    const fill = (_: string, value: unknown): unknown =>
      typeof value === "string" ? value.split(NAME).join(name) : value;
    const filled = JSON.parse(JSON.stringify(root), fill) as Root;
    return { ...filled, path };
  });
}

/** Resolves a declared path. Returns undefined if it does not exist or leaves the repository. */
function locate(tree: Tree, path: string): string | undefined {
  return tree.resolve(join(tree.root, path), tree.root);
}

/** Returns nothing if this copy of the repository does not have the root. */
function sourcesOf(tree: Tree, root: Root, isUndeployed: IgnoreTest): readonly Source[] {
  const path = locate(tree, root.path);
  if (path === undefined) return [];
  const placement: DeployerPlacement = {
    namespace: root.targetNamespace ?? root.namespace ?? tree.options.namespace,
    isForced: root.targetNamespace !== undefined,
    variables: root.variables ?? {},
  };
  if (root.type === "manifests") return manifestSources(tree, path, placement);
  if (root.type === "kustomization") return kustomizationSources(tree, path, placement);
  return chartSources(tree, path, { ...root, namespace: placement.namespace }, isUndeployed);
}

function manifestSources(tree: Tree, path: string, placement: DeployerPlacement): readonly Source[] {
  const files = tree.isDirectory(path) ? tree.list(path) : [path];
  const manifests = files.filter((file) => hasManifestExtension(file) || isKustomization(file));
  return manifests.map((entry) => {
    const render = async (): Promise<RenderedPart> => {
      const rendered = await renderFile(tree, entry, { ...placement, isDiscovered: true }, true);
      if (!isKustomization(entry) && basename(entry) !== "Chart.yaml") return rendered;
      return { ...rendered, ...describeOtherTool(tree, entry) };
    };
    return { type: "file", entry, files: [entry], used: [entry], render };
  });
}

function kustomizationSources(tree: Tree, directory: string, placement: DeployerPlacement): readonly Source[] {
  const entry = kustomizationIn(directory, tree);
  if (entry === undefined) return [];
  const layers = layersOf(tree, entry);
  const files = filesOf(layers);
  const layout = layers.map(({ errors }) => errors.length);
  const render = (): Promise<RenderedPart> =>
    renderKustomization(tree, entry, layers, files, { ...placement, isDiscovered: true });
  return [{ type: "kustomization", entry, files, used: files, layout, render }];
}

function chartSources(tree: Tree, directory: string, root: Root, isUndeployed: IgnoreTest): readonly Source[] {
  const entry = join(directory, "Chart.yaml");
  if (tree.realPath(entry) === undefined) return [];
  const chart = readChart(tree, directory);
  const valuesFiles: string[] = [];
  const values = (root.values ?? []).flatMap((item) => {
    if (typeof item !== "string") return { text: JSON.stringify(item) };
    const file = locate(tree, item);
    if (file === undefined || tree.isDirectory(file)) return [];
    valuesFiles.push(file);
    return file;
  });
  const render = async (): Promise<RenderedPart> => {
    const rendered = await renderHelm(tree, directory, chart, {
      name: root.release,
      namespace: root.namespace,
      values,
    });
    const skipped = rendered.skipped?.filter(({ reason, id }) => reason !== "disabled" || !isUndeployed(id));
    return { ...rendered, skipped: skipped ?? [] };
  };
  const ownFiles = [...chart.files].flatMap(([path, file]) => (CHART_FILE.test(path) ? file : []));
  const files = [...chart.files.values(), ...valuesFiles];
  const layout = [...chart.files.keys(), chart.errors.length];
  return [{ type: "chart", entry, files, used: [...ownFiles, ...valuesFiles], layout, render }];
}

/** Describes a file that makes Flux or Argo CD choose another tool than the declared one, and so deploy something else. */
function describeOtherTool(tree: Tree, file: string): RenderedPart {
  return { skipped: [{ ...tree.skip(file, "tool"), policy: () => [tree.digest(file)] }] };
}

/** Describes a file that no root uses. Its resources never take part in a comparison. */
async function describeUndeclared(tree: Tree, file: string): Promise<RenderedPart> {
  const options = { namespace: tree.options.namespace, isDiscovered: true };
  const { resources = [], problems: _, ...rest } = await renderFile(tree, file, options, true);
  const skip = tree.skip(file, "undeclared");
  // Workloads, Services and Namespaces are in the core API group. Tiers and network sets count as policies.
  const hasPolicy = holdsPolicy(tree.text(file)) || resources.some(({ resource }) => resource.apiVersion !== "v1");
  if (hasPolicy) return { skipped: [{ ...skip, policy: () => [tree.digest(file)] }] };
  return resources.length > 0 ? { ...rest, skipped: [...(rest.skipped ?? []), skip] } : rest;
}

/**
 * Returns the roots that declare what discovery found.
 *
 * @param parts All discovered parts of one directory.
 * @param hasObjects Rules out most YAML and JSON files of other tools without parsing them.
 */
export function inferRoots(parts: readonly Part[], hasObjects: (part: Part) => boolean): readonly Root[] {
  const roots = new Map<string, Root>();
  const parents = parentsOfOtherParts(parts);
  for (const part of parts) {
    const { type, tree, entry, valuesFile, placement } = part;
    if (type === "unused" || type === "command" || placement === undefined) continue;
    if (part.environment === "" || !hasObjects(part)) continue;
    const { namespace, isForced, variables = {} } = placement;
    const isSingleFile = type === "file" && parents.has(dirname(entry));
    const root: Root = {
      type: type === "file" ? "manifests" : type,
      path: tree.id(isSingleFile ? entry : dirname(entry)) || ".",
      ...(isForced && type !== "chart" ? { targetNamespace: namespace } : { namespace }),
      ...(type !== "chart" && Object.keys(variables).length > 0 && { variables }),
      ...(valuesFile && { values: [tree.id(valuesFile)], environment: part.environment }),
    };
    const key = JSON.stringify(root);
    if (!roots.has(key) && (type !== "file" || isManifest(part))) roots.set(key, root);
  }
  return [...roots.values()];
}

/** Tells a manifest from Helm values and dashboards, which can have an `apiVersion` in a nested field. */
function isManifest({ tree, entry }: Part): boolean {
  return tree.documents(tree.text(entry)).some((it) => "apiVersion" in it && "kind" in it);
}

/** Returns the directories that have more than their own plain files. A root of manifests would include the rest. */
function parentsOfOtherParts(parts: readonly Part[]): ReadonlySet<string> {
  const parents = new Set<string>();
  for (const { type, entry, files } of parts) {
    const paths = type === "file" ? [dirname(entry)] : files;
    for (const path of paths) {
      // The root of the file system is its own parent, so the loop ends there at the latest.
      for (let parent = dirname(path); !parents.has(parent); parent = dirname(parent)) parents.add(parent);
    }
  }
  return parents;
}
