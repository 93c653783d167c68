import { createHistogram, type RecordableHistogram } from "node:perf_hooks";
import type { BadBehavior } from "./load-plan.ts";

/** Statistics of one or more verifying clients: full sync clients whose final states are compared. */
export interface VerifyingStats {
  readonly clients: number;
  readonly inSync: number;
  /** Number of clients per state digest. */
  readonly states: Readonly<Record<string, number>>;
  /** Largest number of keys stored by any client. */
  readonly keys: number;
  readonly updates: number;
  readonly deletes: number;
  /** Number of spurious deletes: keys that were deleted and then recreated with the same value. */
  readonly flaps: number;
  readonly connects: number;
  readonly moves: number;
  readonly failures: number;
}

/** Statistics of one worker process. Counters are cumulative since it started. */
export interface LoadReport {
  /** Number of light clients (load test clients that store no data) that are currently in sync. */
  readonly inSync: number;
  /** Serialized histogram of propagation latency from Typha to a client, in microseconds. */
  readonly latency: Uint8Array;
  /** Serialized histogram of the time from dialing until in sync, in microseconds. */
  readonly connect: Uint8Array;
  readonly messages: number;
  readonly kvs: number;
  readonly bytes: number;
  /** Number of deltas that arrived out of sequence, which indicates a server bug. */
  readonly gaps: number;
  readonly dials: number;
  /** Disconnect counts of the load generator's lightweight sync clients, by reason. */
  readonly disconnects: Readonly<Record<string, number>>;
  /** Disconnect counts of misbehaving clients, by behavior and reason. */
  readonly badDisconnects: Readonly<Partial<Record<BadBehavior, Readonly<Record<string, number>>>>>;
  readonly verifying: VerifyingStats;
  readonly cpuMs: number;
  readonly rssMB: number;
}

/**
 * Counters and histograms of one load generator process. Its light clients (which store no data) and its misbehaving
 * clients share them.
 */
export class LoadRecord {
  readonly latency: RecordableHistogram = createHistogram();
  readonly connect: RecordableHistogram = createHistogram();
  readonly disconnects: Record<string, number> = {};
  readonly badDisconnects: Partial<Record<BadBehavior, Record<string, number>>> = {};
  messages = 0;
  kvs = 0;
  bytes = 0;
  gaps = 0;
  dials = 0;

  countDisconnect(reason: string): void {
    this.disconnects[reason] = (this.disconnects[reason] ?? 0) + 1;
  }

  countBadDisconnect(behavior: BadBehavior, reason: string): void {
    const disconnects = (this.badDisconnects[behavior] ??= {});
    disconnects[reason] = (disconnects[reason] ?? 0) + 1;
  }
}
