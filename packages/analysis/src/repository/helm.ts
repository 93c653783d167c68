/** Finds the files of a Helm chart, and renders it with the installed tool. Nothing is downloaded. */
import { readdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { isObject, type JsonObject, KINDS } from "@bulrush/model";
import { stringAt } from "./object-at.ts";
import { type Files, OFFLINE, type Outcome, run, withFiles } from "./run.ts";
import { holdsPolicy } from "./skipped.ts";
import type { Tree } from "./tree.ts";
import { UNSET } from "./variables.ts";

/** Links and dependencies can form a cycle or a maze. */
const MAX_ENTRIES = 10_000;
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

export function readChart(tree: Tree, directory: string): Chart {
  const files = new Map<string, string>();
  const edits = new Map<string, { text: string }>();
  const omitted: JsonObject[] = [];
  const errors: string[] = [];
  const fieldsOf = (path: string): JsonObject => tree.documents(tree.text(files.get(path) ?? ""))[0] ?? {};
  let count = 0;
  const add = (from: string, to: string, base: string): void => {
    const real = tree.resolve(from, base);
    if (real === undefined) return void errors.push(`${tree.name(from)} is missing or outside the repository`);
    if (++count + files.size > MAX_ENTRIES || to.length > 500) return void errors.push("the chart has too many files");
    if (!tree.isDirectory(real)) return void files.set(to, real);
    for (const entry of readdirSync(real, { withFileTypes: true })) {
      if (entry.isFile()) files.set(to ? `${to}/${entry.name}` : entry.name, `${real}/${entry.name}`);
      else if (entry.name !== ".git") add(join(real, entry.name), join(to, entry.name), real);
    }
    const isPresent = (dependency: JsonObject): boolean => {
      const target = join(to, "charts", stringAt(dependency, "name")?.replace(/^\.|\//g, "_") ?? "_");
      const local = stringAt(dependency, "repository")?.match(/^file:\/\/(.*)/)?.[1];
      const archives = [...files.keys()].filter(
        (it) => it.startsWith(target) && /^-v?\d.*\.tgz$/.test(it.slice(target.length)),
      );
      if (local === undefined) return archives.length > 0 || files.has(join(target, "Chart.yaml"));
      // `helm dependency build` replaces the archive with the directory's current files.
      for (const archive of archives) files.delete(archive);
      add(resolve(real, local), target, real);
      return true;
    };
    for (const path of [join(to, "Chart.yaml"), join(to, "requirements.yaml")].filter((it) => files.has(it))) {
      const fields = fieldsOf(path);
      const all = [fields["dependencies"]].flat().filter(isObject);
      const dependencies = all.filter((it) => isPresent(it) || void omitted.push(it));
      if (dependencies.length < all.length) edits.set(path, { text: JSON.stringify({ ...fields, dependencies }) });
    }
  };
  add(directory, "", directory);
  return { fields: fieldsOf("Chart.yaml"), files, omitted, edits, errors };
}

/**
 * Renders a copy of a chart. Returns undefined if Helm is not installed.
 * If a required value is missing, it gets a placeholder, and `missing` is Helm's error.
 */
export async function renderChart(
  tree: Tree,
  { fields, files, edits, errors: [error] }: Chart,
  { name, namespace = "default", values, environment }: Release,
): Promise<(Outcome & { readonly missing?: string }) | undefined> {
  if (error !== undefined) return { error };
  const release = name ?? stringAt(fields, "name")?.match(/^[a-z0-9][a-z0-9-]{0,52}$/)?.[0] ?? "release";
  // A schema can refer to any file or URL.
  const flags = ["--include-crds", "--skip-schema-validation", ...CAPABILITIES];
  const valuesFiles = new Map(values.map((source, i) => [`values-${i}.yaml`, source]));
  for (const path of valuesFiles.keys()) flags.push(`--values=${path}`);
  // The release can be named after a directory, whose name can look like a flag.
  const argv = ["helm", "template", `--namespace=${namespace}`, ...flags, "--", release, "./chart"];
  const render = (edit: (template: string) => string): Promise<Outcome | undefined> => {
    const copy = new Map(valuesFiles);
    for (const [path, file] of files) {
      const isTemplate = /(?:^|\/)templates\//.test(path);
      const edited = isTemplate ? { text: edit(withoutRandomness(tree.text(file))) } : edits.get(path);
      copy.set(`chart/${path}`, edited ?? file);
    }
    return withFiles(copy, (directory) => run(argv, directory, tree.options.env ?? process.env, OFFLINE));
  };
  const lenient = (template: string): string =>
    template.replace(/\brequired\s+(?:"(?:[^"\\]|\\.)*"|`[^`]*`)/g, `default "${UNSET}"`);
  // A chart can have dozens of environments that all lack a value, so these are not tried without placeholders first.
  // Templates of policies are, because `default` also replaces false.
  const result = await render((template) =>
    environment === undefined || holdsPolicy(template) ? template : lenient(template),
  );
  if (result === undefined) return result;
  if ("output" in result)
    return { ...result, ...(result.output.includes(UNSET) && { missing: "a required value is not set" }) };
  const retried = result.error.includes("execution error") ? await render(lenient) : undefined;
  return retried && "output" in retried
    ? { ...retried, missing: result.error }
    : { error: `Helm failed: ${result.error}` };
}

/** Returns whether only `helm test` creates a document. Helm's `--skip-tests` also drops one that has other hooks. */
export function isTest(tree: Tree, text: string): boolean {
  const [object] = text.includes("helm.sh/hook") ? tree.documents(text) : [];
  return /^test(?:-success|-failure)?$/.test(stringAt(object, "metadata", "annotations", "helm.sh/hook") ?? "");
}

/** Returns whether all of the literal text of a template is in an output, in order. If not, a condition left some out. */
export function isRenderedInFull(template: string, output: string): boolean {
  const compact = (text: string): string => text.replace(/^ *#.*|^---|\s/gm, "");
  const rest = compact(output);
  let position = 0;
  return template.split(/\{\{[^]*?(?:\}\}|$)/).every((literal) => {
    const found = rest.indexOf(compact(literal), position);
    position = found + compact(literal).length;
    return found >= 0;
  });
}

/** Makes two renders of a template agree on the names and labels that it generates. */
function withoutRandomness(template: string): string {
  return template
    .replace(/\brand(?:AlphaNum|Alpha|Ascii) (\d+)/g, '(repeat $1 "x")')
    .replace(/\brandNumeric (\d+)/g, '(repeat $1 "1")')
    .replace(/(\{\{-? *|\()now\b/g, '$1(toDate "2006" "2000")')
    .replace(/(\{\{-? *|\()uuidv4\b/g, '$1(repeat 36 "x")');
}
