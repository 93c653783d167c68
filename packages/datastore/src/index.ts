export {
  budgetFromEnvironment,
  type DatastoreConfig,
  datastoreConfigFromEnvironment,
} from "./config.ts";
export {
  applyResource,
  isEquivalent,
  isWriteConflict,
  needsUpdate,
  retryConflicts,
  revertChange,
} from "./api/apply.ts";
export { withOthersMetadata } from "./api/merge-metadata.ts";
export { listStored, listStoredPolicies } from "./api/list-stored.ts";
export { withStoredTypes } from "./api/stored-types.ts";
export type { DatastoreDriver, ListPage, WatchEvent, WatchStream } from "./api/driver.ts";
export type { DatastoreWriter, StoredResource } from "./api/writer.ts";
export { datastoreCodeOf, DatastoreError, type DatastoreErrorCode } from "./api/errors.ts";
export { CLUSTER_INFORMATION_ID, specOfClusterInformation } from "./initialize/cluster-information.ts";
export { ensureInitialized } from "./initialize/ensure-initialized.ts";
export { CONVERTED_ANNOTATION, findLegacyData, legacyDataError } from "./initialize/legacy-data.ts";
export { cidrToName } from "./drivers/etcd/key-layout.ts";
export { withEtcdSettings } from "./drivers/etcd/etcd-settings.ts";
export type { CalicoGroupVersion, KubernetesDatastoreConfig } from "./drivers/kubernetes/kubernetes-config.ts";
export { openDatastore, openDatastoreWriter, openStatusStore, withDatastoreWriter } from "./open.ts";
export type { StatusStore } from "./api/status-store.ts";
export type { Backlog } from "./syncer/fair-queue.ts";
export {
  createSyncer,
  createSyncers,
  type KindReport,
  type SyncedKind,
  type Syncer,
  type SyncerConsumer,
} from "./syncer/syncer.ts";
export {
  type NodeNetwork,
  publishNodeNetwork,
  runtimeNetworkError,
  withdrawNodeNetwork,
} from "./drivers/kubernetes/node-network.ts";
export { freeNode, isAddedTaint, isStartupTaint, removeStartupTaint } from "./drivers/kubernetes/startup-taint.ts";
export { openPodAddressWriter, type PodAddressWriter } from "./drivers/kubernetes/pod-address-writer.ts";
export { FELIX_SYNCER_KINDS } from "./syncer/syncer-kinds.ts";
export { adoptNets, type Managed, ownsAtomicNets } from "./drivers/kubernetes/writer/field-owners.ts";
export { etcdPorts } from "./drivers/etcd/etcd-config.ts";
export { isUnconfigured, unconfiguredMessage } from "./unconfigured.ts";
