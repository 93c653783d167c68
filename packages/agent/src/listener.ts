import type { FelixConfig } from "@bulrush/config";
import type { FlowBatch, FromDataplane } from "@bulrush/dataplane";
import type { Update } from "@bulrush/model";
import type { AddressNotice } from "@bulrush/proto";
import type { ServerAddress } from "@bulrush/sync-client";

/**
 * A component that observes the agent's updates, settings and dataplane. Callbacks must not throw, and only
 * `onServers` and `pendingWork` are awaited.
 */
export interface AgentListener {
  /** Receives all servers of one role, such as "Typha", before a client dials one of them and whenever they change. */
  onServers?(role: string, servers: readonly ServerAddress[]): Promise<void>;
  /** Receives the valid updates before the graph does, including those of the saved state. */
  onInput?(updates: readonly Update[]): void;
  /**
   * Receives datastore updates, beginning with all keys each time a calculation graph is built. Typha sends only this
   * node's scope, which lacks remote workload endpoints and most policies, profiles and Services.
   */
  onUpdates?(updates: readonly Update[]): void;
  /** Receives the addresses of pods that changed owner anywhere in the cluster. Only a scoped stream has them. */
  onAddressNotices?(notices: readonly AddressNotice[]): void;
  /** Called when the source restarts. All keys follow, but no deletions for those that have disappeared. */
  onReset?(): void;
  /** Called after the listener has received all keys. */
  onInSync?(): void;
  /** Receives the effective settings before the first update and after each change. */
  onSettings?(values: FelixConfig): void;
  onDataplane?(message: FromDataplane): void;
  onFlows?(batch: FlowBatch): void;
  /** Returns the work that must end before the updates so far are acknowledged, if any. It must not reject. */
  pendingWork?(): Promise<void> | undefined;
}
