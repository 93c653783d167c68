import type { Clock } from "@bulrush/base";
import type { FelixConfig } from "@bulrush/config";
import {
  type DatastoreConfig,
  datastoreConfigFromEnvironment,
  DatastoreError,
  type DatastoreWriter,
  openDatastoreWriter,
  withEtcdSettings,
} from "@bulrush/datastore";

/** Returns the datastore connection settings, even if the agent reads from Typha. Throws DATASTORE_BAD_CONFIG. */
export function datastoreOf(config: FelixConfig, env: Readonly<Record<string, string | undefined>>): DatastoreConfig {
  return datastoreConfigFromEnvironment(
    {
      ...withEtcdSettings(env, config),
      // Pass the effective prefix, because an invalid FELIX_INTERFACEPREFIX may have been replaced by its last good
      // value.
      ...(env["FELIX_INTERFACEPREFIX"] && { FELIX_INTERFACEPREFIX: config.InterfacePrefix.join() }),
      ...(config.DatastoreType !== "" && { FELIX_DATASTORETYPE: config.DatastoreType }),
    },
    "FELIX_",
  );
}

/** Calls `work` with the datastore open for writing, and closes it. `signal` aborts after `timeoutMs`. */
export async function withDatastoreWriter<T>(
  config: DatastoreConfig,
  { clock, timeoutMs }: { readonly clock: Clock; readonly timeoutMs: number },
  work: (writer: DatastoreWriter, signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const timeout = new AbortController();
  const cancel = clock.after(timeoutMs, () =>
    timeout.abort(
      new DatastoreError(`Datastore operation timed out after ${timeoutMs / 1000} s`, { code: "DATASTORE_TIMEOUT" }),
    ),
  );
  try {
    const writer = await openDatastoreWriter(config, { clock });
    try {
      return await work(writer, timeout.signal);
    } finally {
      await writer.close();
    }
  } finally {
    cancel();
  }
}
