import type { Clock } from "@bulrush/base";
import { DatastoreError } from "./api/errors.ts";
import type { StatusStore } from "./api/status-store.ts";
import type { DatastoreWriter } from "./api/writer.ts";
import type { DatastoreConfig } from "./config.ts";
import type { DatastoreContext } from "./api/context.ts";
import type { DatastoreDriver } from "./api/driver.ts";

// Drivers load on demand, so a process pays only for the libraries (YAML, gRPC, client-node) that it uses.

/**
 * Opens a driver for lists and watches. The caller must close it after stopping all syncers that use it.
 *
 * @throws DatastoreError DATASTORE_BAD_CONFIG if the configuration is invalid.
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
 * Opens a client for reading and writing individual resources. It starts no watches. The caller must close it.
 *
 * @throws DatastoreError DATASTORE_BAD_CONFIG if the configuration is invalid.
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

/** Calls `work` with the datastore open for writing, and closes it. `signal` aborts after `timeoutMs`. */
export async function withDatastoreWriter<T>(
  config: DatastoreConfig,
  { clock, timeoutMs }: { readonly clock: Clock; readonly timeoutMs: number },
  work: (writer: DatastoreWriter, signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const writer = await openDatastoreWriter(config, { clock });
  const timeout = new AbortController();
  const cancel = clock.after(timeoutMs, () =>
    timeout.abort(
      new DatastoreError(`Datastore operation timed out after ${timeoutMs / 1000} s`, { code: "DATASTORE_TIMEOUT" }),
    ),
  );
  try {
    return await work(writer, timeout.signal);
  } finally {
    cancel();
    await writer.close();
  }
}

/**
 * Opens the store for agent status reports, or returns undefined if the datastore is not etcd. The caller must close
 * the store.
 *
 * @throws DatastoreError DATASTORE_BAD_CONFIG if the configuration is invalid.
 */
export async function openStatusStore(
  config: DatastoreConfig,
  context: DatastoreContext,
): Promise<StatusStore | undefined> {
  if (config.type !== "etcdv3") return undefined;
  const { EtcdStatusStore } = await import("./drivers/etcd/status-store.ts");
  return new EtcdStatusStore(config, context);
}
