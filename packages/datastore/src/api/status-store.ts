/**
 * Where agents say how they and their endpoints are: keys beside the resources, each of one writer. Errors are those of a
 * DatastoreWriter.
 */
export interface StatusStore {
  /** Writes a key, whatever it says now. It goes away by itself after `ttlSeconds`, or some more. Default: it stays. */
  put(key: string, value: string, signal: AbortSignal, ttlSeconds?: number): Promise<void>;
  /** Also where it is not there. */
  delete(key: string, signal: AbortSignal): Promise<void>;
  /** Everything below a prefix, which ends in `/`. */
  list(prefix: string, signal: AbortSignal): Promise<ReadonlyMap<string, string>>;
  /** After the last call. Keys with a time to live go when it is over. */
  close(): Promise<void>;
}
