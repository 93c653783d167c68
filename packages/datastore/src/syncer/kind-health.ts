import type { Clock } from "@bulrush/base";
import type { DatastoreKind } from "@bulrush/model";
import type { DatastoreErrorCode } from "../api/errors.ts";
import type { DatastoreLogger } from "../api/logger.ts";
import { ROUTINE_ERROR_GRACE_MS } from "./timing.ts";

/** The reason that a resource kind is out of sync or degraded. */
export interface KindFailure {
  readonly reason: string;
  /** The datastore error code. Absent while the resource kind is being listed for the first time. */
  readonly code?: DatastoreErrorCode;
  /**
   * The time at which the kind became unhealthy, in milliseconds since the epoch. A change of reason does not reset it.
   */
  readonly sinceMs: number;
}

/** Tracks the current failure of one kind, and logs each change once. */
export class KindHealth {
  /** Whether the watch has stopped delivering changes. A list repairs the items, but only a new watch clears this. */
  isStale = false;
  /** The number of established watches that have timed out since the last one that worked. */
  timeouts = 0;
  readonly #kind: DatastoreKind;
  readonly #clock: Clock;
  readonly #logger: DatastoreLogger | undefined;
  #failure: KindFailure | undefined;
  #loggedLevel: "info" | "warn" = "info";

  constructor(kind: DatastoreKind, clock: Clock, logger: DatastoreLogger | undefined) {
    this.#kind = kind;
    this.#clock = clock;
    this.#logger = logger;
    this.#failure = { reason: "Not listed yet", sinceMs: clock.nowMs() };
  }

  /** The reason why this resource kind is not syncing, or undefined while it is healthy. */
  get failure(): KindFailure | undefined {
    return this.#failure;
  }

  fail(reason: string, code: DatastoreErrorCode): void {
    const previous = this.#failure;
    const sinceMs = previous?.sinceMs ?? this.#clock.nowMs();
    // A healthy API server also returns two errors: 410 for a watch after compaction, and 429 while it fills the watch
    // cache of a new CRD. Log them as warnings only if they persist.
    const isRoutine = code === "DATASTORE_EXPIRED" || code === "DATASTORE_TOO_MANY_REQUESTS";
    const level = isRoutine && this.#clock.nowMs() - sinceMs < ROUTINE_ERROR_GRACE_MS ? "info" : "warn";
    if (previous?.reason === reason && previous.code === code && level === this.#loggedLevel) return;
    this.#failure = { reason, code, sinceMs };
    this.#loggedLevel = level;
    const since = new Date(sinceMs).toISOString();
    this.#logger?.[level]("Cannot sync resource kind", { kind: this.#kind, reason, code, since });
  }

  /** Clears the failure, unless the last replacement of a hung watch was also established and then hung. */
  onWatchOpened(): void {
    this.isStale = this.timeouts > 1;
    this.recover();
  }

  /** Records that a watch has delivered an event or completed, or that the kind needs none. */
  onWatchWorks(): void {
    this.timeouts = 0;
    this.onWatchOpened();
  }

  recover(): void {
    if (this.isStale) return;
    const previous = this.#failure;
    this.#failure = undefined;
    if (previous?.code === undefined) return;
    const since = new Date(previous.sinceMs).toISOString();
    this.#logger?.info("Resource kind recovered", { kind: this.#kind, reason: previous.reason, since });
  }
}
