export type { CompareAnswer, ComparedKV, CompareQuestion } from "./admin/compare.ts";
export type { CachesView, CacheView, ClientsView, ClientView, KindView, NodesView, StatusView } from "./admin/views.ts";
export { DEFAULT_CONFIG_FILE, loadTyphaConfig, RANDOM_PORT } from "./config/load-typha-config.ts";
export type { TyphaConfig } from "./config/typha-table.ts";
export { TYPHA_TABLE } from "./config/typha-table.ts";
export { createTypha, type Typha, type TyphaDependencies } from "./create-typha.ts";
export { TYPHA_ERROR_CODES, TyphaError, type TyphaErrorCode } from "./errors.ts";
export {
  connectionLimit,
  type ConnectionLimit,
  type LimitBasis,
  type LimitInputs,
} from "./rebalance/connection-limit.ts";
export {
  type ForecastInputs,
  forecastLimit,
  type LimitForecast,
  type LimitWarning,
  type LimitWarningCode,
} from "./rebalance/limit-forecast.ts";
