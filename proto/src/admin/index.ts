export { bgpReports } from "./assess-bgp.ts";
export {
  ANY_NAMESPACE,
  assessFleet,
  unconfirmedChanges,
  type ClusterFacts,
  type FleetFacts,
  type HealthScope,
  isAgent,
  isEnforcingAgent,
  omittedProblems,
} from "./assess-fleet.ts";
export { type PolicyStatus, RolloutAssessment } from "./assess-rollout.ts";
export { connectionLimit, limitOf, toleratedDifference } from "./connection-limit.ts";
export { type FleetLimits, fleetLimits } from "./fleet-limits.ts";
export { error as errorProblem } from "./fleet-problem.ts";
export { isolationSummary, mostOpenFirst } from "./isolation.ts";
export { type ForecastInputs, forecastLimit, forecastMoves } from "./limit-forecast.ts";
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
} from "./limit-settings.ts";
export { replicaCount } from "./replica-count.ts";
export { recommendSizing, type Sizing } from "./recommend-sizing.ts";
export { ROUTES, TENANT_PREFIX } from "./routes.ts";
export { forecastQuery } from "./schemas.ts";
export type {
  BalanceView,
  CachesView,
  CacheView,
  ClientsView,
  ClientView,
  ComparedKV,
  CompareRequest,
  CompareResponse,
  ConnectionLimit,
  LimitForecast,
  LimitSettings,
  LimitsView,
  PropagationView,
  ServerLoad,
  StatusView,
} from "./schemas.ts";
export { ADMIN_AUDIENCE, ADMIN_SERVICE_ACCOUNT, CONSOLE_TOKEN_KEY, TOKEN_HEADER } from "./auth.ts";
export type {
  BalanceEvent,
  FleetClientsView,
  FleetProblem,
  FleetState,
  FleetView,
  IsolationView,
  ManagerStatus,
  NamespaceIsolation,
  PeerState,
  PolicyVersion,
  ReplicaReport,
  Rollout,
  RolloutRequest,
} from "./fleet-schemas.ts";
export { flowQuery, flowRecord, flowUpload, recordedFlow } from "../flows/schemas.ts";
export type { Infer } from "../schema.ts";
