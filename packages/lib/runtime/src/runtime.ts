import type { Clock } from "@bulrush/base";
import type { HealthAggregator } from "./health/aggregator.ts";
import type { Logger } from "./log/logger.ts";
import type { Metrics } from "./metrics/metrics.ts";

/** What a component that waits and retries takes from its process. Tests replace each part. */
export interface Runtime {
  readonly clock: Clock;
  /** Returns a number in [0, 1), for jitter. */
  readonly random: () => number;
  readonly logger: Logger;
}

/** A {@link Runtime} with the registries behind a daemon's metrics and probes. */
export interface DaemonRuntime extends Runtime {
  readonly metrics: Metrics;
  readonly health: HealthAggregator;
}
