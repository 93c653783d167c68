export { commonSettings, incompleteTls, severity } from "./common-settings.ts";
export { parseDscp } from "./dscp.ts";
export { clusterRoutesDefault } from "./felix/calico-version.ts";
export { datastoreLayers, loadFelixConfig } from "./felix/load.ts";
export {
  FELIX_CONFIGURATION_DEFAULTS,
  FELIX_FIELD_SCHEMAS,
  FELIX_FIELDS,
  felixFieldValue,
  felixParametersOf,
  isSettingAnnotation,
  felixResourceProblems,
  invalidateCriticalSettings,
} from "./felix/resource.ts";
export { CONTROL_PLANE_PORTS, STANDALONE_FAILSAFE_PORTS } from "./felix/standalone.ts";
export { FELIX_TABLE, type FelixConfig } from "./felix/table.ts";
export type { FailsafePort } from "./felix/types.ts";
export { changedSettings, loadConfig, type LoadedConfig, parseSetting, requestsUnsupported } from "./load.ts";
export type { ReloadClass, SettingsTable, ValuesOf } from "./setting.ts";
export type { ConfigLayer, ConfigOrigin, ConfigSources } from "./sources.ts";
export {
  authorities,
  authority,
  bool,
  existingFile,
  host,
  int,
  listOf,
  oneOf,
  port,
  refine,
  seconds,
  text,
} from "./types.ts";
/** @public Exported because the inferred types of other packages' settings tables refer to these types. */
export type { Setting, SettingType } from "./setting.ts";
export { routingPorts } from "./felix/routing-ports.ts";
