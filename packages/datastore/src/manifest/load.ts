import { promises as fs } from "node:fs";
import { basename } from "node:path";
import { pushAll } from "@bulrush/base";
import { type ManifestResource, mergeManifests, type Problem } from "@bulrush/convert";
import pMap from "p-map";
import { asDatastoreError, FILE_CONCURRENCY, listManifestFiles } from "./list-files.ts";
import { type ParsedManifest, parseManifest, readObject } from "./parse.ts";
import {
  DEFAULT_MAX_FILE_BYTES,
  DEFAULT_MAX_FILES,
  failedManifest,
  type ManifestParser,
  parseManifestBytes,
  readManifestFile,
} from "./read-file.ts";

/** The loaded resources and any problems. An invalid file or object does not affect the other resources. */
export interface LoadedManifests {
  /** The resources without duplicates, sorted by file path in byte order and then by position. */
  readonly resources: readonly ManifestResource[];
  readonly problems: readonly Problem[];
}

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
    parseManifest(text, file, (object) => readObject(object, options.namespace));
  if (path === "-") parsed.push(await readStream(options.stdin ?? process.stdin, maxFileBytes, parse));
  else if (await isDirectory(path)) {
    const listing = await listManifestFiles(path, maxFiles);
    pushAll(problems, listing.problems);
    await pMap(
      listing.files,
      async ({ absolute, path: file }, i) => {
        parsed[i] = await readManifestFile(absolute, file, maxFileBytes, parse);
      },
      { concurrency: FILE_CONCURRENCY },
    );
  } else parsed.push(await readManifestFile(path, basename(path), maxFileBytes, parse));
  for (const file of parsed) pushAll(problems, file.problems);
  const merged = mergeManifests(parsed.map((file) => file.resources));
  return { resources: merged.resources, problems: [...problems, ...merged.problems] };
}

/** Throws DATASTORE_NOT_FOUND or DATASTORE_FAILED if the path cannot be accessed. */
export async function isDirectory(path: string): Promise<boolean> {
  try {
    return (await fs.stat(path)).isDirectory();
  } catch (error) {
    throw asDatastoreError(path, error);
  }
}

/** Reads and parses a stream of at most `maxBytes` as the file "-". */
export async function readStream(
  stream: AsyncIterable<Uint8Array>,
  maxBytes: number,
  parse?: ManifestParser,
): Promise<ParsedManifest> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of stream) {
    bytes += chunk.length;
    if (bytes > maxBytes) return failedManifest("-", `Input exceeds the limit of ${maxBytes} bytes`);
    chunks.push(chunk);
  }
  return parseManifestBytes(Buffer.concat(chunks), "-", parse);
}
