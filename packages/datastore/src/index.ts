export { type DatastoreConfig, datastoreConfigFromEnvironment } from "./config.ts";
export { type Applied, applyResource, saysTheSame } from "./api/apply.ts";
export type {
  DatastoreDriver,
  Item,
  ListPage,
  ListRequest,
  WatchEvent,
  WatchRequest,
  WatchStream,
} from "./api/driver.ts";
export { withWriteDefaults } from "./api/write-defaults.ts";
export type { DatastoreWriter, StoredListRequest, StoredResource } from "./api/writer.ts";
export { DATASTORE_ERROR_CODES, datastoreCodeOf, DatastoreError, type DatastoreErrorCode } from "./api/errors.ts";
export { CLUSTER_INFORMATION_ID, type ClusterFacts, clusterInformationSpec } from "./initialize/cluster-information.ts";
export { ensureInitialized, type InitialiseOptions } from "./initialize/ensure-initialized.ts";
export { findLegacyData, type LegacyData, legacyDataError } from "./initialize/legacy-data.ts";
export type { EtcdDatastoreConfig } from "./drivers/etcd/etcd-config.ts";
export { type EtcdSettings, withEtcdSettings } from "./drivers/etcd/etcd-settings.ts";
export type { DatastoreLogger } from "./api/logger.ts";
export type { CalicoGroupVersion, KubernetesDatastoreConfig } from "./drivers/kubernetes/kubernetes-config.ts";
export type { DatastoreContext } from "./api/context.ts";
export { openDatastore, openDatastoreWriter, openStatusStore } from "./open.ts";
export type { StatusStore } from "./api/status-store.ts";
export {
  createSyncer,
  felixSyncer,
  type KindReport,
  type StopOptions,
  type Syncer,
  type SyncerOptions,
} from "./syncer/syncer.ts";
export { type NodeNetwork, publishNodeNetwork, withdrawNodeNetwork } from "./drivers/kubernetes/node-network.ts";
