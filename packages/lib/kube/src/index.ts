// This entry point loads no third-party library, which saves memory in agents that only use it to discover Typha.
export { contextNamespace, hasKubeconfig, openTransport } from "./connect.ts";
export { EncodedPod } from "./encoding/encoded-pod.ts";
export { hasReachedServer, KubeError, type KubeErrorCode } from "./errors.ts";
export {
  type Collection,
  collectionPath,
  followChanges,
  type Frame,
  type KubeEvent,
  listAll,
  listPages,
  type ObjectEvent,
  type ObjectPage,
  openWatch,
  operationName,
  type Watch,
  type WatchEnd,
} from "./list-watch.ts";
export type { KubeSettings } from "./settings.ts";
export { type KubeFetch, type KubeRequest, KubeTransport } from "./transport.ts";
