import { convertResources } from "@bulrush/convert";
import type { Resource, Update } from "@bulrush/model";

/** The result of writing resources to a test cluster's datastore. */
export interface StoreSyncResult {
  /** The KVs that the Felix syncer should produce from the datastore. */
  readonly updates: readonly Update[];
  /** Messages about resources that the datastore rejected or that could not be converted. */
  readonly problems: readonly string[];
}

/** The datastore from which a test cluster's Typha reads resources. */
export interface LabStore {
  /** Environment variables that point Typha to this datastore. */
  readonly typhaEnv: Readonly<Record<string, string>>;
  /** Replaces the datastore's contents with `resources` and the built-in resources. Calls must not overlap. */
  sync(resources: readonly Resource[]): Promise<StoreSyncResult>;
  /** Stops the datastore's server processes, if any. */
  stop(): Promise<void>;
}

/**
 * Returns a datastore backed by a manifest directory. The caller writes the files; `sync()` only converts resources.
 */
export function directoryStore(directory: string): LabStore {
  return {
    typhaEnv: { DATASTORE_TYPE: "file", BULRUSH_DATASTORE_DIR: directory },
    sync: (resources) => {
      const { updates, problems } = convertResources(resources);
      return Promise.resolve({ updates, problems: problems.map(({ message }) => message) });
    },
    stop: () => Promise.resolve(),
  };
}
