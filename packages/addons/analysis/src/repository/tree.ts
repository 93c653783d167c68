import { hash } from "node:crypto";
import {
  closeSync,
  constants,
  existsSync,
  fstatSync,
  openSync,
  readFileSync,
  readlinkSync,
  readSync,
  realpathSync,
  statSync,
} from "node:fs";
import { join, relative } from "node:path";
import { decodeText, getOrInsert, pushAll } from "@bulrush/base";
import type { Problem } from "@bulrush/convert";
import {
  DEFAULT_MAX_FILE_BYTES,
  DEFAULT_MAX_FILES,
  EMPTY_MANIFEST,
  failedManifest,
  hasManifestExtension,
  isToolPath,
  readManifestFile,
  walkDirectory,
} from "@bulrush/datastore/manifests";
import { readYamlDocuments } from "@bulrush/kube/yaml";
import { type JsonObject, plainDataIssue } from "@bulrush/model";
import { ancestorsOf, type IgnoreTest, ignoreTest, readIgnoreRules } from "./ignore.ts";
import { objectAt } from "./object-at.ts";
import type { RepositoryOptions, Skip, SkipReason } from "./repository.ts";

/** Most files fit into this buffer, and are read with three system calls. */
const SMALL_FILE = Buffer.alloc(64 * 1024);
/** Larger files are read again instead of being kept in memory. */
const MAX_KEPT_BYTES = 256 * 1024;

/** Returns whether an absolute path is a directory or lies below it. */
export function isInDirectory(directory: string, path: string): boolean {
  return path === directory || path.startsWith(directory.endsWith("/") ? directory : `${directory}/`);
}

/** Resolves the links in a path. Returns undefined if the path does not exist. */
export function realPath(path: string): string | undefined {
  try {
    return realpathSync.native(path);
  } catch {
    return undefined;
  }
}

/** Returns whether a path without links is a directory. */
export function isDirectory(path: string): boolean {
  return statSync(path).isDirectory();
}

/** Returns the nearest of the directories that are a path or contain it. */
export function nearest(directories: { has(path: string): boolean }, path: string): string | undefined {
  if (directories.has(path)) return path;
  if (path.length <= 1) return undefined;
  const parent = path.slice(0, Math.max(1, path.lastIndexOf("/")));
  return nearest(directories, parent);
}

/** Hashes JSON data. */
export function digestOf(...values: readonly unknown[]): string {
  return hash("sha256", JSON.stringify(values));
}

/** The files in and around one directory of the input. Methods take and return absolute paths. */
export class Tree {
  readonly root: string;
  /** The root of the Git working tree, if there is one. */
  readonly top: string | undefined;
  readonly options: RepositoryOptions;
  /** The directories that could not be listed. */
  readonly problems: Problem[] = [];
  /** The entries that listing left out, by file. */
  readonly skipped: Map<string, Skip> = new Map();
  /** The targets of the links to directories, by relative path. */
  readonly links: Map<string, string> = new Map();
  readonly #input: string;
  readonly #excludes: IgnoreTest;
  readonly #ignores: IgnoreTest;
  readonly #wasIgnored: IgnoreTest;
  readonly #cache: Map<string, unknown>;
  readonly #texts = new Map<string, string>();
  readonly #digests = new Map<string, string>();
  #entries: ReadonlyMap<string, boolean> = new Map();

  /**
   * @param input The directory as the user wrote it.
   * @param index Its position among the paths, which selects its entry of `options.ignore`.
   * @param cache Shared by the two copies of a repository, so that equal texts are parsed once.
   */
  constructor(input: string, index: number, options: RepositoryOptions, cache: Map<string, unknown>) {
    this.root = realPath(input) ?? input;
    this.top = ancestorsOf(this.root).find((it) => existsSync(join(it, ".git")));
    this.options = options;
    this.#input = input;
    this.#cache = cache;
    this.#excludes = ignoreTest(options.exclude?.join("\n") ?? "");
    this.#ignores = options.ignore?.[index]?.proposed ?? readIgnoreRules(input).ignores;
    this.#wasIgnored = options.ignore?.[index]?.baseline ?? this.#ignores;
  }

  /** Returns the tree of a directory, which is created once for each cache. */
  static of(input: string, index: number, options: RepositoryOptions, cache: Map<string, unknown>): Tree {
    return getOrInsert(cache, `tree ${index} ${input}`, () => new Tree(input, index, options, cache)) as Tree;
  }

