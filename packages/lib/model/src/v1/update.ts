import type { HostEndpointSettings } from "../v3/auto-host-endpoints.ts";
import type { NodeSpec } from "../v3/node.ts";
import type { Key } from "./key.ts";
import type { Value } from "./value.ts";

/** The type of a change as reported by its source. It is only a hint; see {@link Update}. */
export type UpdateType = "unknown" | "new" | "updated" | "deleted";

/**
 * A change to one key. An undefined `value` means that the key was deleted or is invalid. Consumers must rely on
 * `value`, not on `type`.
 */
export interface Update {
  readonly key: Key;
  /** The cached result of `formatKey(key)`. */
  readonly path: string;
  readonly value: Value | undefined;
  /** The opaque datastore revision of the change. */
  readonly revision: string;
  readonly type: UpdateType;
  /**
   * The creation time of the source object in milliseconds since the epoch, for the kinds that claim addresses. Like
   * `isTerminating`, it decides who owns a disputed address. Both, and `finalAddresses`, are only on the full stream.
   */
  readonly createdAtMs?: number;
  readonly isTerminating?: boolean;
  /** Set for a Node that Kubernetes has lost contact with. Not sent to agents. */
  readonly isUnreachable?: true;
  /** If a pod's endpoint is deleted because the pod has finished, the addresses in its status. */
  readonly finalAddresses?: readonly string[];
  /** For an EndpointSlice, the nodes of its ready endpoints; "" stands for no node. Not sent to agents. */
  readonly readyNodes?: readonly string[];
  /** For a Node, its interfaces. Like the next two, they decide the automatic host endpoints, and are not sent to agents. */
  readonly interfaces?: NonNullable<NodeSpec["interfaces"]>;
  /** Set for the keys of a ClusterInformation that says to honor `autoCreate`. */
  readonly isRecordedAsHonored?: true;
  readonly hostEndpointSettings?: HostEndpointSettings;
  /** Set for a host endpoint that is derived from a Node. Not sent to agents. */
  readonly isAutomatic?: true;
  /** Why `value` is a policy's fallback rather than the policy as written. It is not sent to agents. */
  readonly rejection?: string;
  /** The invalid value that an agent received, if `value` is its fallback. */
  readonly rejectedValue?: Value;
}

/** The sync status of a syncer. It can regress, for example from "in-sync" to "resync". */
export type SyncStatus = "wait-for-ready" | "resync" | "in-sync";

/**
 * Receives key-value updates from a source, such as a syncer, a sync client or an NDJSON decoder.
 * Calls are serialized, and updates and status changes arrive in source order. No update arrives while the status is
 * "wait-for-ready". A callback applies backpressure by returning a promise, which the source awaits before the next
 * call.
 */
export interface SyncerCallbacks {
  onStatusUpdated(status: SyncStatus): void | Promise<void>;
  /** Receives a batch of updates. The list and its values are shared, and must not be modified. */
  onUpdates(updates: readonly Update[]): void | Promise<void>;
}
