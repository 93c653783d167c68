export { ROUTES, TENANT_PREFIX } from "./routes.ts";
export type {
  BalanceView,
  CachesView,
  CacheView,
  ClientsView,
  ClientView,
  ComparedKV,
  CompareRequest,
  CompareResponse,
  ReplicaCompareRequest,
  ConnectionLimit,
  LimitForecast,
  LimitSettings,
  LimitsView,
  LimitWarning,
  PropagationView,
  ScopeView,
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