  /** Computes a value once. `key` must cover everything that the value depends on. */
  once<T>(key: string, compute: () => T): T {
    return getOrInsert(this.#cache, key, compute) as T;
  }

  /** Returns a path relative to the root, which is the same in another copy of the repository. */
  id(path: string): string {
    return isInDirectory(this.root, path) && this.root !== "/"
      ? path.slice(this.root.length + 1)
      : relative(this.root, path);
  }

  /**
   * Resolves the links in a path that a file in the directory `base` names. Returns undefined if it does not exist or a
   * renderer must not read it. Without Git the extent of the repository is unknown, so a base or chart may be anywhere.
   */
  resolve(path: string, base: string): string | undefined {
    const real = this.realPath(path);
    if (real === undefined || /\/\.git(?:\/|$)/.test(real)) return undefined;
    if (isInDirectory(this.top ?? this.root, real)) return real;
    const hasLinks = real !== path;
    if (this.top !== undefined || hasLinks) return undefined;
    return isInDirectory(base, real) || isDirectory(real) ? real : undefined;
  }

  /** Like {@link realPath}, but needs no system call for what was listed. */
  realPath(path: string): string | undefined {
    return this.#entries.has(path) ? path : realPath(path);
  }

  /** Like {@link isDirectory}, but needs no system call for what was listed. */
  isDirectory(path: string): boolean {
    return this.#entries.get(path) ?? isDirectory(path);
  }

  /** Lists all entries below a directory whose path has no links. */
  walk(directory: string): ReturnType<typeof walkDirectory> {
    const walk = this.once(`walk ${directory}`, () => walkDirectory(directory));
    if (directory === this.root) this.#entries = walk.entries;
    return walk;
  }

  /** Returns a path as the user would type it. */
  name(path: string): string {
    return join(this.#input, this.id(path));
  }

  /** Returns whether a file is hidden or in `node_modules`. */
  isToolFile(file: string): boolean {
    return isToolPath(this.id(file));
  }

  /** Lists the files below a directory that are not ignored. Throws a DatastoreError if it cannot be listed. */
  list(directory: string): readonly string[] {
    const walk = this.walk(directory);
    const files: string[] = [];
    for (const file of walk.files) {
      const path = this.id(file);
      if (this.#isExcluded(path)) continue;
      if (!this.#ignores(path)) files.push(file);
      else if (!this.#wasIgnored(path))
        this.skipped.set(file, { ...this.skip(file, "ignored"), policy: () => [this.digest(file)] });
    }
    for (const link of walk.links) this.links.set(this.id(link), readlinkSync(link));
    for (const link of walk.links)
      if (!this.isToolFile(link) && !isInDirectory(this.root, realPath(link) ?? "") && !this.#isHidden(link))
        this.skipped.set(link, {
          ...this.skip(link, "link", [], readlinkSync(link)),
          policy: () => [readlinkSync(link)],
        });
    const isTooLarge =
      files.filter((file) => hasManifestExtension(file) && !this.isToolFile(file)).length > DEFAULT_MAX_FILES;
    const tooLarge = isTooLarge ? failedManifest(directory, `More than ${DEFAULT_MAX_FILES} files`).problems : [];
    for (const { source, message } of [...walk.problems, ...tooLarge]) {
      const path = source?.file ?? directory;
      if (this.#isHidden(path)) continue;
      pushAll(this.problems, failedManifest(this.name(path), message).problems);
      this.skipped.set(path, { id: path, path: this.name(path), reason: "unreadable" });
    }
    return isTooLarge ? [] : files;
  }

  #isExcluded(path: string): boolean {
    return this.#excludes(path.replace(/^(?:\.\.\/)+/, ""));
  }

  #isHidden(directory: string): boolean {
    const path = `${this.id(directory)}/`;
    return this.#isExcluded(path) || (this.#ignores(path) && this.#wasIgnored(path));
  }

  /** Returns the text of a file, or "" and the reason why it cannot be read. */
  async read(file: string): Promise<{ readonly text: string; readonly problems: readonly Problem[] }> {
    let text = "";
    const { problems } = await readManifestFile(file, this.name(file), DEFAULT_MAX_FILE_BYTES, (read) => {
      text = read;
      return EMPTY_MANIFEST;
    });
    return { text, problems };
  }

  /** Returns the text of a file to search in, or "" if it is too large or cannot be read. */
  text(file: string): string {
    const known = this.#texts.get(file);
    if (known !== undefined) return known;
    let bytes = SMALL_FILE.subarray(0, 0);
    let fd: number | undefined;
    try {
      // Reading a device or a pipe may never end.
      fd = openSync(file, constants.O_RDONLY | constants.O_NONBLOCK);
      bytes = SMALL_FILE.subarray(0, readSync(fd, SMALL_FILE, 0, SMALL_FILE.length, 0));
      if (bytes.length === SMALL_FILE.length && fstatSync(fd).size > 0) bytes = readFileSync(fd);
    } catch {
      // Rendering reports the file.
    }
    if (fd !== undefined) closeSync(fd);
    const text = bytes.length > DEFAULT_MAX_FILE_BYTES ? "" : decodeText(bytes);
    const id = this.id(file);
    const read = () => ({ text, digest: `${id} ${hash("sha256", bytes, "base64")}` });
    // The other copy usually has the same text, and comparing is cheaper than hashing. Decoding can lose bytes.
    const isKept =
      bytes.length < MAX_KEPT_BYTES && !text.includes("\ufffd") && Buffer.byteLength(text) === bytes.length;
    const other = isKept ? this.once(`text ${id}`, read) : undefined;
    const own = other?.text === text ? other : read();
    this.#digests.set(file, own.digest);
    if (isKept) this.#texts.set(file, own.text);
    return own.text;
  }

  /** Returns a string that changes if the name or the content of a file does. */
  digest(file: string): string {
    if (!this.#digests.has(file)) this.text(file);
    return this.#digests.get(file) ?? "";
  }

  /** Parses YAML. Returns no document if one is malformed. */
  documents(text: string): readonly JsonObject[] {
    return this.once(`yaml ${hash("sha256", text)}`, () => documentsOf(text));
  }

  /** Describes a skipped file or directory, which changes if `extra` or one of `files` does. */
  skip(path: string, reason: SkipReason, files: readonly string[] = [path], extra?: unknown): Skip {
    const digest = digestOf(
      this.id(path),
      extra,
      files.map((file) => this.digest(file)),
    );
    return { id: this.id(path), path: this.name(path), reason, digest };
  }
}

/** Returns the documents of a YAML text that are objects, or none if any document is malformed. */
export function documentsOf(text: string): readonly JsonObject[] {
  const documents = readYamlDocuments(text);
  const isValid = documents.every((it) => "value" in it && plainDataIssue(it.value, 100) === undefined);
  if (!isValid) return [];
  const objects = documents.map((document) => objectAt(document, "value"));
  return objects.filter((object) => Object.keys(object).length > 0);
}
