import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { type Clock, decodeText, messageOf } from "@bulrush/base";
import {
  boundedProblems,
  type ConvertedItem,
  formatProblem,
  resourceIdentity,
  keepsLastGood,
  type ManifestResource,
  mergeManifests,
  type Problem,
  storeItems,
  toItem,
} from "@bulrush/convert";
import { isBlocking, type Resource } from "@bulrush/model";
import pMap from "p-map";
import type { FileDatastoreConfig } from "./file-config.ts";
import type { DatastoreContext } from "../../api/context.ts";
import type { DatastoreDriver, ListPage, ListRequest, WatchRequest, WatchStream } from "../../api/driver.ts";
import { DatastoreError } from "../../api/errors.ts";
import {
  FILE_CONCURRENCY,
  type DirectoryListing,
  listManifestFiles,
  type ManifestFile,
} from "../../manifest/list-files.ts";
import type { ParsedManifest } from "../../manifest/parse.ts";
import { refreshListing } from "../../manifest/refresh-listing.ts";
import { DEFAULT_MAX_FILE_BYTES, DEFAULT_MAX_FILES, failedManifest } from "../../manifest/read-file.ts";
import { DirectoryWatcher } from "./directory-watcher.ts";
import { FileStore } from "./file-store.ts";
import { FileWatch } from "./file-watch.ts";
import { Hints } from "./hints.ts";
import { isUnder, ManifestFiles } from "./manifest-files.ts";
import { ManifestReader } from "./manifest-reader.ts";
import { pack, unpack } from "./packed-item.ts";
import { problemLog } from "./problem-log.ts";
import { SavedManifests } from "./saved-manifests.ts";
import { ScanSchedule } from "./scan-schedule.ts";

const DEFAULT_RESCAN_INTERVAL_MS = 5000;
const DEFAULT_DEBOUNCE_MS = 20;
/** The grace period before a missing file is treated as deleted, as a multiple of the debounce time. */
const REMOVAL_FACTOR = 5;
const PAGE_ITEMS = 500;
/** Maximum number of problems reported across all files. */
const MAX_PROBLEMS = 1000;
/** A larger file is not checked for being blank, so it never counts as truncated. */
const MAX_BLANK_BYTES = 4096;

/**
 * A datastore driver for a directory of manifests.
 *
 * A scan lists the files, reads changed files once they have settled, merges their resources and updates the store that
 * serves lists and watches. Scans run after `fs.watch` events, when a pending file is ready, and periodically.
 *
 * If a directory cannot be listed, a file cannot be read or a resource is invalid, its last good version stays in
 * effect, and the error is reported.
 */
export class FileDriver implements DatastoreDriver {
  readonly type = "file";
  readonly usePodCIDR: boolean;
  readonly #config: FileDatastoreConfig;
  readonly #clock: Clock;
  readonly #logProblems: (problems: readonly Problem[]) => void;
  readonly #context: DatastoreContext;
  readonly #store = new FileStore();
  readonly #files: ManifestFiles;
  readonly #saved: SavedManifests;
  readonly #reader: ManifestReader;
  readonly #watcher: DirectoryWatcher;
  readonly #schedule: ScanSchedule;
  readonly #items = new WeakMap<object, ConvertedItem | undefined>();
  readonly #hints = new Hints();
  readonly #rescanIntervalMs: number;
  /** The latest file listing, including incremental updates. Undefined while the directory cannot be listed. */
  #listing: DirectoryListing | undefined;
  #listedAtMs = 0;
  /** The version of `#files` that was last applied to the store, and the problems found in that version. */
  #stored: { readonly version: number; readonly problems: readonly Problem[] } | undefined;
  #problems: readonly Problem[] = [];
  #scanError: DatastoreError | undefined;
  #hasScanned = false;

