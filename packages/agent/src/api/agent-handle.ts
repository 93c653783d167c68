import type { Resolution, StandaloneReport } from "@bulrush/dataplane";
import type { Sandbox } from "@bulrush/proto";
import type { FlowText } from "@bulrush/verdict";
import type { LiveDataplane } from "../pipeline/live-dataplane.ts";
import type { HostExplanation } from "../report/explain-on-host.ts";
import type { RejectedPolicies } from "../report/rejected-policies.ts";

/** The queries and inputs that a running agent offers to its features. */
export interface AgentHandle {
  readonly rejected: RejectedPolicies;
  /** The running dataplane, or undefined until it has started. */
  readonly dataplane: LiveDataplane | undefined;
  /** True while the agent receives updates from Typha or the datastore. */
  readonly isConnected: boolean;
  /** Returns the reason why the desired state may differ from the datastore, or undefined if it is current. */
  syncProblem(): string | undefined;
  /**
   * Returns the reason why a pod that starts now might not get the datastore's policy, or undefined if it would. Unlike
   * readiness, this ignores the problems that only cut traffic off.
   */
  enforcementProblem(): string | undefined;
  /** Returns the state of a standalone host, with digests if `withKeys` is set. Returns undefined for a node. */
  standalone(withKeys: boolean): StandaloneReport | undefined;
  /** Sends the node report to Typha. A shadow agent enforces nothing, so it reports only the other components' notices. */
  reportNode(): void;
  /** Replaces the setting `EnforcementPaused`, or with `undefined` returns to it. The kernel follows shortly afterward. */
  overridePause(override: boolean | undefined): Promise<void>;
  /** Replaces the pod sandboxes that the container runtime has on this host. */
  setSandboxes(sandboxes: readonly Sandbox[]): void;
  /** States that a new pod is waiting for the stream. See `SyncClient.expectPod`. Returns undefined without Typha. */
  expectPod(revision?: bigint): (() => void) | undefined;
  /** Evaluates a flow against this host's policy. Returns undefined until the dataplane has started. */
  explain(flow: FlowText, resolutions?: readonly Resolution[]): HostExplanation | undefined;
}
