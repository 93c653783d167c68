/** Turns one file, one kustomization or one deployment into objects. */
import { hash } from "node:crypto";
import { basename, dirname, join, relative } from "node:path";
import { type Problem, type SourcePosition, truncateProblem } from "@bulrush/convert";
import { failedManifest, hasManifestExtension, mayDefineObjects, parseManifest } from "@bulrush/datastore/manifests";
import { type JsonObject, sameValue } from "@bulrush/model";
import { type Deployment, managedNamespaceOf, matchesArgoGlob } from "./deployers.ts";
import { ancestorsOf, ignoreTest, readOptional } from "./ignore.ts";
import { buildKustomization, editKustomization, inputsOf, kustomizationIn, readKustomization } from "./kustomize.ts";
import { directoriesOf, isKustomization, outermost } from "./layout.ts";
import { objectAt, stringAt } from "./object-at.ts";
import { type ParseOptions, parseRepositoryFile } from "./parse.ts";
import type { RepositoryOptions, RepositoryResource, SkippedInput, SkipReason } from "./repository.ts";
import type { ForeignObject } from "./skipped.ts";
import { substitute, type Variables } from "./substitute.ts";
import { isWithin, realPath, type Tree } from "./tree.ts";

/** The result of reading part of the input. Results are merged by concatenating each field. */
export interface Rendered {
  readonly resources?: readonly RepositoryResource[];
  readonly problems?: readonly Problem[];
  readonly foreign?: readonly ForeignObject[];
  readonly skipped?: readonly SkippedInput[];
  readonly deployers?: readonly SkippedInput[];
  /** The absolute paths of the files that the other fields account for. */
  readonly inputs?: readonly string[];
  /** The names of the directories that Kustomize built. */
  readonly built?: readonly string[];
  /** The names of the files without Kubernetes objects. */
  readonly otherFiles?: readonly string[];
  /** The names of the skipped directories that contain policies. */
  readonly skippedPolicies?: readonly string[];
}

export function merge(parts: readonly Rendered[]): Required<Rendered> {
  const all = <T>(field: (part: Rendered) => readonly T[] | undefined): T[] => parts.flatMap((it) => field(it) ?? []);
  return {
    resources: all((it) => it.resources),
    problems: all((it) => it.problems),
    foreign: all((it) => it.foreign),
    skipped: all((it) => it.skipped),
    deployers: all((it) => it.deployers),
    inputs: all((it) => it.inputs),
    built: all((it) => it.built),
    otherFiles: all((it) => it.otherFiles),
    skippedPolicies: all((it) => it.skippedPolicies),
  };
}

/** Matches the names of the files from which other tools generate manifests. */
export const TEMPLATE_NAME: RegExp =
  /(?:values|helmfile)[^/]*(?:\/[^/]*)?\.(?:ya?ml|json)$|\.(?:jsonnet|libsonnet|cue|gotmpl|ya?ml\.(?:j2|tm?pl|erb))$|(?:^|\/)\.sourceignore$/;
