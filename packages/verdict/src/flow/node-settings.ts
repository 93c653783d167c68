import { getOrInsert, setOrDelete } from "@bulrush/base";
import { isBgpNode, probeSettings } from "@bulrush/calc";
import { type FelixConfig, loadFelixConfig } from "@bulrush/config";
import type { NodeResource, Update } from "@bulrush/model";

/** The settings that verdicts depend on. {@link NodeSettings} has no others, so the compiler keeps the list complete. */
export const VERDICT_SETTINGS = [
  "FelixHostname",
  "NetworkingMode",
  "DefaultEndpointToHostAction",
  "ServiceLoopPrevention",
  "FailsafeInboundHostPorts",
  "FailsafeOutboundHostPorts",
  "NATOutgoingAddress",
  "NATOutgoingExclusions",
  "VXLANPort",
  "AllowVXLANPacketsFromWorkloads",
  "AllowIPIPPacketsFromWorkloads",
  "ExternalNodesCIDRList",
  "WireguardEnabled",
  "WireguardEnabledV6",
  "WireguardListeningPort",
  "WireguardListeningPortV6",
] as const;

/** The settings of a node's agent. The action is undefined if only the agent's environment could set it. */
export interface NodeSettings
  extends Omit<Pick<FelixConfig, (typeof VERDICT_SETTINGS)[number]>, "DefaultEndpointToHostAction"> {
  readonly DefaultEndpointToHostAction: FelixConfig["DefaultEndpointToHostAction"] | undefined;
  /** The failsafe port lists that have a cluster's default, although the node may be a standalone host. */
  readonly assumedFailsafes?: { readonly ingress: boolean; readonly egress: boolean };
}

/** Returns the settings that these configuration updates give a node, by the agent's own rules of precedence. */
export function nodeSettings(updates: Iterable<Update> = [], node = ""): NodeSettings {
  const { inputs, layers } = probeSettings(updates, node);
  const env = inputs.some((update) => announcesBgp(update, node)) ? { FELIX_NETWORKINGMODE: "BGP" } : {};
  const { values: configured, origins } = loadFelixConfig({ env, layers });
  const assumedFailsafes = {
    ingress: !origins.has("FailsafeInboundHostPorts"),
    egress: !origins.has("FailsafeOutboundHostPorts"),
  };
  const values = { ...configured, assumedFailsafes };
  return origins.has("DefaultEndpointToHostAction") ? values : { ...values, DefaultEndpointToHostAction: undefined };
}

const BGP_NODES = Symbol("BGP nodes");

/** Tracks the FelixConfigurations of a cluster: the global one, those with a node selector, and those of one node. */
export class SettingsDirectory {
  readonly #shared = new Map<string, Update>();
  /** The Node and the HostConfig keys of each node, by path. */
  readonly #byNode = new Map<string, Map<string, Update>>();
  readonly #cache = new Map<string | symbol, NodeSettings>();

  onUpdates(updates: readonly Update[]): void {
    for (const update of updates) {
      const known = this.#mapOf(update);
      if (known === undefined) continue;
      setOrDelete(known, update.path, update.value === undefined ? undefined : update);
      this.#cache.clear();
    }
  }

  settingsOf(node: string): NodeSettings {
    let settings = this.#cache.get(node);
    if (settings !== undefined) return settings;
    const updates = [...this.#shared.values(), ...(this.#byNode.get(node)?.values() ?? [])];
    const isSpecific = updates.some(({ key }) => key.type === "HostConfig" || isKind(key, "FelixConfiguration"));
    // Nodes with equal settings share one object, by which callers group them.
    const isBgp = updates.some((update) => announcesBgp(update, node));
    const group = isSpecific ? node : isBgp ? BGP_NODES : "";
    settings = this.#cache.get(group) ?? nodeSettings(updates, node);
    this.#cache.set(group, settings).set(node, settings);
    return settings;
  }

  #mapOf({ key }: Update): Map<string, Update> | undefined {
    if (key.type === "GlobalConfig" || isKind(key, "FelixConfiguration")) return this.#shared;
    const node = key.type === "HostConfig" ? key.hostname : key.type === "Resource" && key.kind === "Node" && key.name;
    return node === false ? undefined : getOrInsert(this.#byNode, node, () => new Map());
  }
}

/** The networking mode is in the agent's environment, so the datastore shows it only on the Node. */
function announcesBgp({ key, value }: Update, node: string): boolean {
  return key.type === "Resource" && key.kind === "Node" && key.name === node && isBgpNode(value as NodeResource);
}

function isKind(key: Update["key"], kind: string): boolean {
  return key.type === "Resource" && key.kind === kind;
}
