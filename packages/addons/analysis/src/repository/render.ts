/** Turns one file, one kustomization or one chart into objects. */
import { basename, dirname, join } from "node:path";
import { type Problem, truncateProblem } from "@bulrush/convert";
import { failedManifest, hasManifestExtension, mayDefineObjects } from "@bulrush/datastore/manifests";
import { sameValue } from "@bulrush/model";
import { type Chart, isRenderedInFull, isTest, type Release, renderChart } from "./helm.ts";
import { buildLayers } from "./kustomize-build.ts";
import { isKustomization, isPartial, type KustomizeLayer, patchesOf } from "./kustomize.ts";
import { objectAt, stringAt } from "./object-at.ts";
import { type ParseOptions, parseRepositoryFile } from "./parse.ts";
import type { ForeignObject, RepositoryResource, Skip, SkipReason } from "./repository.ts";
import {
  holdsPolicy,
  POLICY_NAME,
  policyDocuments,
  policyValues,
  reasonOf,
  valuesAt,
  valuesReadBy,
} from "./skipped.ts";
import { digestOf, type Tree } from "./tree.ts";

/** The result of reading one part of the input. */
export interface RenderedPart {
  readonly resources?: readonly RepositoryResource[];
  readonly problems?: readonly Problem[];
  readonly foreign?: readonly ForeignObject[];
  readonly skipped?: readonly Skip[];
  /** Set for a file that may hold Helm values. It counts as skipped if a deployer names it, or if it configures a policy or a chart. */
  readonly values?: Skip;
  /** The top-level keys of that file. */
  readonly valuesKeys?: ReadonlySet<string>;
  /** The name of the directory, if it was built. */
  readonly built?: string;
  /** Whether it is a file without Kubernetes objects. */
  readonly isOther?: boolean;
  /** The name of the directory, if it contains policies and was not built. */
  readonly skippedPolicies?: string;
  /** Why it could not be rendered. */
  readonly failure?: string;
  /** Why it could be rendered only with placeholders for required values. */
  readonly missing?: string;
}

/** The `failure` of a kustomization or chart that was not tried. */
export const NOT_INSTALLED = "Helm or Kustomize is not installed";

/** Matches the names of the files from which other tools generate manifests. */
export const TEMPLATE_NAME: RegExp =
  /(?:values|helmfile)[^/]*(?:\/[^/]*)?\.(?:ya?ml|json)$|\.(?:jsonnet|libsonnet|cue|gotmpl|ya?ml\.(?:j2|tm?pl|erb))$|(?:^|\/)\.(?:sourceignore$|argocd-source)/;
