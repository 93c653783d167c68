import { addMember, compareCodePoints, removeMember } from "@bulrush/base";
import { type ManifestResource, type Problem, type ResourceId, resourceIdOf } from "@bulrush/convert";
import pMap from "p-map";
import type { StoredListRequest } from "../../../api/writer.ts";
import { FILE_CONCURRENCY, type ManifestFile, listManifestFiles } from "../../../manifest/list-files.ts";
import { EMPTY_MANIFEST, type ParsedManifest, parseManifest } from "../../../manifest/parse.ts";
import { readManifestFile } from "../../../manifest/read-file.ts";

export interface IndexLimits {
  readonly maxFiles: number;
  readonly maxFileBytes: number;
}

/**
 * The file that defines a resource. If the definition is malformed, `entry` is undefined and `problem` has the cause.
 */
export type ResourceLocation = { readonly path: string } & (
  | { readonly entry: ManifestResource }
  | { readonly entry: undefined; readonly problem: Problem }
);

/**
 * Maximum number of resource lookups that search the raw manifest text for a name. For more lookups, parsing every file
 * is cheaper.
 */
const MAX_TEXT_SEARCHES = 64;
/** Maximum total length of the cached, unparsed file contents. */
const MAX_CACHED_CHARS = 64 * 1024 * 1024;

/**
 * Maps resources to the manifest files that define them. Parsing 10,000 files takes seconds, so a file is parsed only
 * when it may contain the requested name or when a list needs all files.
 *
 * Invariant: every file is in `#stamps` and in exactly one of `#unparsed` and `#parsed`. `#pathsByResource` and
 * `#pathsWithProblems` cover only parsed files.
 */
export class DirectoryIndex {
  readonly directory: string;
  readonly limits: IndexLimits;
  readonly #stamps = new Map<string, string | undefined>();
  readonly #unparsed = new Map<string, string>();
  readonly #parsed = new Map<string, ParsedManifest>();
  readonly #pathsByResource = new Map<string, Set<string>>();
  readonly #pathsWithProblems = new Set<string>();
  #cachedChars = 0;
  #searches = 0;

  constructor(directory: string, limits: IndexLimits) {
    this.directory = directory;
    this.limits = limits;
  }

  get fileCount(): number {
    return this.#stamps.size;
  }

