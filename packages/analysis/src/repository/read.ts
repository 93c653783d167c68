import { createHash } from "node:crypto";
import { readFile } from "node:fs/promises";
import { basename, dirname, relative } from "node:path";
import { pluralize } from "@bulrush/base";
import { type Problem, type SourcePosition, truncateProblem } from "@bulrush/convert";
import { sameValue } from "@bulrush/model";
import pMap from "p-map";
import {
  EMPTY_MANIFEST,
  isToolPath,
  mayDefineObjects,
  DEFAULT_MAX_FILE_BYTES,
  DEFAULT_MAX_FILES,
  failedManifest,
  FILE_CONCURRENCY,
  isDirectory,
  type ManifestParser,
  type ParsedManifest,
  parseManifest,
  readManifestFile,
  readStream,
} from "@bulrush/datastore/manifests";
import { chooseDefinitions } from "./choose.ts";
import { buildKustomization, KUSTOMIZATION_NAMES } from "./kustomize.ts";
import { readLayout, type Build, type ManifestFile } from "./layout.ts";
import { isPolicyKind, parseRepositoryFile } from "./parse.ts";
import { formatNames, type Repository, type RepositoryOptions, type SkippedInput } from "./repository.ts";

const BUILD_CONCURRENCY = 4;

/**
 * Reads files, directories and standard input ("-") as a policy author keeps them. Builds Kustomize directories, skips
 * Helm charts and other tools' files, and reads workloads as stand-in Pods that have no node, address or unique name
 * yet. Malformed manifests are reported in `problems`.
 *
 * @throws DatastoreError DATASTORE_NOT_FOUND if a path does not exist, or DATASTORE_FAILED if it cannot be accessed.
 */
export async function readRepository(paths: readonly string[], options: RepositoryOptions = {}): Promise<Repository> {
  const reader = new RepositoryReader(options);
  const inputs: (readonly ParsedManifest[])[] = [];
  for (const path of paths) inputs.push(await reader.read(path));
  const chosen = chooseDefinitions(inputs.map((files) => files.flatMap(({ resources }) => resources)));
  return {
    resources: chosen.resources,
    alternatives: chosen.alternatives,
    problems: [...inputs.flat().flatMap(({ problems }) => problems), ...chosen.problems],
    notes: [...reader.notes(), ...chosen.notes],
    skippedPolicies: [...reader.skippedPolicies].sort(),
    skipped: reader.skipped,
  };
}

/** Reads paths, and records what it builds and skips. */
class RepositoryReader {
  readonly skippedPolicies = new Set<string>();
  readonly skipped: SkippedInput[] = [];
  readonly #options: RepositoryOptions;
  readonly #maxBytes: number;
  readonly #foreignKinds: string[] = [];
  readonly #otherFiles = new Set<string>();
  readonly #built: string[] = [];
  readonly #unbuilt: string[] = [];
  readonly #charts: string[] = [];
  readonly #unusedPolicies: string[] = [];

  constructor(options: RepositoryOptions) {
    this.#options = options;
    this.#maxBytes = options.maxFileBytes ?? DEFAULT_MAX_FILE_BYTES;
  }

