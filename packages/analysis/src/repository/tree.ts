import { createHash } from "node:crypto";
import { createReadStream, promises as fs, realpathSync } from "node:fs";
import { join, relative } from "node:path";
import { getOrInsert, pushAll } from "@bulrush/base";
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
import { type IgnoreTest, ignoreTest, readIgnoreRules } from "./ignore.ts";
import type { RepositoryOptions, SkippedInput, SkipReason } from "./repository.ts";

/** Returns whether an absolute path is a directory or lies below it. */
export function isWithin(directory: string, path: string): boolean {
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

/** The files in and around one directory of the input. Methods take and return absolute paths. */
export class Tree {
  readonly root: string;
  /** The directories that could not be listed. */
  readonly problems: Problem[] = [];
  /** The entries that listing left out, by file. */
  readonly skipped: Map<string, SkippedInput> = new Map();
  readonly #input: string;
  readonly #options: RepositoryOptions;
  readonly #excludes: IgnoreTest;
  readonly #ignores: IgnoreTest;
  readonly #wasIgnored: IgnoreTest;
  readonly #listings = new Map<string, Promise<readonly string[]>>();

  /**
   * @param input The directory as the user wrote it.
   * @param index Its position among the paths, which selects its entry of `options.ignore`.
   */
  constructor(input: string, index: number, options: RepositoryOptions) {
    this.root = realPath(input) ?? input;
    this.#input = input;
    this.#options = options;
    this.#excludes = ignoreTest(options.exclude?.join("\n") ?? "");
    this.#ignores = options.ignore?.[index]?.proposed ?? readIgnoreRules(input).ignores;
    this.#wasIgnored = options.ignore?.[index]?.baseline ?? this.#ignores;
  }

  /** Returns a path as the user would type it. */
  name(path: string): string {
    return join(this.#input, relative(this.root, path));
  }

  /** Returns whether a file is hidden or in `node_modules`. */
  isToolFile(file: string): boolean {
    return isToolPath(relative(this.root, file));
  }

  /** Lists the files below a directory that are not ignored. Throws a DatastoreError if it cannot be listed. */
  list(directory: string): Promise<readonly string[]> {
    return getOrInsert(this.#listings, directory, () => this.#list(directory));
  }

  async #list(directory: string): Promise<readonly string[]> {
    const walk = await walkDirectory(directory);
    const files: string[] = [];
    for (const file of walk.files) {
      const path = relative(this.root, file);
      if (this.#isExcluded(path)) continue;
      if (!this.#ignores(path)) files.push(file);
      else if (!this.#wasIgnored(path)) this.skipped.set(file, await this.skip(file, "ignored"));
    }
    for (const link of walk.links)
      if (!this.isToolFile(link) && !isWithin(this.root, realPath(link) ?? "") && !this.#isHidden(link))
        this.skipped.set(link, { ...(await this.skip(link, "link")), digest: await fs.readlink(link) });
    const { maxFiles = DEFAULT_MAX_FILES } = this.#options;
    const isTooLarge = files.filter((file) => hasManifestExtension(file) && !this.isToolFile(file)).length > maxFiles;
    const tooLarge = isTooLarge ? failedManifest(directory, `More than ${maxFiles} files`).problems : [];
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
    const path = `${relative(this.root, directory)}/`;
    return this.#isExcluded(path) || (this.#ignores(path) && this.#wasIgnored(path));
  }

  /** Returns the text of a file, or "" and the reason why it cannot be read. */
  async read(file: string): Promise<{ readonly text: string; readonly problems: readonly Problem[] }> {
    let text = "";
    const { maxFileBytes = DEFAULT_MAX_FILE_BYTES } = this.#options;
    const { problems } = await readManifestFile(file, this.name(file), maxFileBytes, (read) => {
      text = read;
      return EMPTY_MANIFEST;
    });
    return { text, problems };
  }

  /** Describes a skipped file or directory, which changes if the name or the content of one of `files` does. */
  async skip(path: string, reason: SkipReason, files: readonly string[] = [path]): Promise<SkippedInput> {
    const hash = createHash("sha256");
    for (const file of files) {
      const stat = await fs.stat(file).catch(() => undefined);
      const size = stat?.isFile() ? stat.size : 0;
      hash.update(`${relative(this.root, file)}\0${size}\0`);
      const chunks = size > 0 ? createReadStream(file, { end: size - 1 }) : undefined;
      await chunks?.forEach((chunk: Buffer) => void hash.update(chunk)).catch(() => hash.update("unreadable"));
    }
    return { id: relative(this.root, path), path: this.name(path), reason, digest: hash.digest("hex") };
  }
}
