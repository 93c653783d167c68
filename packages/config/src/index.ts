export { type IniEntry, type IniResult, parseIni } from "./ini.ts";
export {
  type ConfigLayer,
  type ConfigOrigin,
  type ConfigProblem,
  loadConfig,
  type LoadConfigOptions,
  type LoadedConfig,
} from "./load.ts";
export {
  type ConfigTable,
  defineConfig,
  type Parameter,
  type ParameterType,
  type ParseContext,
  type ParseResult,
} from "./parameter.ts";
export { type ReferenceOptions, renderReference } from "./reference.ts";
export {
  authority,
  bool,
  endpointList,
  file,
  host,
  int,
  type IntRange,
  oneOf,
  optional,
  parseInteger,
  port,
  seconds,
  text,
  textList,
  textMap,
} from "./types.ts";
export { isSecretName, REDACTED } from "./redact.ts";
