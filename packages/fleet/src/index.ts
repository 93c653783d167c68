export { bgpReports } from "./health/assess-bgp.ts";
export { isAgent, isEnforcingAgent, isPausedAgent } from "./health/agent-connections.ts";
export { excludedProblem, omittedProblems, severityOfNotice } from "./health/agent-problems.ts";
export { assessFleet } from "./health/assess-fleet.ts";
export type { ClusterFacts, FleetFacts, HealthScope } from "./health/fleet-facts.ts";
export { certificateProblems } from "./health/replica-problems.ts";
export { ANY_NAMESPACE, unconfirmedChanges } from "./health/rollout-problems.ts";
export { clientLagMs } from "./health/client-lag.ts";
export { type Diagnosis, diagnose, type Finding, isOutage, outageEffect } from "./health/diagnose.ts";
export { type PolicyStatus, RolloutAssessment } from "./health/assess-rollout.ts";
export type { ReviewFailure } from "./health/review-failure.ts";
export { canMoveTo, connectionLimit, limitOf, toleratedDifference } from "./limits/connection-limit.ts";
export { explainBounds, explainFailover, explainLimit, explainMoves } from "./limits/explain-limit.ts";
export { type FleetLimits, fleetLimits } from "./limits/fleet-limits.ts";
export { error as errorProblem } from "./health/fleet-problem.ts";
export { isolationSummary, mostOpenFirst } from "./health/isolation.ts";
export { type ForecastInputs, forecastLimit, forecastMoves, rejectedWithoutOne } from "./limits/limit-forecast.ts";
export {
  DEFAULT_LIMITS,
  impossibleBounds,
  LIMIT_NAMES,
  LIMITS_CONFIG_MAP,
  type LimitName,
  type LimitsData,
  parseLimits,
  tunedLimits,
  tuneLimit,
} from "./limits/limit-settings.ts";
export { replicaCount } from "./limits/replica-count.ts";
export { recommendSizing, type Sizing } from "./limits/recommend-sizing.ts";