/** Matches a template that can yield a policy without naming one, or that differs between an installation and an upgrade. */
const OPAQUE_TEMPLATE = /^kind:.*\{\{|\.Release\.(?:Is(?:Upgrade|Install)|Revision)\b/m;
const SOPS_TEXT = /\bENC\[AES256_GCM,/;
const TEMPLATE_SYNTAX = /\{[{%]/;

/** Parses a text. Lists it as skipped if part of it cannot be read. */
export function renderText(text: string, path: string, id: string, options: ParseOptions): RenderedPart {
  const { isUnreadable, ...parsed } = parseRepositoryFile(text, path, options);
  const isEmpty = parsed.resources.length + parsed.foreign.length + parsed.problems.length === 0;
  let reason: SkipReason | undefined;
  if (isUnreadable) reason = "unreadable";
  else if (isEmpty && SOPS_TEXT.test(text)) reason = "encrypted";
  // The templates of other tools are seldom valid YAML, so an unreadable template counts only if it names a policy.
  const isBrokenManifest = isUnreadable && !isEmpty && !TEMPLATE_SYNTAX.test(text);
  const mayBePolicy = isBrokenManifest || (isUnreadable && holdsPolicy(text));
  const skipped: Skip[] = reason
    ? [{ id, path, reason, digest: digestOf(id, text), policy: () => (mayBePolicy ? [text] : []) }]
    : [];
  const failure = isUnreadable && (isEmpty ? "it is malformed" : parsed.problems.find((it) => !it.path)?.message);
  return { ...parsed, skipped, isOther: isEmpty && text.trim() !== "", ...(failure && { failure }) };
}

/**
 * Reads a file that no kustomization or chart includes.
 *
 * @param isDeployed False if it can only be the input of another tool, or is left out by its directory's kustomization.
 */
export async function renderFile(
  tree: Tree,
  file: string,
  options: ParseOptions,
  isDeployed: boolean,
): Promise<RenderedPart> {
  const { text, problems } = await tree.read(file);
  const isToolFile = options.isDiscovered && tree.isToolFile(file);
  const opaque = (reason: SkipReason): Skip[] => [{ ...tree.skip(file, reason), policy: () => [tree.digest(file)] }];
  if (problems[0] !== undefined) {
    if (tree.text(file).startsWith("\0GITCRYPT\0")) return { skipped: [tree.skip(file, "encrypted")] };
    return {
      skipped: opaque("unreadable"),
      failure: problems[0].message,
      ...(isDeployed && !isToolFile && { problems }),
    };
  }
  // A .sourceignore file can remove any policy from what Flux deploys.
  if (basename(file) === ".sourceignore") return { skipped: opaque("template") };
  if (isToolFile && !mayDefineObjects(text) && !file.includes(".argocd-source")) return {};
  const isManifest = hasManifestExtension(file) || !options.isDiscovered;
  const rendered = isManifest ? renderText(text, tree.name(file), tree.id(file), options) : { isOther: true };
  const isTemplate = rendered.isOther === true && TEMPLATE_NAME.test(tree.id(file));
  const values = rendered.isOther && !isTemplate ? possibleValues(tree, file) : {};
  if (isDeployed && !isTemplate) return { ...rendered, ...values };
  const mayBePolicy =
    holdsPolicy(text) ||
    rendered.foreign?.some((it) => reasonOf(it) === "policy") ||
    (!isManifest && POLICY_NAME.test(text));
  const mayAffectTraffic =
    isTemplate ||
    mayBePolicy ||
    isKustomization(file) ||
    rendered.resources?.length ||
    rendered.foreign?.some(reasonOf);
  if (!mayAffectTraffic) return values;
  const policy: Skip["policy"] = (inputs) =>
    mayBePolicy ? [text] : policyValues(tree.documents(text), { ...inputs, isChartUnknown: true });
  return { isOther: isTemplate, skipped: [{ ...tree.skip(file, isTemplate ? "template" : "unused"), policy }] };
}

/** Describes a file that has no objects. A deployer can pass a file of any name to Helm. */
export function possibleValues(tree: Tree, file: string): RenderedPart {
  const policy: Skip["policy"] = ({ values }) =>
    tree
      .documents(tree.text(file))
      .flatMap((it) => [...valuesAt(it, { values, isChartUnknown: true }), ...policyValues(it, { values: [] })]);
  return { values: { ...tree.skip(file, "template"), policy }, valuesKeys: topLevelKeys(tree, file) };
}

export function topLevelKeys(tree: Tree, file: string): ReadonlySet<string> {
  return new Set(tree.documents(tree.text(file)).flatMap((it) => Object.keys(it)));
}

/** Describes a directory that was not rendered. The inputs of its policies are estimated from the text of its files. */
export function unrendered(
  tree: Tree,
  path: string,
  files: readonly string[],
  reason: SkipReason,
  detail?: string,
): RenderedPart {
  const policies = files.filter((file) => holdsPolicy(tree.text(file)));
  const policy: Skip["policy"] = (inputs) =>
    files.flatMap((file) => {
      const mayBePolicyHelper = policies.length > 0 && file.endsWith(".tpl");
      if (policies.includes(file) || mayBePolicyHelper) return tree.text(file);
      const text = hasManifestExtension(file) ? tree.text(file) : "";
      const { resources } = parseRepositoryFile(text, "", { namespace: undefined, isDiscovered: true });
      const relevantFields = resources.map(({ resource }) => {
        const { name, namespace, labels } = resource.metadata;
        return [name, namespace, labels, resource.spec];
      });
      return [...relevantFields, ...policyValues(tree.documents(text), inputs)];
    });
  const skipped = [{ ...tree.skip(path, reason, files), policy, ...(detail && { detail }) }];
  return {
    skipped,
    failure: detail ?? NOT_INSTALLED,
    ...(policies.length > 0 && { skippedPolicies: tree.name(path) }),
  };
}

/**
 * Parses the output of a renderer. Most documents are the same on both sides and in every overlay, and are parsed once.
 *
 * @param fileOf Names the file that a document comes from. The lines of the output are not lines of that file.
 */
export function renderOutput(
  tree: Tree,
  output: string,
  built: string,
  options: Omit<ParseOptions, "isDiscovered">,
  fileOf: (text: string) => string,
): Required<Pick<RenderedPart, "built" | "resources" | "problems" | "foreign" | "skipped">> {
  const documents = output.split(/^---(?=\s|$)/m).map((text, i) => {
    const parse = { ...options, isDiscovered: false, isRendered: true };
    const parsed = tree.once(digestOf(parse, text), () => renderText(text, "", "", parse));
    const file = fileOf(text);
    const relocate = <T extends object>(item: T): T => ({ ...item, source: { file, document: i + 1, line: 0 } });
    return {
      resources: (parsed.resources ?? []).map((entry) => ({ ...relocate(entry), origin: built })),
      problems: (parsed.problems ?? []).map(relocate),
      foreign: (parsed.foreign ?? []).map((it) => ({ ...it, file })),
      skipped: (parsed.skipped ?? []).map((it) => ({ ...it, path: file })),
    };
  });
  return {
    built,
    resources: documents.flatMap((it) => it.resources),
    problems: documents.flatMap((it) => it.problems),
    foreign: documents.flatMap((it) => it.foreign),
    skipped: documents.flatMap((it) => it.skipped),
  };
}

/** Builds the kustomization `file`, given its layers and all of their files. */
export async function renderKustomization(
  tree: Tree,
  file: string,
  layers: readonly KustomizeLayer[],
  files: readonly string[],
  options: ParseOptions,
): Promise<RenderedPart> {
  const directory = dirname(file);
  const result = await tree.once(`build ${tree.root} ${file}`, () => buildLayers(tree, layers));
  if (result === undefined) return unrendered(tree, directory, files, "unbuilt");
  if ("error" in result) {
    // The build may have failed only because of what was omitted.
    const problems = isPartial(layers)
      ? []
      : failedManifest(tree.name(file), result.error).problems.map(truncateProblem);
    return { ...unrendered(tree, directory, files, "failed", result.error), problems };
  }
  const output = renderOutput(tree, result.output, tree.name(directory), options, () => tree.name(file));
  const originals = files.flatMap((input) => resourcesOfPolicyFile(tree, input, options));
  const resources = output.resources.map((entry) => withOriginalSource(entry, originals));
  const sourceByDocument = new Map(output.resources.map(({ source }, i) => [source.document, resources[i]?.source]));
  const problems = output.problems.map((problem) => {
    const source = sourceByDocument.get(problem.source?.document ?? 0) ?? problem.source;
    return { ...problem, source } as Problem;
  });
  if (!isPartial(layers)) return { ...output, resources, problems };
  const settings = unappliedSettings(tree, layers, resources, output.foreign);
  const skipped = [...output.skipped, ...external(tree, directory, settings)];
  return { ...output, resources, problems, skipped };
}

/** Parses a file if it may define a policy. Returns no resources for any other file. */
function resourcesOfPolicyFile(tree: Tree, file: string, options: ParseOptions): readonly RepositoryResource[] {
  const name = tree.name(file);
  return tree.once(`policies ${name} ${JSON.stringify(options.variables)}`, () => {
    const text = tree.text(file);
    return holdsPolicy(text) ? parseRepositoryFile(text, name, options).resources : [];
  });
}

/** Gives a built resource the position of its original, unless Kustomize patched its spec. */
function withOriginalSource(entry: RepositoryResource, originals: readonly RepositoryResource[]): RepositoryResource {
  const { kind, metadata, spec } = entry.resource;
  // Kustomize may have added a prefix or a suffix to the name.
  const original = originals.find(
    ({ resource }) =>
      resource.kind === kind && metadata.name.includes(resource.metadata.name) && sameValue(resource.spec, spec),
  );
  return original ? { ...entry, source: { ...original.source } } : entry;
}

/** Returns what a partial build omitted, the patches that name none of its objects, and the omitted charts' values. */
function unappliedSettings(
  tree: Tree,
  layers: readonly KustomizeLayer[],
  resources: readonly RepositoryResource[],
  foreign: readonly ForeignObject[],
): readonly unknown[] {
  const builtObjects = new Set([
    ...resources.map(({ resource, workload }) => `${workload?.kind ?? resource.kind} ${resource.metadata.name}`),
    ...foreign.map(({ value }) => `${String(value["kind"])} ${stringAt(value, "metadata", "name")}`),
  ]);
  const patches = layers.flatMap((layer) => [patchesOf(tree, layer), layer.fields["patchesJson6902"] ?? []].flat());
  const unmatchedPatches = patches.filter((patch) => {
    const target = `${stringAt(patch, "target", "kind")} ${stringAt(patch, "target", "name")}`;
    return !builtObjects.has(target);
  });
  const omitted = layers.flatMap((layer) => layer.omitted);
  const valuesFiles = layers.flatMap((layer) => layer.valuesFiles);
  const values = valuesFiles.map((file) => tree.documents(tree.text(file)));
  return [...omitted, ...unmatchedPatches, ...values];
}

/** Returns the path in the chart of a document's template. Helm's "# Source" comment names a subchart by its alias. */
function templatePathOf(chart: Chart, document: string): string {
  const source = /^# Source: [^/]*\/(.*)/m.exec(document)?.[1] ?? "";
  return source.replace(/(?<=^charts\/)[^/]*/, (alias) => {
    const dependencies = [chart.fields["dependencies"]].flat();
    const aliased = dependencies.find((dependency) => stringAt(dependency, "alias") === alias);
    return stringAt(aliased, "name") ?? alias;
  });
}

/** Renders one release of the chart in `directory`. */
export async function renderHelm(tree: Tree, directory: string, chart: Chart, release: Release): Promise<RenderedPart> {
  const { namespace, values, environment = "" } = release;
  const result = await renderChart(tree, chart, release);
  const path = join(directory, environment);
  if (result === undefined || "error" in result) {
    const files = new Set([...chart.files.values(), ...values.filter((it) => typeof it === "string")]);
    return unrendered(tree, path, [...files], result ? "failed" : "chart", result?.error);
  }
  const fileOf = (text: string): string => {
    const template = templatePathOf(chart, text);
    return tree.name(chart.files.get(template) ?? join(directory, template));
  };
  const documents = result.output.split(/^---(?=\s|$)/m).filter((text) => !isTest(tree, text));
  const output = renderOutput(tree, documents.join("---"), tree.name(path), { namespace }, fileOf);
  const sources = [chart.files.get("values.yaml") ?? "", ...values];
  const settings = sources.flatMap((it) => tree.documents(typeof it === "string" ? tree.text(it) : it.text));
  const omitted = chart.omitted.map((dependency) => {
    const dependencyValues = settings.map((document) =>
      objectAt(document, String(dependency["alias"] ?? dependency["name"])),
    );
    return [dependency, dependencyValues];
  });
  const disabled = disabledTemplates(tree, chart, settings, Map.groupBy(documents, fileOf));
  const skipped = [...output.skipped, ...disabled, ...external(tree, directory, omitted)];
  return { ...output, skipped, ...(result.missing && { missing: result.missing }) };
}

/**
 * Describes the templates of policies of which a render left out some text. The values of a deployer may enable it.
 *
 * @param outputs The rendered documents, by the name of their template.
 */
function disabledTemplates(
  tree: Tree,
  chart: Chart,
  settings: readonly unknown[],
  outputs: ReadonlyMap<string, readonly string[]>,
): readonly Skip[] {
  const templates = [...chart.files].flatMap(([name, file]) =>
    /^(?:charts\/.*\/)?templates\//.test(name) ? file : [],
  );
  // A policy can depend on any helper, and on a template that only includes one.
  const shared = templates.filter((file) => isHelper(file) || !/\bkind["']?:/.test(tree.text(file)));
  const settingsFor = (texts: readonly string[]): readonly unknown[] =>
    policyValues(settings, { values: valuesReadBy(texts) });
  return templates.flatMap((file): Skip[] => {
    const text = tree.text(file);
    const policies = policyDocuments(text);
    if (policies.length === 0 && !OPAQUE_TEMPLATE.test(text)) return [];
    // A helper's text can appear in the output of any template.
    const output = isHelper(file) ? [...outputs.values()].flat() : (outputs.get(tree.name(file)) ?? []);
    if (isRenderedInFull(policies.join("\n") || text, output.join("\n"))) return [];
    if (policies.length === 0) return [tree.skip(file, "template")];
    const sharedTexts = shared.map((template) => tree.text(template));
    const skip = tree.skip(file, "disabled", [file, ...shared], settingsFor([text, ...sharedTexts]));
    const isSubchart = ![...chart.files].some(([path, source]) => source === file && path.startsWith("templates/"));
    const policy: Skip["policy"] = ({ isDeclared }) => {
      if (!isDeclared || isSubchart) return [policies, settingsFor(policies)];
      // With declared values, the render shows the effect of other policies' settings, so only this template's count.
      const ownValues = settings.flatMap((document) => valuesAt(document, { values: valuesReadBy(policies) }));
      return [policies, ownValues];
    };
    return [{ ...skip, policy }];
  });
}

function isHelper(template: string): boolean {
  return basename(template).startsWith("_");
}

/** Describes what a build left out, given everything that configures it. */
function external(tree: Tree, directory: string, settings: readonly unknown[]): readonly Skip[] {
  const policy: Skip["policy"] = (inputs) => policyValues(settings, inputs);
  return settings.length > 0 ? [{ ...tree.skip(directory, "external", [], settings), policy }] : [];
}
