import type { ServerLoad } from "@bulrush/proto/admin";
import type { Runtime } from "@bulrush/runtime";
import type { BalancerMetrics } from "./balancer-metrics.ts";
import type { PeerTable } from "./peer-table.ts";
import type { ShedReason } from "./plan-shed.ts";
import type { TyphaEndpoint } from "./typha-endpoints.ts";

export interface BalancerSettings {
  readonly lower: number;
  /** Hard connection limit. The sync server rejects further clients. */
  readonly upper: number;
  /** Overrides the number of stream types that nodes open. Undefined to count them. */
  readonly syncerTypes: number | undefined;
  readonly rebalanceBelowLimit: boolean;
  /** Interval between client disconnects while rebalancing, before up to 10% jitter is added. */
  readonly dropIntervalMs: number;
  /** How often to count the cluster's Typha replicas and nodes. Up to 10% jitter is added to this interval. */
  readonly pollIntervalMs: number;
}

/** A client stream that can be moved to another Typha replica to rebalance load. */
export interface BalancedStream {
  /** Identifies the client process across reconnects. */
  readonly clientId: string;
  /** The stream's syncer type. */
  readonly type: string;
  /** The node that opened the stream. Undefined for a tool. */
  readonly node?: string | undefined;
  /** Unix time at which the client connected. */
  readonly connectedAtMs: number;
  /** Asks the client to move to one of `peers`, which are `host:port` addresses in order of preference. */
  goodbye(reason: string, peers: readonly string[], cause: ShedReason): void;
}

export interface BalancerOptions extends Runtime {
  readonly settings: BalancerSettings;
  readonly metrics: BalancerMetrics;
  /**
   * Random ID of this Typha process. When it queries the load of all replicas, it recognizes its own response by this
   * ID.
   */
  readonly instance: string;
  /** Lists the ready replicas, possibly including this replica. May reject. */
  readonly listTyphas: (signal: AbortSignal) => Promise<readonly TyphaEndpoint[]>;
  /** Set if `listTyphas` does not know which replicas are ready. Only those that accept clients are then counted. */
  readonly isListStatic?: boolean;
  /** Returns the number of nodes, or undefined until the datastore is in sync. */
  readonly countNodes: () => number | undefined;
  /** Fetches another replica's load, optionally reserving a connection slot. May reject. */
  readonly fetchLoad: (address: string, reserve: Reserve, signal: AbortSignal) => Promise<ServerLoad>;
  readonly streams: () => readonly BalancedStream[];
  /** Returns whether this replica is ready for new clients. */
  readonly acceptsClients: () => boolean;
  /** Receives the reason for a new limit, and a sentence with the old limit, the new limit and its inputs. */
  readonly onLimitChanged?: (reason: string, message: string) => void;
}

/** The syncer type to reserve a connection slot for. "" means any type; undefined reserves nothing. */
export type Reserve = string | undefined;

/** The state and services that `LimitTracker` and `Shedder` share. */
export interface BalancerContext extends Omit<BalancerOptions, "settings"> {
  /** Returns the current settings. */
  readonly settings: () => BalancerSettings;
  readonly peers: PeerTable;
  /** Aborts when the balancer stops. */
  readonly signal: AbortSignal;
}
