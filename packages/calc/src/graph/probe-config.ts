import { must } from "@bulrush/base";
import { type ConfigLayer, datastoreLayers, type FelixConfig } from "@bulrush/config";
import type { IPPool, NodeResource, Update } from "@bulrush/model";
import type { Encapsulation } from "@bulrush/proto";
import { EncapsulationResolver } from "../passthrough/encapsulation-resolver.ts";
import { PodCidrPools } from "../routes/pod-cidr-pools.ts";
import { CalcGraph } from "./calc-graph.ts";
import { type CalcGraphConfig, DEFAULT_CALC_CONFIG } from "./config.ts";

/** The configuration that a datastore holds for one host. */
interface SettingsProbe {
  /** The updates that affect configuration. */
  readonly inputs: readonly Update[];
  /** The datastore's ready flag. */
  readonly isReady: boolean;
  readonly layers: readonly ConfigLayer[];
}

/** Extracts a host's settings from the contents of a datastore, before its graph exists. The updates must be valid. */
export function probeSettings(updates: Iterable<Update>, hostname: string): SettingsProbe {
  const inputs = Iterator.from(updates).filter(affectsConfig).toArray();
  const probe = { inputs, isReady: true, layers: [] as ConfigLayer[] };
  // A temporary graph avoids a second implementation of node selectors.
  const graph = new CalcGraph({
    hostname,
    sink(message) {
      if (message.msg === "DatastoreNotReady") probe.isReady = false;
      else if (message.msg === "ConfigUpdate") probe.layers = datastoreLayers(message.source_to_raw_config);
    },
  });
  graph.onUpdates(inputs.filter((update) => !isOfOtherHost(update, hostname)));
  graph.onStatusUpdated("in-sync");
  graph.flush();
  return probe;
}

/**
 * Returns the configuration for the host's calculation graph, and the encapsulation types that the graph will initially
 * report.
 */
export function probeGraphConfig(
  { inputs }: SettingsProbe,
  settings: FelixConfig,
): { readonly graph: Partial<CalcGraphConfig>; readonly encapsulation: Encapsulation } {
  const isBgp = settings.NetworkingMode === "BGP";
  const vxlanMode = settings.NetworkingVXLANMode === "CrossSubnet" ? "cross-subnet" : "always";
  const config: Partial<CalcGraphConfig> = {
    routeSource: settings.RouteSource,
    // The agent's routes would hide BIRD's, and outlast their withdrawal.
    programClusterRoutes: (isBgp ? undefined : settings.ProgramClusterRoutes) ?? "EnabledIPIPOnly",
    // Ignore Ipv6Support here, because that setting can change without rebuilding the calculation graph.
    wireguardEnabled: settings.WireguardEnabled || settings.WireguardEnabledV6,
    explicitIPIPEnabled: settings.IpInIpEnabled,
    explicitVXLANEnabled: settings.VXLANEnabled,
    dnsTrustedServers: settings.DNSTrustedServers,
    allowSpoofedSources: settings.WorkloadSourceSpoofing === "Any",
    alwaysFailClosed: settings.AlwaysFailClosed,
    ...(settings.NetworkingEnabled && {
      podCidrPools: {
        vxlan_mode: isBgp ? "" : vxlanMode,
        masquerade: settings.NetworkingNATOutgoing,
      },
    }),
  };
  const encapsulation = probeEncapsulation(inputs, { ...DEFAULT_CALC_CONFIG, ...config });
  const graph = {
    ...config,
    ipipEnabled: encapsulation.ipip_enabled,
    vxlanEnabled: encapsulation.vxlan_enabled,
    vxlanEnabledV6: encapsulation.vxlan_enabled_v6,
    noEncapNeeded: encapsulation.no_encap_needed,
  };
  return { graph, encapsulation };
}

function probeEncapsulation(inputs: readonly Update[], config: CalcGraphConfig): Encapsulation {
  const resolver = new EncapsulationResolver(config);
  const pools = new PodCidrPools(config.podCidrPools, (cidr, pool) => resolver.setPool(cidr, pool));
  for (const { key, value } of inputs)
    if (key.type === "IPPool") pools.setPool(key.cidr, value as IPPool);
    else if (key.type === "Resource" && key.kind === "Node") pools.setNode(key.name, value as NodeResource);
  return must(resolver.flush(), "the message of the first flush");
}

function isOfOtherHost({ key }: Update, hostname: string): boolean {
  if (key.type === "HostConfig") return key.hostname !== hostname;
  return key.type === "Resource" && key.kind === "Node" && key.name !== hostname;
}

function affectsConfig({ key, value }: Update): boolean {
  if (value === undefined) return false;
  switch (key.type) {
    case "GlobalConfig":
    case "HostConfig":
    case "ReadyFlag":
    case "IPPool":
      return true;
    case "Resource":
      return key.kind === "FelixConfiguration" || key.kind === "Node";
    default:
      return false;
  }
}
