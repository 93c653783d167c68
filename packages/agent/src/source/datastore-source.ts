import { type CancelTimer, type Clock, messageOf } from "@bulrush/base";
import {
  createSyncer,
  type DatastoreConfig,
  type DatastoreDriver,
  openDatastore,
  type Syncer,
} from "@bulrush/datastore";
import type { SyncerType } from "@bulrush/model";
import type { Logger } from "@bulrush/runtime";
import type { ServerAddress } from "@bulrush/sync-client";
import type { UpdateSource, SourceCallbacks, SourceReport } from "./source.ts";
import { dedupeRestored } from "./dedupe-restored.ts";
import { DirectoryTracker } from "./directory-tracker.ts";

export interface DatastoreSourceOptions {
  readonly datastore: DatastoreConfig;
  readonly type: SyncerType;
  /** The node to which the syncer is restricted, if its type supports that. */
  readonly nodeName: string;
  readonly clock: Clock;
  readonly logger: Logger;
}

const OPEN_RETRY_MS = 1000;

/**
 * Creates a source that reads the datastore with an in-process syncer. Opening the datastore is retried every second.
 */
export function datastoreSource(options: DatastoreSourceOptions, callbacks: SourceCallbacks): UpdateSource {
  const { datastore, type, nodeName, clock, logger } = options;
  let driver: DatastoreDriver | undefined;
  let syncer: Syncer | undefined;
  let stopped = false;
  let failure = "";
  let cancelRetry: CancelTimer = () => {};
  let downstream = callbacks;
  const onProblems = (): void => callbacks.onDirectoryChange?.();
  const directory =
    datastore.type === "file" && type === "felix"
      ? new DirectoryTracker(datastore.directory, () => [
          ...(driver?.problems?.() ?? []),
          ...(syncer?.problems() ?? []),
        ])
      : undefined;
  const onSequence = async (sequence: number): Promise<void> => {
    await callbacks.onSequence(sequence);
    callbacks.onDirectoryChange?.();
  };

  const onServers = async (servers: readonly ServerAddress[]) => callbacks.onServers?.("the datastore", servers);
  const config = datastore.type === "file" ? datastore : { ...datastore, onServers };
  const open = async (): Promise<void> => {
    try {
      driver = await openDatastore(config, { clock, logger, ...(directory && { onProblems }) });
    } catch (error) {
      failure = messageOf(error);
      logger.warn("Failed to open the datastore; retrying", { type: datastore.type, error });
      if (!stopped) cancelRetry = clock.after(OPEN_RETRY_MS, () => void open());
      return;
    }
    failure = "";
    if (stopped) return driver.close();
    const consumer = directory
      ? { callbacks: directory.observe(downstream, onSequence), onProblems }
      : { callbacks: downstream };
    syncer = createSyncer(type, { driver, nodeName, clock, ...consumer, logger, budget: datastore.budget });
    // The driver reported the problems of its first scan before it was assigned.
    if (directory) onProblems();
    syncer.start();
  };

  return {
    start(restored) {
      if (restored !== undefined) downstream = dedupeRestored(callbacks, restored);
      return open();
    },
    async stop() {
      stopped = true;
      cancelRetry();
      await syncer?.stop();
      await driver?.close();
    },
    ack: (sequence) => directory?.ack(sequence),
    report: () => ({
      ...describe(datastore, syncer, failure),
      addressConflicts: syncer?.addressConflicts().length ?? 0,
      ...(directory && { directory }),
    }),
  };
}

function describe(datastore: DatastoreConfig, syncer: Syncer | undefined, failure: string): SourceReport {
  if (syncer === undefined)
    return {
      connected: false,
      detail: `opening the ${datastore.type} datastore${failure === "" ? "" : `: ${failure}`}`,
    };
  const unsynced = syncer.report().find((kind) => kind.status !== "in-sync");
  if (unsynced === undefined) return { connected: true, detail: `watching the ${datastore.type} datastore` };
  return { connected: false, detail: `reading ${unsynced.kind}: ${unsynced.reason ?? unsynced.status}` };
}
