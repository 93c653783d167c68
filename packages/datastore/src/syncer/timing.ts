/** Minimum interval between iterations of a watcher cache's list/watch loop. */
export const MIN_RESYNC_INTERVAL_MS = 500;
/** Delay before retrying a failed list. */
export const LIST_RETRY_INTERVAL_MS = 1000;
/** Polling interval for a kind that cannot be watched. */
export const WATCH_POLL_INTERVAL_MS = 5000;
/** Delay before relisting a kind that the server does not serve. */
export const MISSING_API_RETRY_MS = 1_800_000;
/** Time without a response after which the datastore connection is considered lost. */
export const CONNECTION_TIMEOUT_MS = 600_000;
/** Number of generic watch errors at one revision that triggers a relist. */
export const MAX_ERRORS_PER_REVISION = 5;
/**
 * Duration below which a watch that ends without events is suspect. Several such watches in a row trigger a relist,
 * because some servers reject an old revision by silently closing the watch.
 */
export const SHORT_WATCH_MS = 500;
/**
 * Number of consecutive watches that must close immediately, without events, to trigger a relist. The threshold doubles
 * after each relist, up to `max`.
 */
export const SHORT_WATCHES = { initial: 5, max: 160 } as const;
/** Interval at which the syncer probes the server. */
export const PROBE_INTERVAL_MS = 30_000;
/** Minimum interval between the probes of one kind, which waiting clients can cause. */
export const MIN_PROBE_INTERVAL_MS = 3000;
/** Time for one probe of the datastore, after which it counts as failed. */
export const PROBE_TIMEOUT_MS = 10_000;
/** How long routine errors (an expired revision or HTTP 429) must persist before they are logged as warnings. */
export const ROUTINE_ERROR_GRACE_MS = 60_000;
