/**
 * A key-value store for agent and endpoint status reports. Each key has a single writer. Methods throw the same errors
 * as a DatastoreWriter.
 */
export interface StatusStore {
  /** Creates or overwrites a key. If `ttlSeconds` is set, the key expires after at least that long. */
  put(key: string, value: string, signal: AbortSignal, ttlSeconds?: number): Promise<void>;
  /** Deletes a key. Succeeds if the key does not exist. */
  delete(key: string, signal: AbortSignal): Promise<void>;
  /** Returns all keys and values under `prefix`, which must end in `/`. */
  list(prefix: string, signal: AbortSignal): Promise<ReadonlyMap<string, string>>;
  /** Closes the connection. Keys with a TTL remain until they expire. */
  close(): Promise<void>;
}
