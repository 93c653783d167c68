import { hash } from "node:crypto";
import { promises as fs } from "node:fs";
import { join, resolve } from "node:path";
import { deserialize, serialize } from "node:v8";
import { gunzipSync, gzipSync } from "node:zlib";
import { ignoreMissing, messageOf, setOrDelete } from "@bulrush/base";
import type { ManifestResource, Problem } from "@bulrush/convert";
import pMap from "p-map";
import { FILE_CONCURRENCY } from "../../manifest/list-files.ts";
import { isTemporary, writeAtomically } from "./write/atomic-write.ts";

/** Maximum total size of the saved versions after compression, in memory and on disk. */
const MAX_SAVED_BYTES = 256 * 1024 * 1024;

/** The contents of a saved version. V8's format keeps the values that JSON would change, such as Infinity. */
type Saved = readonly [path: string, resources: readonly ManifestResource[], origin: string];

export interface SavedManifestsOptions {
  /** The directory of manifests. Each one has its own subdirectory of `stateDirectory`. */
  readonly directory: string;
  /** If undefined, nothing is written, and the versions last only as long as the process. */
  readonly stateDirectory: string | undefined;
  /** Whether a directory that replaces the one at the path inherits its versions. Defaults to false. */
  readonly isInherited?: boolean | undefined;
  /** Called when `problems` may have changed. */
  readonly onProblems: () => void;
  readonly maxBytes?: number;
}

/**
 * Holds the last good version of each manifest file, and copies it to a state directory in the background. Resources are
 * saved as they were written, so a later process validates and converts them with its own settings. No method throws.
 *
 * Invariant: the state directory equals `#versions`, except for the paths in `#unsaved`.
 */
export class SavedManifests {
  readonly #options: SavedManifestsOptions;
  readonly #directory: string | undefined;
  /** The compressed versions by path, as Latin-1 strings, which need less memory than small buffers. */
  readonly #versions = new Map<string, string>();
  readonly #unsaved = new Set<string>();
  /** The files whose version did not fit. */
  readonly #omitted = new Set<string>();
  #origin = "";
  #bytes = 0;
  #failure: string | undefined;
  #writing: Promise<void> | undefined;

  constructor(options: SavedManifestsOptions) {
    const { directory, stateDirectory } = options;
    this.#options = options;
    this.#directory = stateDirectory && join(stateDirectory, nameOf(resolve(directory)));
  }

  /**
   * Notes which directory is at the path now. Call before `load` and `set`. A path with a symbolic link always counts
   * as the same directory, because deployment tools move such a link to each new release.
   */
  async identify(): Promise<void> {
    const path = resolve(this.#options.directory);
    const found = await Promise.all([fs.realpath(path), fs.stat(path, { bigint: true })]).catch(() => undefined);
    // Inode numbers are reused, and some file systems change them at each mount.
    if (found) this.#origin = found[0] === path ? String(found[1].birthtimeNs || found[1].ino) : "link";
  }

  /** Reads the versions that an earlier process saved. Removes those that cannot be used, and returns the reasons. */
  async load(): Promise<string[]> {
    const directory = this.#directory;
    const problems: string[] = [];
    if (directory === undefined) return problems;
    const read = async (name: string): Promise<void> => {
      const file = join(directory, name);
      try {
        if (isTemporary(name)) return await fs.rm(file, { force: true });
        const bytes = await fs.readFile(file);
        const [path, , origin] = decode(bytes);
        if (origin !== this.#origin && !this.#options.isInherited)
          throw new Error("The directory of manifests has been replaced");
        this.#put(path, bytes.toString("latin1"));
      } catch (error) {
        problems.push(`${file}: ${messageOf(error)}`);
        await fs.rm(file).catch(() => {});
      }
    };
    // `flush` reports a directory that cannot be used.
    await pMap(await fs.readdir(directory).catch(() => []), read, { concurrency: FILE_CONCURRENCY });
    return problems;
  }

  paths(): string[] {
    return [...this.#versions.keys(), ...this.#omitted];
  }

  get(path: string): readonly ManifestResource[] {
    const version = this.#versions.get(path);
    return version === undefined ? [] : decode(Buffer.from(version, "latin1"))[1];
  }

  /** Replaces a file's version, or drops it if there are no `resources`. Call `flush` to write the change. */
  set(path: string, resources: readonly ManifestResource[]): void {
    const saved: Saved = [path, resources, this.#origin];
    const version = resources.length === 0 ? undefined : gzipSync(serialize(saved), { level: 1 }).toString("latin1");
    const current = this.#versions.get(path);
    const { maxBytes = MAX_SAVED_BYTES } = this.#options;
    const fits = this.#bytes - (current?.length ?? 0) + (version?.length ?? 0) <= maxBytes;
    if (fits) this.#omitted.delete(path);
    else this.#omitted.add(path);
    if (version === current) return;
    this.#put(path, fits ? version : undefined);
    if (this.#directory !== undefined) this.#unsaved.add(path);
  }

  /** Writes the pending changes, including those that failed before. Resolves when it has tried each once. */
  flush(): Promise<void> {
    if (this.#writing === undefined && this.#unsaved.size > 0)
      this.#writing = this.#write().finally(() => (this.#writing = undefined));
    return this.#writing ?? Promise.resolve();
  }

  problems(): Problem[] {
    const warning = (file: string, cause: string): Problem => ({
      severity: "warning",
      message: `Cannot save the last good version: ${cause}`,
      source: { file, document: 0, line: 0 },
      effect: "an invalid file will not keep it across a restart",
    });
    const problems = [...this.#omitted].map((path) =>
      warning(path, "the saved versions have reached their size limit"),
    );
    if (this.#failure)
      problems.push(warning(this.#options.directory, `${this.#failure}. Set StateDir to a writable directory`));
    return problems;
  }

  #put(path: string, version: string | undefined): void {
    this.#bytes += (version?.length ?? 0) - (this.#versions.get(path)?.length ?? 0);
    setOrDelete(this.#versions, path, version);
  }

  async #write(): Promise<void> {
    const directory = this.#directory as string;
    const failed = new Set<string>();
    let failure: string | undefined;
    const fail = (error: unknown): void => {
      // The message of a system error names a temporary file, and would make each attempt a new problem.
      failure ??= `${(error as NodeJS.ErrnoException).code ?? messageOf(error)} in ${directory}`;
    };
    await fs.mkdir(directory, { recursive: true, mode: 0o700 }).catch(fail);
    // The iterator also visits the paths that change while it runs.
    for (const path of failure === undefined ? this.#unsaved : []) {
      this.#unsaved.delete(path);
      const file = join(directory, nameOf(path));
      const version = this.#versions.get(path);
      try {
        if (version === undefined) await writeAtomically(file, undefined).catch(ignoreMissing);
        else await writeAtomically(file, Buffer.from(version, "latin1"));
      } catch (error) {
        fail(error);
        failed.add(path);
        // An outdated version could allow what the file has since denied.
        await fs.rm(file).catch(() => {});
      }
    }
    for (const path of failed) this.#unsaved.add(path);
    if (failure === this.#failure) return;
    this.#failure = failure;
    this.#options.onProblems();
  }
}

function nameOf(path: string): string {
  return hash("sha256", path).slice(0, 32);
}

/** Throws if the checksum or the format is wrong. */
function decode(bytes: Uint8Array): Saved {
  return deserialize(gunzipSync(bytes)) as Saved;
}
