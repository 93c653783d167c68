import { promises as fs } from "node:fs";
import { basename, relative } from "node:path";
import { pushAll } from "@bulrush/base";
import {
  resourceIdentity,
  type ManifestResource,
  mergeManifests,
  type Problem,
  problemOf,
  resourceIdOf,
} from "@bulrush/convert";
import { isObject, sameValue, warningAt } from "@bulrush/model";
import pMap from "p-map";
import { hasManifestExtension, isToolPath, kubectlItemsOf, mayDefineObjects, walkDirectory } from "./kubectl.ts";
import { asDatastoreError, FILE_CONCURRENCY, listManifestFiles, type ManifestFile } from "./list-files.ts";
import {
  EMPTY_MANIFEST,
  type ManifestObject,
  type ParsedManifest,
  parseManifest,
  readManifestObject,
} from "./parse.ts";
import {
  DEFAULT_MAX_FILE_BYTES,
  DEFAULT_MAX_FILES,
  failedManifest,
  type ManifestParser,
  readManifestFile,
  readStream,
} from "./read-file.ts";

/**
 * The loaded resources, without duplicates and sorted by file path in byte order and then by position, and any problems.
 * An invalid file or object does not affect the other resources.
 */
export type LoadedManifests = ParsedManifest;

/** Options for {@link loadManifests}. Exceeding a limit is reported in `problems` instead of thrown. */
export interface LoadOptions {
  /** Maximum size of a manifest file. Defaults to 16 MiB. */
  readonly maxFileBytes?: number;
  /** Maximum number of manifest files. Defaults to 20,000. */
  readonly maxFiles?: number;
  /** The namespace of namespaced objects that have none. Defaults to `default`. */
  readonly namespace?: string | undefined;
  /** The stream to read when the path is "-". Defaults to standard input. */
  readonly stdin?: AsyncIterable<Uint8Array>;
}

/**
 * Loads manifests from a file, from a directory (`.yaml`, `.yml` and `.json` files, recursively) or from standard input
 * ("-"). Malformed files and objects are skipped and reported in `problems`.
 *
 * @throws DatastoreError DATASTORE_NOT_FOUND if `path` does not exist, or DATASTORE_FAILED if it cannot be accessed.
 */
export async function loadManifests(path: string, options: LoadOptions = {}): Promise<LoadedManifests> {
  const { maxFileBytes = DEFAULT_MAX_FILE_BYTES, maxFiles = DEFAULT_MAX_FILES } = options;
  const problems: Problem[] = [];
  const parsed: ParsedManifest[] = [];
  const parse: ManifestParser = (text, file) =>
    parseManifest(text, file, (object) => readManifestObject(object, options.namespace));
  if (path === "-") parsed.push(await readStream(options.stdin ?? process.stdin, maxFileBytes, parse));
  else if (await isDirectory(path)) {
    const listing = await listManifestFiles(path, maxFiles);
    pushAll(problems, listing.problems);
    const read = ({ absolute, path: file }: ManifestFile) => readManifestFile(absolute, file, maxFileBytes, parse);
    pushAll(parsed, await pMap(listing.files, read, { concurrency: FILE_CONCURRENCY }));
  } else parsed.push(await readManifestFile(path, basename(path), maxFileBytes, parse));
  for (const file of parsed) pushAll(problems, file.problems);
  const merged = mergeManifests(parsed.map((file) => file.resources));
  return { resources: merged.resources, problems: [...problems, ...merged.problems] };
}

/**
 * Like {@link loadManifests}, but reads what `kubectl apply --recursive` would apply, and names files as the user
 * would. The last definition of an object wins. Unlike kubectl, it skips hidden files that hold no Kubernetes object.
 */
export async function loadAppliedManifests(path: string, options: LoadOptions = {}): Promise<LoadedManifests> {
  const { maxFileBytes = DEFAULT_MAX_FILE_BYTES, maxFiles = DEFAULT_MAX_FILES } = options;
  const parse: ManifestParser = (text, file) => {
    const isTool = file !== path && isToolPath(relative(path, file));
    if (isTool && !mayDefineObjects(text)) return EMPTY_MANIFEST;
    let hasObjects = false;
    const read = (object: ManifestObject): ParsedManifest => {
      hasObjects ||= isObject(object.value) && "apiVersion" in object.value && "metadata" in object.value;
      return readManifestObject(object, options.namespace);
    };
    const parsed = parseManifest(text, file, read, kubectlItemsOf, "reject", "error");
    return !isTool || hasObjects || /^\W*apiVersion\b/m.test(text) ? parsed : EMPTY_MANIFEST;
  };
  const walk = path !== "-" && (await isDirectory(path)) ? walkDirectory(path) : undefined;
  const files = walk?.files.filter(hasManifestExtension) ?? [path];
  if (files.filter((file) => !isToolPath(relative(path, file))).length > maxFiles)
    return failedManifest(path, `More than ${maxFiles} files`);
  const readInput = (file: string): Promise<ParsedManifest> =>
    file === "-"
      ? readStream(options.stdin ?? process.stdin, maxFileBytes, parse)
      : readManifestFile(file, file, maxFileBytes, parse);
  const parsed = await pMap(files, readInput, { concurrency: FILE_CONCURRENCY });
  const definitions = parsed.flatMap(({ resources }) => resources);
  const last = new Map(definitions.map((entry) => [resourceIdentity(entry.resource), entry]));
  const replaced = definitions.flatMap((entry) => {
    const winner = last.get(resourceIdentity(entry.resource)) ?? entry;
    return sameValue(entry.resource, winner.resource) ? [] : replacedProblem(entry, winner);
  });
  const problems = [...(walk?.problems ?? []), ...parsed.flatMap((file) => file.problems), ...replaced];
  return { resources: [...last.values()], problems };
}

/** Returns the warning for a definition that a later one replaces. */
export function replacedProblem({ resource, source }: ManifestResource, { source: later }: ManifestResource): Problem {
  const message = `Defined again in ${later.file}${later.line > 0 ? `:${later.line}` : ""}, and the last definition wins`;
  return problemOf(resourceIdOf(resource), { ...warningAt([], message), code: "duplicate-definition" }, source);
}

/** Throws DATASTORE_NOT_FOUND or DATASTORE_FAILED if the path cannot be accessed. */
export async function isDirectory(path: string): Promise<boolean> {
  try {
    return (await fs.stat(path)).isDirectory();
  } catch (error) {
    throw asDatastoreError(path, error);
  }
}