  /** Rescans the directory and reads the changed files. Rejects if the directory cannot be listed. */
  async refresh(): Promise<void> {
    const { files } = await listManifestFiles(this.directory, this.limits.maxFiles);
    const paths = new Set(files.map(({ path }) => path));
    for (const path of this.#stamps.keys()) if (!paths.has(path)) this.#invalidate(path);
    const changed = files.filter(({ path, stamp }) => this.#stamps.get(path) !== stamp);
    await pMap(changed, (file) => this.#read(file), { concurrency: FILE_CONCURRENCY });
  }

  /** Returns the file's stat fingerprint from when it was read, or undefined if the file is not in the index. */
  stampOf(path: string): string | undefined {
    return this.#stamps.get(path);
  }

  /**
   * Records a file's contents, or its removal if `text` is undefined. `stamp` identifies the version currently on disk.
   */
  setText(path: string, text: string | undefined, stamp: string | undefined): void {
    this.#invalidate(path);
    if (text === undefined) return;
    this.#stamps.set(path, stamp);
    if (this.#cachedChars + text.length <= MAX_CACHED_CHARS) {
      this.#unparsed.set(path, text);
      this.#cachedChars += text.length;
    } else this.#setParsed(path, parseStored(text, path));
  }

  /** Removes a file from the index. */
  #invalidate(path: string): void {
    for (const { resource } of this.#parsed.get(path)?.resources ?? [])
      removeMember(this.#pathsByResource, keyOf(resourceIdOf(resource)), path);
    this.#cachedChars -= this.#unparsed.get(path)?.length ?? 0;
    this.#unparsed.delete(path);
    this.#parsed.delete(path);
    this.#pathsWithProblems.delete(path);
    this.#stamps.delete(path);
  }

  /** Returns the effective definition of a resource, which is the first definition in byte order of path. */
  find(id: ResourceId): ResourceLocation | undefined {
    this.#searches++;
    for (const [path, text] of this.#unparsed) {
      if (this.#searches > MAX_TEXT_SEARCHES || mayContainName(text, id.name)) this.#parse(path, text);
    }
    const key = keyOf(id);
    for (const path of sortPaths(this.#pathsByResource.get(key) ?? [])) {
      const entry = this.#entryAt(path, key);
      if (entry !== undefined) return { path, entry };
    }
    for (const path of sortPaths(this.#pathsWithProblems)) {
      const problem = this.#parsed.get(path)?.problems.find((candidate) => isErrorFor(candidate, id));
      if (problem !== undefined) return { path, entry: undefined, problem };
    }
    return undefined;
  }

  /** Returns a second file that defines a resource, if there is one. Call {@link find} first. */
  duplicateOf(id: ResourceId): string | undefined {
    return sortPaths(this.#pathsByResource.get(keyOf(id)) ?? [])[1];
  }

  /**
   * Yields every resource, in no particular order. If several files define a resource, the first file in path order
   * wins.
   */
  *entries(): Iterable<ManifestResource> {
    for (const [path, text] of this.#unparsed) this.#parse(path, text);
    for (const [key, paths] of this.#pathsByResource) {
      const entry = this.#entryAt(sortPaths(paths)[0] ?? "", key);
      if (entry !== undefined) yield entry;
    }
  }

  /** Returns the parse errors that may hide resources of this kind and namespace. */
  parseErrors({ kind, namespace }: Pick<StoredListRequest, "kind" | "namespace">): readonly Problem[] {
    for (const [path, text] of this.#unparsed) this.#parse(path, text);
    const isRelevant = (problem: Problem): boolean =>
      problem.severity === "error" &&
      (problem.kind === undefined || problem.kind === kind) &&
      (problem.namespace === undefined || namespace === undefined || problem.namespace === namespace);
    return sortPaths(this.#pathsWithProblems).flatMap(
      (path) => this.#parsed.get(path)?.problems.filter(isRelevant) ?? [],
    );
  }

  #entryAt(path: string, key: string): ManifestResource | undefined {
    return this.#parsed.get(path)?.resources.find(({ resource }) => keyOf(resourceIdOf(resource)) === key);
  }

  /** Reads a file into the index. If the file changes during the read, the next refresh detects its new fingerprint. */
  async #read({ path, absolute, stamp }: ManifestFile): Promise<void> {
    const failure = await readManifestFile(absolute, path, this.limits.maxFileBytes, (text) => {
      this.setText(path, text, stamp);
      return EMPTY_MANIFEST;
    });
    if (failure === EMPTY_MANIFEST) return;
    this.#invalidate(path);
    this.#stamps.set(path, stamp);
    this.#setParsed(path, failure);
  }

  #parse(path: string, text: string): void {
    this.#unparsed.delete(path);
    this.#cachedChars -= text.length;
    this.#setParsed(path, parseStored(text, path));
  }

  #setParsed(path: string, parsed: ParsedManifest): void {
    this.#parsed.set(path, parsed);
    if (parsed.problems.length > 0) this.#pathsWithProblems.add(path);
    for (const { resource } of parsed.resources) addMember(this.#pathsByResource, keyOf(resourceIdOf(resource)), path);
  }
}

/** Returns true if the manifest text may contain `name`, either literally or written with escape sequences. */
function mayContainName(text: string, name: string): boolean {
  return text.includes(name) || text.includes("\\");
}

/** Returns true if the problem is an error in the specified resource. */
function isErrorFor(problem: Problem, { kind, namespace, name }: ResourceId): boolean {
  return (
    problem.severity === "error" &&
    problem.kind === kind &&
    problem.name === name &&
    (problem.namespace ?? "default") === (namespace || "default")
  );
}

function keyOf({ apiVersion, kind, namespace, name }: ResourceId): string {
  return `${apiVersion} ${kind} ${namespace}/${name}`;
}

function sortPaths(paths: Iterable<string>): readonly string[] {
  return [...paths].sort(compareCodePoints);
}

/**
 * Parses a manifest, leaving out malformed resources that were repaired in memory for enforcement. The repaired copies
 * differ from the file, so they must not be exported or written back.
 */
function parseStored(text: string, path: string): ParsedManifest {
  const { resources, problems } = parseManifest(text, path);
  return { resources: resources.filter(({ isSalvaged }) => !isSalvaged), problems };
}
