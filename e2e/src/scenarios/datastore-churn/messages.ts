import type { SyncerType, SyncStatus, UpdateType } from "@bulrush/model";
import type { MemorySample } from "../../harness/memory-growth.ts";

/** Startup configuration of the syncer process. */
export interface SyncerSettings {
  readonly kubeconfig: string;
  /** URL of the proxy through which the syncers reach the API server. */
  readonly server: string;
  readonly watchIdleTimeoutMs: number;
  readonly seed: number;
  readonly syncers: readonly SyncerType[];
}

/** A syncer update as sent over IPC. `hash` (of the content) and `mark` (the write's ID) are absent for a deletion. */
export type TransportedUpdate = readonly [
  path: string,
  type: UpdateType,
  hash?: string,
  mark?: number | null | undefined,
];

export type FromSyncers =
  | { readonly type: "status"; readonly syncer: number; readonly status: SyncStatus }
  | { readonly type: "updates"; readonly syncer: number; readonly updates: readonly TransportedUpdate[] }
  | { readonly type: "memory"; readonly memory: MemorySample }
  /** For each syncer, descriptions of its degraded resource kinds. */
  | { readonly type: "report"; readonly reports: readonly (readonly string[])[] };

export type ToSyncers = { readonly type: "memory" | "report" | "stop" };
