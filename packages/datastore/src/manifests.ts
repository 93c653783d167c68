export { type LoadedManifests, loadManifests, type LoadOptions } from "./manifest/load.ts";
export {
  FILE_CONCURRENCY,
  type ManifestFile,
  asDatastoreError,
  isManifestName,
  listManifestFiles,
} from "./manifest/list-files.ts";
export { isDirectory, readStream } from "./manifest/load.ts";
export { type ManifestObject, type ParsedManifest, parseManifest, readObject } from "./manifest/parse.ts";
export {
  DEFAULT_MAX_FILES,
  DEFAULT_MAX_FILE_BYTES,
  type ManifestParser,
  failedManifest,
  readManifestFile,
} from "./manifest/read-file.ts";
