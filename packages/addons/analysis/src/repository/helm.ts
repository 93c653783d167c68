/** Finds the files of a Helm chart, and renders it with the installed tool. Nothing is downloaded. */
import { readdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { isObject, type JsonObject, KINDS } from "@bulrush/model";
import { stringAt } from "./object-at.ts";
import { type Files, OFFLINE, type ProgramOutcome, run, withFiles } from "./run.ts";
import { holdsPolicy } from "./skipped.ts";
import type { Tree } from "./tree.ts";
import { UNSET } from "./variables.ts";

/** These limits end the listing of a chart whose links or dependencies form a cycle or multiply its files. */
const MAX_ENTRIES = 10_000;
/** Characters in a path within a chart. A longer path is reported as a chart with too many files. */
const MAX_PATH_LENGTH = 500;
/** Matches the values files of a chart's environments, such as `values-prod.yaml`. */
export const ENVIRONMENT_FILE: RegExp = /^(?:values[-_./][^/]+|[^/]+[-_.]values)\.ya?ml$/;
/** Matches the paths in a chart that belong to Helm and its test tools. */
export const CHART_FILE: RegExp = /^(?:templates|charts|crds|ci|tests)\/|^(?:Chart\.|values\.(?:yaml|schema\.json)$)/;
/** The cluster capabilities reported to a chart. Charts leave a policy out if its API is missing. */
const CAPABILITIES = [
  "--kube-version=1.36.0",
  ...new Set(KINDS.flatMap(({ apiVersion, kind }) => [apiVersion, `${apiVersion}/${kind}`].map((it) => `-a=${it}`))),
];

export interface Chart {
  /** The fields of `Chart.yaml`. */
  readonly fields: JsonObject;
  /** The absolute path of each file by its path in the chart. `file://` dependencies are in `charts`. */
  readonly files: ReadonlyMap<string, string>;
  /** The dependencies that are not in the repository, and the files that list dependencies, rewritten without them. */
  readonly omitted: readonly JsonObject[];
  readonly edits: Files;
  /** Why it must not be rendered. */
  readonly errors: readonly string[];
}

/** How a chart is installed. */
export interface Release {
  /** Defaults to the chart's name. */
  readonly name?: string | undefined;
  readonly namespace: string | undefined;
  /** The values to add to the chart's own, as absolute paths or texts. Later ones win. */
  readonly values: readonly (string | { readonly text: string })[];
  /** The `environment` of a discovered part. */
  readonly environment?: string | undefined;
}

/** Lists the files of the chart in `directory`, including those of its `file://` dependencies. */
export function readChart(tree: Tree, directory: string): Chart {
  const files = new Map<string, string>();
  const edits = new Map<string, { text: string }>();
  const omitted: JsonObject[] = [];
  const errors: string[] = [];
  let visited = 0;

  function fieldsOf(chartPath: string): JsonObject {
    const text = tree.text(files.get(chartPath) ?? "");
    return tree.documents(text)[0] ?? {};
  }

  /** Adds the file or directory `source`, to which the directory `base` refers, at `chartPath` in the chart. */
  function add(source: string, chartPath: string, base: string): void {
    const real = tree.resolve(source, base);
    if (real === undefined) {
      errors.push(`${tree.name(source)} is missing or outside the repository`);
      return;
    }
    visited++;
    const isTooLarge = visited + files.size > MAX_ENTRIES || chartPath.length > MAX_PATH_LENGTH;
    if (isTooLarge) errors.push("the chart has too many files");
    else if (tree.isDirectory(real)) addDirectory(real, chartPath);
    else files.set(chartPath, real);
  }

  function addDirectory(source: string, chartPath: string): void {
    for (const entry of readdirSync(source, { withFileTypes: true })) {
      const { name } = entry;
      if (entry.isFile()) files.set(chartPath ? `${chartPath}/${name}` : name, `${source}/${name}`);
      else if (name !== ".git") add(join(source, name), join(chartPath, name), source);
    }
    const dependencyLists = [join(chartPath, "Chart.yaml"), join(chartPath, "requirements.yaml")];
    for (const list of dependencyLists.filter((path) => files.has(path))) {
      const fields = fieldsOf(list);
      const declared = [fields["dependencies"]].flat().filter(isObject);
      const dependencies: JsonObject[] = [];
      for (const dependency of declared) {
        const isPresent = addDependency(dependency, source, chartPath);
        if (isPresent) dependencies.push(dependency);
        else omitted.push(dependency);
      }
      if (dependencies.length < declared.length) edits.set(list, { text: JSON.stringify({ ...fields, dependencies }) });
    }
  }

  /** Adds the files of a `file://` dependency. Returns false for a dependency that would have to be downloaded. */
  function addDependency(dependency: JsonObject, source: string, chartPath: string): boolean {
    const safeName = stringAt(dependency, "name")?.replace(/^\.|\//g, "_") ?? "_";
    const target = join(chartPath, "charts", safeName);
    const localPath = stringAt(dependency, "repository")?.match(/^file:\/\/(.*)/)?.[1];
    const archives = [...files.keys()].filter((path) => isArchiveOf(target, path));
    if (localPath === undefined) return archives.length > 0 || files.has(join(target, "Chart.yaml"));
    // `helm dependency build` replaces the archive with the directory's current files.
    for (const archive of archives) files.delete(archive);
    add(resolve(source, localPath), target, source);
    return true;
  }

  add(directory, "", directory);
  return { fields: fieldsOf("Chart.yaml"), files, omitted, edits, errors };
}

/** Returns whether a path is a packaged version of a subchart, as `charts/db-1.2.0.tgz` is of `charts/db`. */
function isArchiveOf(subchart: string, path: string): boolean {
  return path.startsWith(subchart) && /^-v?\d.*\.tgz$/.test(path.slice(subchart.length));
}

/**
 * Renders a copy of a chart. Returns undefined if Helm is not installed.
 * If a required value is missing, it gets a placeholder, and `missing` is Helm's error.
 */
export async function renderChart(
  tree: Tree,
  { fields, files, edits, errors: [error] }: Chart,
  { name, namespace = "default", values, environment }: Release,
): Promise<(ProgramOutcome & { readonly missing?: string }) | undefined> {
  if (error !== undefined) return { error };
  const release = name ?? stringAt(fields, "name")?.match(/^[a-z0-9][a-z0-9-]{0,52}$/)?.[0] ?? "release";
  // A schema can refer to any file or URL.
  const flags = ["--include-crds", "--skip-schema-validation", ...CAPABILITIES];
  const valuesFiles = new Map(values.map((source, i) => [`values-${i}.yaml`, source]));
  for (const path of valuesFiles.keys()) flags.push(`--values=${path}`);
  // The release can be named after a directory, whose name can look like a flag.
  const argv = ["helm", "template", `--namespace=${namespace}`, ...flags, "--", release, "./chart"];
  const render = (edit: (template: string) => string): Promise<ProgramOutcome | undefined> => {
    const copy = new Map(valuesFiles);
    for (const [path, file] of files) {
      const isTemplate = /(?:^|\/)templates\//.test(path);
      const edited = isTemplate ? { text: edit(withoutRandomness(tree.text(file))) } : edits.get(path);
      copy.set(`chart/${path}`, edited ?? file);
    }
    return withFiles(copy, (directory) => run(argv, directory, tree.options.env ?? process.env, OFFLINE));
  };
  // A chart can have dozens of environments that all lack a value, so an environment gets placeholders in the first
  // attempt. Its policy templates keep `required` in that attempt, because `default` also replaces the value false.
  const result = await render((template) =>
    environment === undefined || holdsPolicy(template) ? template : withoutRequired(template),
  );
  if (result === undefined) return result;
  if ("output" in result) {
    const hasPlaceholder = result.output.includes(UNSET);
    return hasPlaceholder ? { ...result, missing: "a required value is not set" } : result;
  }
  if (result.error.includes("execution error")) {
    const retried = await render(withoutRequired);
    if (retried && "output" in retried) return { ...retried, missing: result.error };
  }
  return { error: `Helm failed: ${result.error}` };
}

/** Replaces each `required "message"` in a template with a `default` that yields a placeholder. */
function withoutRequired(template: string): string {
  return template.replace(/\brequired\s+(?:"(?:[^"\\]|\\.)*"|`[^`]*`)/g, `default "${UNSET}"`);
}

/** Returns whether only `helm test` creates a document. Helm's `--skip-tests` also drops one that has other hooks. */
export function isTest(tree: Tree, text: string): boolean {
  const [object] = text.includes("helm.sh/hook") ? tree.documents(text) : [];
  return /^test(?:-success|-failure)?$/.test(stringAt(object, "metadata", "annotations", "helm.sh/hook") ?? "");
}

/** Returns whether all of the literal text of a template is in an output, in order. If not, a condition left some out. */
export function isRenderedInFull(template: string, output: string): boolean {
  const rendered = significantText(output);
  const textsBetweenActions = template.split(/\{\{[^]*?(?:\}\}|$)/);
  let position = 0;
  for (const text of textsBetweenActions) {
    const literal = significantText(text);
    const start = rendered.indexOf(literal, position);
    if (start < 0) return false;
    position = start + literal.length;
  }
  return true;
}

/** Removes comment lines, document separators and white space. */
function significantText(yaml: string): string {
  return yaml.replace(/^ *#.*|^---|\s/gm, "");
}

/** Makes two renders of a template agree on the names and labels that it generates. */
function withoutRandomness(template: string): string {
  return template
    .replace(/\brand(?:AlphaNum|Alpha|Ascii) (\d+)/g, '(repeat $1 "x")')
    .replace(/\brandNumeric (\d+)/g, '(repeat $1 "1")')
    .replace(/(\{\{-? *|\()now\b/g, '$1(toDate "2006" "2000")')
    .replace(/(\{\{-? *|\()uuidv4\b/g, '$1(repeat 36 "x")');
}