const POLICY_TEXT = /(?:^|[{,] ?)"?kind"?: *["']?\w*NetworkPolicy\b/m;
const SOPS_TEXT = /\bENC\[AES256_GCM,/;

/** Parses a text. Lists it as skipped if part of it cannot be read. */
export function renderText(text: string, name: string, id: string, options: ParseOptions): Rendered {
  const { isUnreadable, ...parsed } = parseRepositoryFile(text, name, options);
  const isEmpty = parsed.resources.length + parsed.foreign.length + parsed.problems.length === 0;
  const reason = isUnreadable ? "unreadable" : isEmpty && SOPS_TEXT.test(text) ? "encrypted" : undefined;
  const skipped = reason && [{ id, path: name, reason, digest: hash("sha256", id + text) } as const];
  return { ...parsed, skipped: skipped ?? [], otherFiles: isEmpty && text.trim() !== "" ? [name] : [] };
}

/** Reads the files of a {@link Tree}. */
export class Renderer {
  readonly #tree: Tree;
  readonly #env: NonNullable<RepositoryOptions["env"]>;

  constructor(tree: Tree, { env = process.env }: RepositoryOptions) {
    this.#tree = tree;
    this.#env = env;
  }

  async file(file: string, options: ParseOptions): Promise<Rendered> {
    const tree = this.#tree;
    const { text, problems } = await tree.read(file);
    const isToolFile = options.isDiscovered && tree.isToolFile(file);
    if (problems.length > 0) {
      const isEncrypted = readOptional(file).startsWith("\0GITCRYPT\0");
      const skipped = [await tree.skip(file, isEncrypted ? "encrypted" : "unreadable")];
      return { skipped, inputs: [file], ...(!isEncrypted && !isToolFile && { problems }) };
    }
    if (isToolFile && !mayDefineObjects(text)) return {};
    const rendered = renderText(text, tree.name(file), relative(tree.root, file), options);
    // A file without objects may still be the input of a template.
    return rendered.otherFiles?.length ? rendered : { ...rendered, inputs: [file] };
  }

  /**
   * Builds a directory.
   *
   * @param deployed The kustomization that a deployer builds in the directory, and the root of its repository.
   */
  async kustomization(
    directory: string,
    options: ParseOptions,
    deployed?: { readonly fields: JsonObject | undefined; readonly root: string },
  ): Promise<Rendered> {
    const tree = this.#tree;
    const own = kustomizationIn(directory);
    const fields = deployed ? deployed.fields : readKustomization(own ?? "");
    const { files, isExternal } = inputsOf(directory, fields, deployed?.root);
    const inputs = own === undefined ? files : [own, ...files];
    const result = isExternal ? undefined : await buildKustomization(directory, this.#env, deployed?.fields);
    if (result === undefined) return this.skip(directory, isExternal ? "external" : "unbuilt", inputs);
    const file = tree.name(own ?? directory);
    if ("error" in result) {
      const problems = failedManifest(file, result.error).problems.map(truncateProblem);
      return { problems, inputs, skipped: [await tree.skip(directory, "unreadable", inputs)] };
    }
    const id = relative(tree.root, directory);
    const output = merge([renderText(result.output, file, id, { ...options, isDiscovered: false })]);
    const originals = (await this.#policyFiles(inputs)).flatMap(
      ({ name, text }) => parseManifest(text, name).resources,
    );
    // Lines of the output are not lines of any file. A policy that Kustomize did not patch has its original position.
    const sources = new Map<number, SourcePosition>();
    for (const { resource, source } of output.resources) {
      const { kind, metadata, spec } = resource;
      const original = originals.find(
        ({ resource: it }) => it.kind === kind && metadata.name.includes(it.metadata.name) && sameValue(it.spec, spec),
      );
      if (original !== undefined) sources.set(source.document, original.source);
    }
    const relocate = <T extends Pick<Problem, "source">>(item: T): T => {
      const document = item.source?.document ?? 0;
      return { ...item, source: { file, document, line: 0, ...sources.get(document) } };
    };
    const origin = tree.name(directory);
    const resources = output.resources.map((entry) => ({ ...relocate(entry), origin }));
    return { ...output, resources, problems: output.problems.map(relocate), inputs, built: [origin], otherFiles: [] };
  }

  /**
   * Reads a directory as a Flux Kustomization or an Application does. Returns undefined if that needs Helm or Jsonnet.
   *
   * @param root The root of the repository.
   */
  async deployment(
    deployer: JsonObject,
    deployment: Deployment,
    { directory, root }: { readonly directory: string; readonly root: string },
    options: ParseOptions,
    variables: Variables | undefined,
  ): Promise<Rendered | undefined> {
    const { tool, edits, namespace = options.namespace } = deployment;
    const all = await this.#tree.list(directory);
    const hasOptions = Object.keys(deployment.directory ?? {}).length > 0;
    const own = hasOptions ? undefined : kustomizationIn(directory);
    // The user ignores the directory.
    if (own !== undefined && !all.includes(own)) return {};
    const ignoreFiles = tool === "flux" ? sourceIgnoreFiles(directory, all, root) : [];
    // They also remove files from a build, which is not evaluated.
    for (const file of ignoreFiles) this.#tree.skipped.set(file, await this.#tree.skip(file, "template"));
    const entries = own
      ? []
      : tool === "flux"
        ? fluxEntries(all, root, ignoreFiles)
        : argoEntries(directory, all, deployment);
    const isSpecial = (file: string): boolean =>
      dirname(file) === directory && /^(?:Chart\.yaml|\.argocd-source.*\.yaml)$/.test(basename(file));
    if (tool === "argo" && (all.some(isSpecial) || entries.some((file) => file.endsWith(".jsonnet")))) return undefined;
    if ([own ?? [], entries].flat().some((file) => !isWithin(root, realPath(file) ?? root)))
      return this.skip(directory, "external", [own ?? [], entries].flat());

    const { namespace: target, ...otherEdits } = edits;
    const needsBuild = own !== undefined || Object.keys(otherEdits).length > 0 || entries.some(isKustomization);
    const transform = (written: JsonObject): JsonObject => {
      const placed = needsBuild || typeof target !== "string" ? written : withNamespace(written, target);
      const object = variables ? substitute(placed, variables) : placed;
      return withMetadata(object, objectAt(deployer, "spec", "commonMetadata"));
    };
    const parse = { namespace, isDiscovered: true, transform, hasVariables: variables !== undefined };
    const managed = managedNamespaceOf(deployer);
    const parts = managed ? [renderText(JSON.stringify(managed), this.#tree.name(directory), "", options)] : [];
    if (needsBuild) {
      const resources = entries.map((file) => relative(directory, isKustomization(file) ? dirname(file) : file));
      const fields = own ? readKustomization(own) : { resources };
      parts.push(
        await this.kustomization(directory, parse, { fields: fields && editKustomization(fields, edits), root }),
      );
    } else for (const file of entries) parts.push(await this.file(file, parse));
    return merge([...parts, { inputs: ignoreFiles }]);
  }

  /** Lists a directory as skipped. */
  async skip(directory: string, reason: SkipReason, inputs: readonly string[]): Promise<Rendered> {
    const skipped = await this.#tree.skip(directory, reason, inputs);
    const hasPolicies = (await this.#policyFiles(inputs.filter(hasManifestExtension))).length > 0;
    return { inputs, skipped: [skipped], skippedPolicies: hasPolicies ? [skipped.path] : [] };
  }

  /** Returns the files that define a network policy. They need not be valid YAML. */
  async #policyFiles(files: readonly string[]): Promise<readonly { name: string; text: string }[]> {
    const found = [];
    for (const file of files) {
      const { text } = await this.#tree.read(file);
      if (POLICY_TEXT.test(text)) found.push({ name: this.#tree.name(file), text });
    }
    return found;
  }
}

/** The files that Flux leaves out of every source. */
const FLUX_IGNORED =
  ".github/ .circleci/ .travis.yml .gitlab-ci.yml appveyor.yml .drone.yml cloudbuild.yaml .goreleaser.yml .sops.yaml .flux.yaml";

/** Returns the `.sourceignore` files above and in a directory, given the files in it. */
function sourceIgnoreFiles(directory: string, files: readonly string[], root: string): readonly string[] {
  const above = ancestorsOf(directory).flatMap((it) => (isWithin(root, it) ? join(it, ".sourceignore") : []));
  return [...new Set([...above, ...files])].filter((file) => basename(file) === ".sourceignore" && readOptional(file));
}

/** Returns the manifests and the nested kustomization files that Flux deploys from a directory without its own. */
function fluxEntries(files: readonly string[], root: string, ignoreFiles: readonly string[]): readonly string[] {
  const ignores = ignoreTest(`${FLUX_IGNORED.replaceAll(" ", "\n")}\n${readOptional(join(root, ".sourceignore"))}`);
  const lower = ignoreFiles
    .filter((file) => dirname(file) !== root)
    .map((file) => ({ base: dirname(file), ignores: ignoreTest(readOptional(file)) }));
  const kept = files.filter(
    (file) => ![{ base: root, ignores }, ...lower].some((it) => it.ignores(relative(it.base, file))),
  );
  const nested = directoriesOf(kept.filter(isKustomization));
  return kept.filter((file) => {
    const parent = outermost(nested, file);
    return parent === undefined ? /\.ya?ml$/.test(file) : isKustomization(file) && dirname(file) === parent;
  });
}

/** Returns the files that Argo CD deploys from a directory of plain manifests. */
function argoEntries(directory: string, files: readonly string[], deployment: Deployment): readonly string[] {
  const [include = "*", exclude] = ["include", "exclude"].map((field) => stringAt(deployment.directory, field));
  return files.filter((file) => {
    const path = relative(directory, file);
    if (!/\.(?:ya?ml|json|jsonnet)$/.test(path) || isKustomization(file)) return false;
    if (path.includes("/") && deployment.directory?.["recurse"] !== true) return false;
    if (!matchesArgoGlob(path, include) || (exclude !== undefined && matchesArgoGlob(path, exclude))) return false;
    return !readOptional(file).includes("+argocd:skip-file-rendering");
  });
}

/** Moves an object as the `namespace` field of a kustomization does. Reading drops it from a cluster-scoped object. */
function withNamespace(object: JsonObject, namespace: string): JsonObject {
  const field = object["kind"] === "Namespace" && object["apiVersion"] === "v1" ? "name" : "namespace";
  return { ...object, metadata: { ...objectAt(object, "metadata"), [field]: namespace } };
}

/** Adds the `commonMetadata` of a Flux Kustomization, which pod templates do not get. */
function withMetadata(object: JsonObject, common: JsonObject): JsonObject {
  const metadata = { ...objectAt(object, "metadata") };
  for (const field of ["labels", "annotations"])
    if (common[field]) metadata[field] = { ...objectAt(metadata, field), ...objectAt(common, field) };
  return { ...object, metadata };
}