  constructor(config: FileDatastoreConfig, context: DatastoreContext) {
    this.#config = config;
    this.usePodCIDR = config.usePodCIDR ?? false;
    this.#clock = context.clock;
    this.#logProblems = problemLog(context.logger);
    this.#context = context;
    const { debounceMs = DEFAULT_DEBOUNCE_MS, rescanIntervalMs = DEFAULT_RESCAN_INTERVAL_MS } = config;
    this.#files = new ManifestFiles({ settleMs: debounceMs, removalMs: debounceMs * REMOVAL_FACTOR });
    this.#schedule = new ScanSchedule(this.#clock, { debounceMs, rescanIntervalMs }, () => this.#scan());
    this.#rescanIntervalMs = rescanIntervalMs;
    const { directory, stateDirectory, keepsLastPolicy: isInherited } = config;
    this.#saved = new SavedManifests({
      directory,
      stateDirectory,
      isInherited,
      onProblems: () => this.#schedule.hint(),
    });
    this.#watcher = new DirectoryWatcher((path) => {
      if (this.#hints.add(path)) this.#schedule.hint();
    });
    const { maxFileBytes = DEFAULT_MAX_FILE_BYTES } = config;
    this.#reader = new ManifestReader({ clock: this.#clock, maxFileBytes, onReady: () => this.#schedule.hint() });
  }

  /** Runs the initial scan. A scan failure is not thrown here; `list` reports it. */
  async start(): Promise<void> {
    await this.#schedule.start();
  }

  async *list({ kind, signal, name }: ListRequest): AsyncIterable<ListPage> {
    await this.#schedule.start();
    signal.throwIfAborted();
    if (!this.#hasScanned && this.#scanError !== undefined) throw this.#scanError;
    const listRevision = this.#store.revision;
    const items = this.#store.list(kind).filter((item) => name === undefined || item.name === name);
    for (let i = 0; i === 0 || i < items.length; i += PAGE_ITEMS)
      yield { items: items.slice(i, i + PAGE_ITEMS).map(unpack), revision: listRevision };
  }

  watch(request: WatchRequest): Promise<WatchStream> {
    return Promise.resolve(new FileWatch(this.#store, request));
  }

  async probe(): Promise<void> {
    await this.#schedule.start();
    if (this.#scanError !== undefined) throw this.#scanError;
  }

  problems(): readonly Problem[] {
    return this.#problems;
  }

  async close(): Promise<void> {
    this.#watcher.close();
    this.#reader.close();
    await this.#schedule.stop();
    await this.#saved.flush();
  }

  /**
   * Reads changed manifest files. If some may still be changing, returns the milliseconds until they should be checked
   * again.
   */
  async #scan(): Promise<number | undefined> {
    let listing: DirectoryListing;
    try {
      listing = this.#listing = await this.#listFiles();
    } catch (error) {
      this.#listing = undefined;
      this.#scanFailed(error);
      return undefined;
    }
    this.#scanError = undefined;
    this.#watcher.setDirectories(listing.directories);
    await this.#saved.identify();
    if (!this.#hasScanned)
      for (const error of await this.#saved.load()) this.#context.logger?.warn("Ignoring a saved manifest", { error });
    const isEmptied = this.#config.keepsLastPolicy && listing.files.every(({ bytes }) => bytes === 0);
    const emptied = isEmptied ? this.#saved.paths().filter((path) => !listing.files.some((f) => f.path === path)) : [];
    const unreachable = [...listing.inaccessible, ...emptied];
    const { read, recheckMs } = this.#files.update(listing.files, this.#clock.monotonicMs(), unreachable);
    if (!this.#hasScanned) this.#restore(unreachable);
    this.#reader.retain(new Set(listing.files.map(({ path }) => path)));
    await pMap(
      read.toSorted((a, b) => a.bytes - b.bytes),
      async (file) => {
        // The initial scan waits until large manifests are parsed, so that the first list includes every resource.
        const parsed = await this.#reader.read(file, !this.#hasScanned);
        if (parsed === undefined) this.#files.postpone(file);
        else if (parsed.resources.length === 0 && (await this.#isTruncated(file)))
          this.#setContents(file, failedManifest(file.path, "The file is empty"));
        else this.#setContents(file, parsed);
      },
      { concurrency: FILE_CONCURRENCY },
    );
    const problems = this.#update();
    void this.#saved.flush();
    this.#hasScanned = true;
    const ofDirectory = emptied.length > 0 ? [this.#directoryProblem("The directory has no manifests")] : [];
    const all = [...ofDirectory, ...listing.problems, ...problems, ...this.#saved.problems()];
    this.#setProblems(boundedProblems(all, MAX_PROBLEMS));
    return recheckMs;
  }

  /** Blank files count, because `echo "$UNSET" >FILE` writes a newline. */
  async #isTruncated({ path, absolute, bytes }: ManifestFile): Promise<boolean> {
    if (!this.#config.keepsLastPolicy || bytes > MAX_BLANK_BYTES || this.#saved.get(path).length === 0) return false;
    return (await readFile(absolute).then(decodeText, () => "")).trim() === "";
  }

  /** Applies the saved versions of the files that the first listing could not reach. */
  #restore(unreachable: readonly string[]): void {
    for (const path of this.#saved.paths())
      if (isUnder(path, unreachable))
        this.#setContents({ path, stamp: "", bytes: 0 }, failedManifest(path, "Cannot access the file"));
  }

  /**
   * Applies a file's new contents and saves the result. An invalid resource keeps its last good version. If the file has
   * an error, its readable resources take effect, but no resource is deleted.
   */
  #setContents(file: Omit<ManifestFile, "absolute">, parsed: ParsedManifest): void {
    const isInvalid = ({ resource }: ManifestResource): boolean => keepsLastGood(this.#itemOf(resource));
    const hasErrors = parsed.problems.some(({ severity }) => severity === "error");
    const saved = hasErrors || parsed.resources.some(isInvalid) ? this.#saved.get(file.path) : [];
    // Of two definitions, the first is in effect.
    const missing = new Map(saved.toReversed().map((entry) => [resourceIdentity(entry.resource), entry]));
    const versions = parsed.resources.map((written) => {
      const earlier = missing.get(resourceIdentity(written.resource));
      missing.delete(resourceIdentity(written.resource));
      return { written, used: earlier && isInvalid(written) && !isInvalid(earlier) ? earlier : written };
    });
    const kept = hasErrors ? [...missing.values()].reverse() : [];
    for (const entry of kept) versions.push({ written: entry, used: entry });
    this.#saved.set(
      file.path,
      versions.map(({ used }) => used),
    );
    const effect = "keeping the last valid contents of the file";
    this.#files.setContents(file, {
      resources: versions.map(({ written, used }) => this.#convert(written, used.resource)),
      problems: parsed.problems.map((problem) =>
        problem.severity === "error" && saved.length > 0 ? { ...problem, effect } : problem,
      ),
    });
  }

  /** Lists the manifest files. Checks only the changed paths if they are known and no periodic full scan is due. */
  async #listFiles(): Promise<DirectoryListing> {
    const { directory, maxFiles = DEFAULT_MAX_FILES } = this.#config;
    const hints = this.#hints.take();
    const isFullScanDue = this.#clock.monotonicMs() - this.#listedAtMs >= this.#rescanIntervalMs;
    if (hints !== undefined && this.#listing !== undefined && !isFullScanDue) {
      const waiting = [...this.#files.waiting].map((path) => join(directory, path));
      const listing = await refreshListing(directory, this.#listing, hints, waiting);
      if (listing !== undefined && listing.files.length <= maxFiles) return listing;
    }
    this.#listedAtMs = this.#clock.monotonicMs();
    return listManifestFiles(directory, maxFiles);
  }

  /** Applies the file contents to the store if they have changed, and returns the current problems. */
  #update(): readonly Problem[] {
    const { version } = this.#files;
    if (this.#stored?.version === version) return this.#stored.problems;
    for (const path of this.#saved.paths()) if (!this.#files.has(path)) this.#saved.set(path, []);
    const merged = mergeManifests(this.#files.contents());
    const { items, problems } = storeItems(merged.resources, (resource) => this.#itemOf(resource));
    this.#store.replaceAll(items);
    this.#stored = { version, problems: [...this.#files.problems(), ...merged.problems, ...problems] };
    return this.#stored.problems;
  }

  #scanFailed(error: unknown): void {
    const message = messageOf(error);
    this.#scanError = new DatastoreError(message, {
      code: "DATASTORE_FAILED",
      op: "List manifests",
      cause: error,
      data: { directory: this.#config.directory },
    });
    this.#setProblems([this.#directoryProblem(message), ...this.#files.problems()]);
  }

  #directoryProblem(message: string): Problem {
    const source = { file: this.#config.directory, document: 0, line: 0 };
    const effect = this.#hasScanned ? "keeping the last valid contents" : "no manifests are loaded";
    return { severity: "error", message, source, effect };
  }

  /**
   * Converts a manifest resource to a datastore item and caches the item. Returns a stub with only the resource's type,
   * name and namespace, so that the full parsed resource can be garbage collected.
   *
   * @param used The resource itself, or its last good version.
   */
  #convert({ resource, source }: ManifestResource, used: Resource): ManifestResource {
    const { apiVersion, kind } = resource;
    const { name, namespace } = resource.metadata;
    const identity = { apiVersion, kind, metadata: { name, ...(namespace !== undefined && { namespace }) } };
    const item = this.#itemOf(used);
    const issues = [...(this.#itemOf(resource)?.issues ?? []), ...(item?.issues?.filter(isBlocking) ?? [])];
    this.#items.set(identity, item && pack(used === resource ? item : { ...item, issues, isLastGood: true }));
    return { resource: identity, source };
  }

  /** Converts a resource, caching by object identity because unchanged files return the same objects. */
  #itemOf(resource: Resource): ConvertedItem | undefined {
    if (!this.#items.has(resource)) this.#items.set(resource, toItem(resource, this.#config));
    return this.#items.get(resource);
  }

  #setProblems(problems: readonly Problem[]): void {
    const before = new Set(this.#problems.map(formatProblem));
    if (problems.length === before.size && problems.every((problem) => before.has(formatProblem(problem)))) return;
    this.#problems = problems;
    this.#logProblems(problems);
    this.#context.onProblems?.(problems);
  }
}