  async read(path: string): Promise<readonly ParsedManifest[]> {
    if (path === "-")
      return [await readStream(this.#options.stdin ?? process.stdin, this.#maxBytes, this.#parser(false))];
    if (await isDirectory(path)) return this.#readDirectory(path);
    if (KUSTOMIZATION_NAMES.includes(basename(path))) return this.#readDirectory(dirname(path));
    return [await readManifestFile(path, path, this.#maxBytes, this.#parser(false))];
  }

  notes(): readonly string[] {
    // Other projects' policies come first, because their author may expect them to be evaluated.
    const kinds = this.#foreignKinds.toSorted().sort((a, b) => Number(isPolicyKind(b)) - Number(isPolicyKind(a)));
    const skipped = [
      ...(kinds.length > 0 ? [`${pluralize(kinds.length, "object")} of other kinds (${formatNames(kinds)})`] : []),
      ...(this.#otherFiles.size > 0 ? [`${pluralize(this.#otherFiles.size, "file")} without Kubernetes objects`] : []),
    ];
    const note = (names: readonly string[], text: (names: string) => string): readonly string[] =>
      names.length > 0 ? [text(formatNames(names.toSorted()))] : [];
    return [
      ...note(this.#built, (names) => `Built with Kustomize: ${names}`),
      ...note(
        this.#unbuilt,
        (names) =>
          `Skipped Kustomize directories: ${names}. Install kustomize or kubectl, or pipe the built manifests to -f -`,
      ),
      ...note(this.#unusedPolicies, (names) => `Skipped policies that no built kustomization includes: ${names}`),
      ...note(this.#charts, (names) => `Skipped Helm charts: ${names}. Pipe the output of helm template to -f -`),
      ...(skipped.length > 0 ? [`Skipped ${skipped.join(" and ")}`] : []),
    ];
  }

  #parser(isDiscovered: boolean): ManifestParser {
    return (text, file) =>
      parseRepositoryFile(text, file, {
        namespace: this.#options.namespace,
        isDiscovered,
        onSkipped: (kind) => {
          if (kind === undefined) this.#otherFiles.add(file);
          else this.#foreignKinds.push(kind);
        },
      });
  }

  async #readDirectory(root: string): Promise<readonly ParsedManifest[]> {
    const { plain, builds, charts, unused, problems } = await readLayout(
      root,
      this.#options.maxFiles ?? DEFAULT_MAX_FILES,
    );
    for (const { path, inputs } of charts) {
      const name = path;
      this.#charts.push(name);
      this.skipped.push({ path: name, digest: await digestOf(root, inputs) });
      if ((await this.#policyFiles(inputs)).length > 0) this.skippedPolicies.add(name);
    }
    const unusedPolicies = (await this.#policyFiles(unused)).map(({ path }) => path);
    for (const file of await this.#unusedInputs(unused))
      this.skipped.push({ path: file.path, digest: await digestOf(root, [file]) });
    for (const [directory, files] of Map.groupBy(unusedPolicies, (file) => dirname(file)))
      this.#unusedPolicies.push(files.length > 1 ? `${pluralize(files.length, "file")} in ${directory}` : files.join());
    const built = await pMap(builds, (build) => this.#build(build), { concurrency: BUILD_CONCURRENCY });
    const parse: ManifestParser = (text, file) =>
      isToolPath(relative(root, file)) && !mayDefineObjects(text) ? EMPTY_MANIFEST : this.#parser(true)(text, file);
    const read = await pMap(plain, ({ absolute, path }) => readManifestFile(absolute, path, this.#maxBytes, parse), {
      concurrency: FILE_CONCURRENCY,
    });
    return [{ resources: [], problems }, ...built, ...read];
  }

  async #build({ file, inputs }: Build): Promise<ParsedManifest> {
    const name = dirname(file.path);
    const result = await buildKustomization(dirname(file.absolute), this.#options.env ?? process.env);
    if (result === undefined) {
      this.#unbuilt.push(name);
      this.skipped.push({ path: name });
      if ((await this.#policyFiles(inputs)).length > 0) this.skippedPolicies.add(name);
      return EMPTY_MANIFEST;
    }
    if ("error" in result)
      return { resources: [], problems: failedManifest(file.path, result.error).problems.map(truncateProblem) };
    this.#built.push(name);
    const { resources, problems } = this.#parser(false)(result.output, file.path);
    const originals = (await this.#policyFiles(inputs)).flatMap(
      ({ path, text }) => parseManifest(text, path).resources,
    );
    // Lines of the output are not lines of any file. A policy that Kustomize did not patch has its original position.
    const sources = new Map<number, SourcePosition>();
    for (const { resource, source } of resources) {
      const { kind, metadata, spec } = resource;
      const original = originals.find(
        ({ resource: it }) => it.kind === kind && metadata.name.includes(it.metadata.name) && sameValue(it.spec, spec),
      );
      if (original !== undefined) sources.set(source.document, original.source);
    }
    const relocate = <T extends Pick<Problem, "source">>(item: T): T => {
      const document = item.source?.document ?? 0;
      return { ...item, source: { file: file.path, document, line: 0, ...sources.get(document) } };
    };
    return {
      resources: resources.map((entry) => ({ ...relocate(entry), origin: name })),
      problems: problems.map(relocate),
    };
  }

  /** Returns the unused files that are policies, or that belong to a kustomization that was not built. */
  async #unusedInputs(unused: readonly ManifestFile[]): Promise<readonly ManifestFile[]> {
    const policies = new Set((await this.#policyFiles(unused)).map(({ path }) => path));
    const directories = unused.flatMap(({ path }) =>
      KUSTOMIZATION_NAMES.includes(basename(path)) ? dirname(path) : [],
    );
    return unused.filter(({ path }) => policies.has(path) || directories.some((name) => path.startsWith(`${name}/`)));
  }

  /** Returns the files that define a network policy. They need not be valid YAML. */
  async #policyFiles(files: readonly ManifestFile[]): Promise<readonly { path: string; text: string }[]> {
    const found: { path: string; text: string }[] = [];
    for (const { absolute, path } of files)
      await readManifestFile(absolute, path, this.#maxBytes, (text) => {
        if (/(?:^|[{,] ?)"?kind"?: *["']?\w*NetworkPolicy\b/m.test(text)) found.push({ path, text });
        return EMPTY_MANIFEST;
      });
    return found;
  }
}

/** Hashes the relative paths and the contents of files. */
async function digestOf(root: string, files: readonly ManifestFile[]): Promise<string> {
  const hash = createHash("sha256");
  for (const { path } of files) hash.update(`${relative(root, path)}\0`).update(await readFile(path).catch(() => ""));
  return hash.digest("hex");
}
