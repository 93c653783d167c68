export {
  hasManifestExtension,
  isToolPath,
  kubectlItemsOf,
  mayDefineObjects,
  walkDirectory,
} from "./manifest/kubectl.ts";
export {
  isDirectory,
  loadAppliedManifests,
  type LoadedManifests,
  loadManifests,
  type LoadOptions,
  replacedProblem,
} from "./manifest/load.ts";
export {
  EMPTY_MANIFEST,
  type ManifestObject,
  type ParsedManifest,
  parseManifest,
  readManifestObject,
} from "./manifest/parse.ts";
export {
  DEFAULT_MAX_FILES,
  DEFAULT_MAX_FILE_BYTES,
  type ManifestParser,
  failedManifest,
  readManifestFile,
  readStream,
} from "./manifest/read-file.ts";
export { readSubmitted } from "./manifest/submitted.ts";
export { withPreviousVersion } from "./drivers/kubernetes/writer/restore-object.ts";
export { translateUid } from "./manifest/uid.ts";
