export { connectionLimit } from "./connection-limit.ts";
export { type ForecastInputs, forecastLimit } from "./limit-forecast.ts";
export { recommendSizing, type Sizing } from "./recommend-sizing.ts";
export { ROUTES } from "./routes.ts";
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
  Infer,
  LimitForecast,
  NodesView,
  PropagationView,
  ServerLoad,
  StatusView,
} from "./schemas.ts";
export { ADMIN_AUDIENCE, ADMIN_SERVICE_ACCOUNT, CONSOLE_TOKEN_KEY } from "./auth.ts";
export type {
  BalanceEvent,
  DeniedFlowView,
  FleetClientsView,
  FleetProblem,
  FleetView,
  FlowsView,
  PeerFlows,
  PeerState,
  ReplicaReport,
} from "./fleet-schemas.ts";
