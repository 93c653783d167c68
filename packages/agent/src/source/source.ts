import type { SyncerCallbacks, Update } from "@bulrush/model";
import type { ProtectionReport } from "@bulrush/proto";

/** The state that a previous run of the agent saved and that this run has already loaded. */
export interface RestoredState {
  /** One update per existing key, without deletions. */
  readonly updates: readonly Update[];
  /** Unix time in milliseconds of the last saved update. */
  readonly atMs: number;
}

/** Callbacks of an update source. The source calls them one at a time and awaits a returned promise. */
export interface SourceCallbacks extends SyncerCallbacks {
  /** Called when all updates up to `sequence` have been delivered. Only Typha sources have sequence numbers. */
  onSequence(sequence: number): void | Promise<void>;
}

/** The connection status of an update source, for health reports and metrics. */
export interface SourceReport {
  /** True if the source is currently receiving datastore changes. */
  readonly connected: boolean;
  /** Status phrase for the readiness report, such as "connected to typha-2 (10.0.0.7:5473)". */
  readonly detail: string;
}

/**
 * Supplies the agent with key-value updates, from Typha or directly from the datastore. A source reconnects
 * indefinitely; while disconnected, it sends no updates and shows the outage in `report()`.
 */
export interface Source {
  /**
   * Starts the source; call it once. Unchanged keys of `restored` are not delivered again, and restored keys that no
   * longer exist are deleted at in-sync.
   */
  start(restored?: RestoredState): void | Promise<void>;
  /** Stops the source without sending deletions. Resolves after the last callback has returned. */
  stop(): Promise<void>;
  /** Acknowledges that all updates up to `sequence` have been applied to the kernel. */
  ack(sequence: number): void;
  /** Reports the node's protection status to Typha. Absent if the source reads the datastore directly. */
  reportProtection?(report: ProtectionReport): void;
  /** Returns the connection status. Must be cheap, because every metrics scrape calls it. */
  report(): SourceReport;
}

/** Creates an update source, which invokes `callbacks` only between `start` and `stop`. */
export type SourceFactory = (callbacks: SourceCallbacks) => Source;
