/** A summary of one committed nftables transaction. */
export interface NftChange {
  /** The changed tables as "family name", such as "ip calico". */
  readonly tables: ReadonlySet<string>;
  /** The name and PID of the committing process, such as "nft (1234)", or "" if the kernel does not report them. */
  readonly by: string;
}

/** Watch callbacks. They run on the thread that opened the watch, and never synchronously from a watch method. */
export interface NftWatchOptions {
  readonly onChange: (change: NftChange) => void;
  /** Called when the receive buffer overflowed and notifications were lost. Any table may have changed. */
  readonly onLost: () => void;
  /** Called when the watch stops because of an error. */
  readonly onError: (error: Error) => void;
}

/**
 * Watches for nftables changes by other processes.
 *
 * A subscriber slows down every transaction, because the kernel sends a notification per changed element. Pause the
 * watch while writing to avoid that cost. Changes by other processes are also missed while paused, so compare the
 * ruleset generation before and after.
 */
export interface NftWatch {
  /** Suspends notifications. Pauses do not nest: a single `resume()` ends any number of them. */
  pause(): void;
  resume(): void;
  /** Stops the watch and its callbacks immediately. Resolves when the file descriptor is closed. */
  close(): Promise<void>;
}
