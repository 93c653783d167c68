/** Reads a directory as its deployers would: kubectl, Kustomize, Flux and Argo CD. */
import { statSync } from "node:fs";
import { dirname, relative } from "node:path";
import { minOf } from "@bulrush/base";
import { FILE_CONCURRENCY, hasManifestExtension, mayDefineObjects } from "@bulrush/datastore/manifests";
import type { JsonObject } from "@bulrush/model";
import pMap from "p-map";
import { Checkout, DEPLOYER_TEXT, deploymentsOf, pathsNamedBy } from "./deployers.ts";
import { type EntryPoint, entryPointOf, isKustomization, layoutOf } from "./layout.ts";
import { objectAt } from "./object-at.ts";
import { parseRepositoryFile } from "./parse.ts";
import { merge, type Rendered, Renderer, TEMPLATE_NAME } from "./render.ts";
import type { RepositoryOptions, SkippedInput } from "./repository.ts";
import { type ForeignObject, nameOf, reasonOf, skipObject } from "./skipped.ts";
import { type Variables, variablesOf } from "./substitute.ts";
import { isWithin, type Tree } from "./tree.ts";

const DISCOVERED = { namespace: undefined, isDiscovered: true };
const BUILD_CONCURRENCY = 4;
/** Nested deployers can multiply without a cycle. The ones beyond this number are skipped. */
const MAX_DEPLOYERS = 5_000;

/** Objects that were read, and how they were reached. */
interface Part {
  readonly rendered: Rendered;
  /** Separates the clusters of one repository, whose deployers and ConfigMaps have the same names. */
  readonly scope: string;
  /** The deployers that led to it. */
  readonly ancestors: readonly string[];
}

interface Deployer extends Omit<Part, "rendered"> {
  readonly object: ForeignObject;
}

/**
 * Reads the files of a tree, and the directories that the deployers among them name.
 *
 * @param only A file to read instead of the whole tree.
 */
export async function readDirectory(tree: Tree, options: RepositoryOptions, only?: string): Promise<Rendered> {
  const { entryPoints, charts, rest } = only
    ? { entryPoints: [entryPointOf(only)], charts: new Map<string, string[]>(), rest: [only] }
    : layoutOf(tree.root, await tree.list(tree.root));
  const written = new Map<string, readonly JsonObject[]>();
  const scan = async (file: string): Promise<void> => {
    const { text } = await tree.read(file);
    if (!DEPLOYER_TEXT.test(text)) return;
    const objects = parseRepositoryFile(text, "", DISCOVERED).foreign.map(({ value }) => value);
    written.set(file, objects);
  };
  await pMap(rest.filter(hasManifestExtension), scan, { concurrency: FILE_CONCURRENCY });
  const checkout = new Checkout(
    tree.root,
    rest.flatMap((file) => written.get(file) ?? []),
  );
  const reader = new DirectoryReader(tree, checkout, options);
  const parts = [await reader.read(entryPoints, written, only === undefined)];
  for (const [directory, files] of charts) parts.push(await reader.renderer.skip(directory, "chart", files));
  const used = new Set(parts.flatMap(({ inputs = [] }) => inputs));
  const unused = rest.filter((file) => !used.has(file));
  parts.push(await skipUnused(tree, unused, new Set(parts[0]?.otherFiles)));
  return merge([...parts, { problems: tree.problems, skipped: [...tree.skipped.values()] }]);
}

/**
 * Lists the files that nothing deploys, but that would affect traffic if another tool did.
 *
 * @param otherFiles The names of the files that are known to hold no Kubernetes object.
 */
async function skipUnused(tree: Tree, files: readonly string[], otherFiles: ReadonlySet<string>): Promise<Rendered> {
  const included = new Set(files.filter(isKustomization).flatMap((file) => entryPointOf(file).inputs));
  const mayMatter = async (file: string): Promise<boolean> => {
    if (!hasManifestExtension(file) || otherFiles.has(tree.name(file))) return false;
    const { text, problems } = await tree.read(file);
    if (!mayDefineObjects(text)) return problems.length > 0;
    const { resources, foreign, isUnreadable } = parseRepositoryFile(text, "", DISCOVERED);
    return isUnreadable || resources.length > 0 || foreign.some(reasonOf);
  };
  const skipped = [];
  for (const file of files) {
    const isTemplate =
      TEMPLATE_NAME.test(relative(tree.root, file)) && (!tree.isToolFile(file) || file.endsWith("ignore"));
    if (isTemplate) skipped.push(await tree.skip(file, "template"));
    else if (included.has(file) || (await mayMatter(file))) skipped.push(await tree.skip(file, "unused"));
  }
  return { skipped };
}

