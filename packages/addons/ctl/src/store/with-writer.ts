import { systemClock } from "@bulrush/base";
import { type DatastoreConfig, type DatastoreWriter, withDatastoreWriter } from "@bulrush/datastore";
import type { CommandIo } from "../cli/io.ts";
import { withProgress } from "../cli/progress.ts";
import { REQUESTS_PER_SECOND } from "../cluster/connection.ts";
import { findDatastore } from "../standalone/find-host.ts";

/** Time for all datastore operations of one `withWriterOf` call. A command can make several such calls. */
const TIMEOUT_MS = 600_000;

/** Opens the configured datastore or this host's directory, runs `work`, and closes the datastore. */
export async function withWriter<T>(
  io: CommandIo,
  work: (writer: DatastoreWriter, signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const result = withWriterOf(await findDatastore(io), work);
  return withProgress(io.err, systemClock({ keepAlive: false }), () => "Waiting for the datastore", result);
}

/** Opens the given datastore, runs `work`, and closes it. The signal aborts after ten minutes. */
export function withWriterOf<T>(
  config: DatastoreConfig,
  work: (writer: DatastoreWriter, signal: AbortSignal) => Promise<T>,
): Promise<T> {
  return withDatastoreWriter(
    withCommandRate(config),
    { clock: systemClock({ keepAlive: true }), timeoutMs: TIMEOUT_MS },
    work,
  );
}

/** Raises Kubernetes' default rate limit, which is meant for the agents of a fleet. */
export function withCommandRate(config: DatastoreConfig): DatastoreConfig {
  return config.type === "kubernetes" ? { ...config, qps: config.qps ?? REQUESTS_PER_SECOND } : config;
}
