import { systemClock } from "@bulrush/base";
import {
  type DatastoreConfig,
  datastoreConfigFromEnvironment,
  type DatastoreWriter,
  openDatastoreWriter,
} from "@bulrush/datastore";
import type { CommandIo } from "../cli/io.ts";
import { withProgress } from "../cli/progress.ts";

/** Default timeout for all datastore operations of one command. */
const TIMEOUT_MS = 600_000;

/** Opens the datastore configured in the environment, runs `work`, and closes the datastore. */
export function withWriter<T>(
  io: CommandIo,
  work: (writer: DatastoreWriter, signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const result = withWriterOf(datastoreConfigFromEnvironment(io.env), work);
  return withProgress(io.err, systemClock({ keepAlive: false }), () => "Waiting for the datastore", result);
}

/** Opens the given datastore, runs `work`, and closes it. The signal aborts after `timeoutMs` (default ten minutes). */
export async function withWriterOf<T>(
  config: DatastoreConfig,
  work: (writer: DatastoreWriter, signal: AbortSignal) => Promise<T>,
  timeoutMs: number = TIMEOUT_MS,
): Promise<T> {
  const clock = systemClock({ keepAlive: true });
  const controller = new AbortController();
  const cancel = clock.after(timeoutMs, () =>
    controller.abort(new Error(`Datastore operation timed out after ${timeoutMs / 1000} s`)),
  );
  const writer = await openDatastoreWriter(config, { clock });
  try {
    return await work(writer, controller.signal);
  } finally {
    cancel();
    await writer.close();
  }
}