class DirectoryReader {
  readonly renderer: Renderer;
  readonly #tree: Tree;
  readonly #checkout: Checkout;
  readonly #namespace: string | undefined;
  /** The deployers that are not followed yet. */
  #pending: Deployer[] = [];
  /** Identifies each deployer that was queued. */
  readonly #seen = new Set<string>();
  /** The ConfigMaps and Secrets that were read, by `Kind namespace/name`. */
  readonly #values = new Map<string, { readonly value: JsonObject; readonly scope: string }[]>();

  constructor(tree: Tree, checkout: Checkout, options: RepositoryOptions) {
    this.renderer = new Renderer(tree, options);
    this.#tree = tree;
    this.#checkout = checkout;
    this.#namespace = options.namespace;
  }

  /**
   * Reads the entry points that no deployer claims, and then follows the deployers in them.
   *
   * @param written The deployers in each file, before any build.
   */
  async read(
    entryPoints: readonly EntryPoint[],
    written: ReadonlyMap<string, readonly JsonObject[]>,
    isDiscovered: boolean,
  ): Promise<Rendered> {
    const claims = [...written].flatMap(([file, objects]) =>
      objects.flatMap((object) => this.#claimsOf(object, file)).map((directory) => ({ file, directory })),
    );
    const generated = [...written.values()]
      .flat()
      .filter(({ kind }) => kind === "ApplicationSet")
      .flatMap((it) => this.#pathsOf(it));
    const readEntryPoint = async ({ file, inputs }: EntryPoint): Promise<Part | undefined> => {
      const claimants = claims.filter((it) => isWithin(it.directory, file) && !inputs.includes(it.file));
      // Two directories that deploy each other are both entry points.
      const claimed = claims.filter((it) => claimants.length > 0 && inputs.includes(it.file));
      if (!claimants.every((it) => claimed.some(({ directory }) => isWithin(directory, it.file)))) return undefined;
      const namespace = generated.some((directory) => isWithin(directory, file)) ? null : this.#namespace;
      const rendered = await (isKustomization(file)
        ? this.renderer.kustomization(dirname(file), { namespace, isDiscovered })
        : this.renderer.file(file, { namespace, isDiscovered }));
      return { rendered, scope: claimants.length > 0 ? "" : dirname(file), ancestors: [] };
    };
    const roots = await pMap(entryPoints, readEntryPoint, { concurrency: BUILD_CONCURRENCY });
    const rootParts = roots.map((part) => part && this.#collect(part));
    const deployed: Rendered[] = [];
    while (this.#pending.length > 0) {
      // One deployer can create the ConfigMap from which another takes its variables.
      const waiting = this.#pending.map((deployer) => ({ deployer, variables: this.#variablesOf(deployer) }));
      const fewest = minOf(waiting.map(({ variables }) => variables?.missing ?? 0));
      const { ready = [], later = [] } = Object.groupBy(waiting, (it) =>
        (it.variables?.missing ?? 0) > fewest ? "later" : "ready",
      );
      this.#pending = later.map(({ deployer }) => deployer);
      const parts = await pMap(ready, (it) => this.#follow(it.deployer, it.variables), {
        concurrency: BUILD_CONCURRENCY,
      });
      for (const part of parts) deployed.push(this.#collect(part));
    }
    // An entry point that its own deployer applies, such as flux-system, counts only as that deployer reads it.
    const inputs = new Set(deployed.flatMap((part) => part.inputs ?? []));
    const all = merge([
      ...deployed,
      ...entryPoints.map(({ file }, i) => (inputs.has(file) ? {} : (rootParts[i] ?? {}))),
    ]);
    const { naming = [], other = [] } = Object.groupBy(all.foreign, ({ value }) =>
      this.#pathsOf(value).length > 0 ? "naming" : "other",
    );
    const skipped = await pMap(naming, (object) => this.#skip(object), { concurrency: 1 });
    return { ...all, foreign: other, skipped: [...all.skipped, ...skipped] };
  }

  /** Returns the directories whose files must not be read except through a deployer. */
  #claimsOf(object: JsonObject, file: string): readonly string[] {
    return deploymentsOf(object).flatMap((deployment) => {
      const directory = this.#checkout.resolve(deployment.path);
      const isOwn = deployment.isSupported && this.#checkout.isOwn(deployment);
      // A path of another source, such as "./", can match by chance. It must not hide the deployer itself.
      return directory === undefined || (isWithin(directory, file) && !isOwn) ? [] : directory;
    });
  }

  #pathsOf(object: JsonObject): readonly string[] {
    return pathsNamedBy(object).flatMap((path) => this.#checkout.resolve(path) ?? []);
  }

  /** Queues the deployers of a part and records its ConfigMaps and Secrets. Returns it without the queued deployers. */
  #collect({ rendered, scope, ancestors }: Part): Rendered {
    const foreign = (rendered.foreign ?? []).filter((object) => {
      const { value } = object;
      if (value["kind"] === "ConfigMap" || value["kind"] === "Secret")
        this.#values.set(nameOf(value), [...(this.#values.get(nameOf(value)) ?? []), { value, scope }]);
      if (object.reason || deploymentsOf(value).length === 0 || this.#seen.size >= MAX_DEPLOYERS) return true;
      const key = JSON.stringify([scope, nameOf(value), value["spec"]]);
      if (!this.#seen.has(key) && !ancestors.includes(stepOf(value))) this.#pending.push({ object, scope, ancestors });
      this.#seen.add(key);
      return false;
    });
    return { ...rendered, foreign };
  }

  #variablesOf({ object, scope }: Deployer): Variables | undefined {
    return variablesOf(object.value, (name) => {
      const all = this.#values.get(name) ?? [];
      const near = all.filter((it) => it.scope === scope);
      return (near.length > 0 ? near : all).map(({ value }) => value);
    });
  }

  async #follow({ object, scope, ancestors }: Deployer, variables: Variables | undefined): Promise<Part> {
    const { root } = this.#checkout;
    const options = { namespace: this.#namespace, isDiscovered: true };
    const deployments = deploymentsOf(object.value);
    const parts: (Rendered | undefined)[] = [];
    for (const deployment of deployments) {
      const directory = this.#checkout.resolve(deployment.path);
      const canRead =
        deployment.isSupported && this.#checkout.isOwn(deployment) && directory && statSync(directory).isDirectory();
      parts.push(
        canRead
          ? await this.renderer.deployment(object.value, deployment, { directory, root }, options, variables)
          : undefined,
      );
    }
    // An object that creates a missing ConfigMap or Secret can override any variable.
    const { kind, metadata } = object.value;
    const sources = {
      ...object,
      value: { kind, metadata, spec: { postBuild: objectAt(object.value, "spec", "postBuild") } },
    };
    const unknown = variables?.isPartial ? [skipObject(sources, "variable")] : [];
    const all = merge(parts.map((part) => part ?? {}));
    const origin = `${scope} ${nameOf(object.value)}`;
    const settings = skipObject({ ...object, value: { settings: deployments.map((it) => it.settings) } }, "deployer");
    // How the deployer edits a build is not reflected if the build was skipped.
    const isFollowed = !parts.includes(undefined) && all.skipped.every(({ reason }) => reason === "encrypted");
    const rendered: Rendered = {
      ...all,
      resources: all.resources.map((entry) => ({ ...entry, origin, isDeployed: true })),
      skipped: [
        ...all.skipped,
        ...unknown,
        ...(isFollowed ? [] : [await this.#skip(object, !parts.includes(undefined))]),
      ],
      deployers: isFollowed ? [{ ...skipObject(object, "deployer"), digest: settings.digest ?? "" }] : [],
    };
    return { rendered, scope, ancestors: [...ancestors, stepOf(object.value)] };
  }

  /** Lists an object as skipped, so that a change to it or to a file that it names counts. */
  async #skip(object: ForeignObject, isObjectOnly = false): Promise<SkippedInput> {
    const isGenerator = object.value["kind"] === "ApplicationSet";
    const files: (readonly string[])[] = [];
    for (const path of isObjectOnly ? [] : this.#pathsOf(object.value)) {
      const found = statSync(path).isDirectory() ? await this.#tree.list(path) : [path];
      // The manifests that an ApplicationSet deploys from the input are entry points.
      files.push(isGenerator && isWithin(this.#tree.root, path) && !hasFileGenerator(object.value) ? [] : found);
    }
    const { digest } = await this.#tree.skip(this.#tree.root, "deployer", files.flat());
    return skipObject(object, "deployer", digest);
  }
}

/** Identifies a deployer within a cycle, in which patches and variables can change its other fields on each round. */
function stepOf(deployer: JsonObject): string {
  return JSON.stringify([nameOf(deployer), deploymentsOf(deployer).map(({ path }) => path)]);
}

/** Returns whether an ApplicationSet reads files other than manifests: parameters, Helm values or input for a plugin. */
function hasFileGenerator(applicationSet: JsonObject): boolean {
  return /"(?:files|helm|plugin)":/.test(JSON.stringify(objectAt(applicationSet, "spec")));
}
