import { incompleteTls } from "../common-settings.ts";
import { loadConfig, type LoadedConfig } from "../load.ts";
import type { ConfigLayer, ConfigProblem, ConfigSources } from "../sources.ts";
import { BFD_PORTS } from "./routing-ports.ts";
import { clusterRoutesDefault } from "./calico-version.ts";
import { FELIX_TABLE, type FelixConfig } from "./table.ts";
import { countBits } from "./types.ts";

/**
 * Keys that the syncer derives from ClusterInformation and Node resources. They arrive alongside Felix settings but are
 * not settings.
 */
const NOT_SETTINGS =
  /^(CalicoVersion|ClusterGUID|ClusterInformationCreated|Variant|(IpInIp|IPv[46]VXLAN)TunnelAddr|VXLANTunnelMACAddr(V6)?)$/i;

/** Loads the agent's settings and checks the rules that span several of them. See {@link loadConfig}. */
export function loadFelixConfig(sources: ConfigSources): LoadedConfig<FelixConfig> {
  const loaded = loadConfig(FELIX_TABLE, { ...sources, prefix: "FELIX_", rules: missingDependencies });
  const values = loaded.values.NetworkingMode === "BGP" ? withBfdFailsafes(loaded) : loaded.values;
  return { ...loaded, values, warnings: [...loaded.warnings, ...wireguardConflicts(values)] };
}

/** Adds BFD to the failsafe lists that have their default. A policy that blocked BFD would withdraw the node's routes. */
function withBfdFailsafes({ values, origins }: LoadedConfig<FelixConfig>): FelixConfig {
  const extended = { ...values };
  for (const name of ["FailsafeInboundHostPorts", "FailsafeOutboundHostPorts"] as const)
    if (!origins.has(name)) extended[name] = [...values[name], ...BFD_PORTS];
  return extended;
}

/**
 * Converts the `source_to_raw_config` of a ConfigUpdate to layers, highest priority first. The last layer may hold a
 * default of the installed Calico, whose BIRD relies on it.
 */
export function datastoreLayers(bySource: ReadonlyMap<string, ReadonlyMap<string, string>>): ConfigLayer[] {
  const layers = ["host", "selector", "global"].map((source) => ({
    name: `FelixConfiguration (${source})`,
    values: new Map([...(bySource.get(source) ?? [])].filter(([name]) => !NOT_SETTINGS.test(name))),
  }));
  const version = bySource.get("global")?.get("CalicoVersion") ?? "";
  const mode = clusterRoutesDefault(version);
  if (mode) layers.push({ name: `default of Calico ${version}`, values: new Map([["ProgramClusterRoutes", mode]]) });
  return layers;
}

function missingDependencies(values: FelixConfig): string[] {
  const { TyphaKeyFile, TyphaCertFile, TyphaCAFile, TyphaCN, TyphaURISAN } = values;
  return [
    ...incompleteTls({ TyphaKeyFile, TyphaCertFile, TyphaCAFile, "TyphaCN or TyphaURISAN": TyphaCN + TyphaURISAN }),
    ...(values.TyphaTokenFile !== "" && TyphaCAFile === "" ? ["TyphaTokenFile requires the Typha TLS settings"] : []),
    ...(["NetworkingEnabled", "CNIGateEnabled"] as const)
      .filter((name) => values[name] && values.CNIConfDir === "")
      .map((name) => `${name} requires CNIConfDir, usually /etc/cni/net.d`),
  ];
}

function* wireguardConflicts(values: FelixConfig): Iterable<ConfigProblem> {
  for (const name of ["WireguardEnabled", "WireguardEnabledV6"] as const) {
    if (!values[name]) continue;
    const unencrypted = `Traffic is not encrypted: ${name}`;
    if (values.RouteSyncDisabled)
      yield { name, source: "rules", message: `${unencrypted} has no effect with RouteSyncDisabled` };
    if (countBits(values.NftablesMarkMask) < 6)
      yield { name, source: "rules", message: `${unencrypted} needs six bits in NftablesMarkMask` };
  }
}
