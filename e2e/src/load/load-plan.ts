import type { ScopeRequest, SyncerType } from "@bulrush/proto";
import type { ServerAddress, TLSParameters } from "@bulrush/sync-client";

/** Types of client misbehavior that the load generator can simulate. */
export const BAD_BEHAVIORS = ["slow-reader", "black-hole", "garbage", "half-open", "flood"] as const;
export type BadBehavior = (typeof BAD_BEHAVIORS)[number];

/** The scope request of an agent with default settings and no static pods. */
export const DEFAULT_SCOPE: ScopeRequest = { allPeers: false, namespaces: [] };

/** The load to generate, for a whole run or for one worker process. */
export interface LoadPlan {
  readonly servers: readonly ServerAddress[];
  readonly tls: TLSParameters;
  readonly syncer: SyncerType;
  /** Prefix of each client's hostname. */
  readonly namePrefix: string;
  /**
   * Nodes whose scoped streams the light clients request in turn. All verifying clients use the first, so that their
   * states are comparable. Without nodes, clients request the full stream.
   */
  readonly scopedNodes?: readonly string[];
  /** Number of light clients, which count messages but store no data. */
  readonly light: number;
  /** Number of full sync clients, whose final states are compared. */
  readonly verifying: number;
  readonly bad: Readonly<Record<BadBehavior, number>>;
  /** Number of light clients (which store no data) that disconnect and reconnect together in each reconnect storm. */
  readonly storm: number;
  readonly stormEveryMs: number;
  /** New connections per second, or 0 for no limit. */
  readonly dialRate: number;
  /** Interval at which the load generator's lightweight clients acknowledge updates, or 0 for never. */
  readonly ackEveryMs: number;
  readonly slowBytesPerSecond: number;
}

/** Returns a load plan with only full sync clients that verify their state, at 100 new connections per second. */
export function verifyingPlan(options: Pick<LoadPlan, "servers" | "tls" | "verifying">): LoadPlan {
  return {
    ...options,
    syncer: "felix",
    namePrefix: "verifying",
    light: 0,
    bad: { "slow-reader": 0, "black-hole": 0, garbage: 0, "half-open": 0, flood: 0 },
    storm: 0,
    stormEveryMs: 0,
    dialRate: 100,
    ackEveryMs: 0,
    slowBytesPerSecond: 1,
  };
}

/** Divides the clients of each type as evenly as possible among the worker processes. */
export function splitPlan(plan: LoadPlan, processes: number): readonly LoadPlan[] {
  const share = (count: number, index: number): number =>
    Math.floor(((index + 1) * count) / processes) - Math.floor((index * count) / processes);
  return Array.from({ length: processes }, (_, index) => ({
    ...plan,
    namePrefix: `${plan.namePrefix}-${index}`,
    light: share(plan.light, index),
    verifying: share(plan.verifying, index),
    storm: share(plan.storm, index),
    dialRate: plan.dialRate / processes,
    bad: Object.fromEntries(BAD_BEHAVIORS.map((behavior) => [behavior, share(plan.bad[behavior], index)])) as Record<
      BadBehavior,
      number
    >,
  }));
}
