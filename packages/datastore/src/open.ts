import type { StatusStore } from "./api/status-store.ts";
import type { DatastoreWriter } from "./api/writer.ts";
import type { DatastoreConfig } from "./config.ts";
import type { DatastoreContext } from "./api/context.ts";
import type { DatastoreDriver } from "./api/driver.ts";

// Drivers load on demand, so a process pays only for the libraries (YAML, gRPC, client-node) that it uses.

/**
 * Opens the datastore of `config`. It belongs to the caller, who closes it after the syncers on it have stopped.
 *
 * @throws DatastoreError DATASTORE_BAD_CONFIG for settings that make no sense together.
 */
export async function openDatastore(config: DatastoreConfig, context: DatastoreContext): Promise<DatastoreDriver> {
  if (config.type === "file") {
    const { FileDriver } = await import("./drivers/file/file-driver.ts");
    const driver = new FileDriver(config, context);
    await driver.start();
    return driver;
  }
  if (config.type === "kubernetes") {
    const { KubernetesDriver } = await import("./drivers/kubernetes/driver/kubernetes-driver.ts");
    return KubernetesDriver.open(config, context);
  }
  const { EtcdDriver } = await import("./drivers/etcd/etcd-driver.ts");
  return new EtcdDriver(config, context);
}

/**
 * Opens the datastore of `config` for reading and writing single resources. It belongs to the caller, who closes it.
 * Nothing is listed or watched for it.
 *
 * @throws DatastoreError DATASTORE_BAD_CONFIG for settings that make no sense together.
 */
export async function openDatastoreWriter(
  config: DatastoreConfig,
  context: DatastoreContext,
): Promise<DatastoreWriter> {
  if (config.type === "file") {
    const { FileWriter } = await import("./drivers/file/file-writer.ts");
    return new FileWriter(config, context);
  }
  if (config.type === "etcdv3") {
    const { EtcdWriter } = await import("./drivers/etcd/etcd-writer.ts");
    return new EtcdWriter(config, context);
  }
  const { KubernetesWriter } = await import("./drivers/kubernetes/writer/kubernetes-writer.ts");
  return KubernetesWriter.open(config, context);
}

/**
 * Opens the statuses of a datastore; undefined for one that has no place for them (Kubernetes, a directory). It belongs to
 * the caller, who closes it.
 *
 * @throws DatastoreError DATASTORE_BAD_CONFIG.
 */
export async function openStatusStore(
  config: DatastoreConfig,
  context: DatastoreContext,
): Promise<StatusStore | undefined> {
  if (config.type !== "etcdv3") return undefined;
  const { EtcdStatusStore } = await import("./drivers/etcd/status-store.ts");
  return new EtcdStatusStore(config, context);
}
