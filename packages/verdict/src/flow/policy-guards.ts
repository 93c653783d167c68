/**
 * A policy guard is a built-in drop that only prevents the evasion of policy, such as the check of a pod's source
 * address. Beside another pod network, a cluster without policy needs none, so they only count packets there.
 */
import type { FelixConfig } from "@bulrush/config";

/** The settings that tell whether a node runs beside another pod network. */
export type GuardSettings = Pick<FelixConfig, "InterfacePrefix" | "NetworkingEnabled" | "NetworkingMode">;

/** The interface prefixes of the CNI plugins of AWS, Azure and GKE. */
const CLOUD_PREFIXES: ReadonlySet<string> = new Set(["eni", "azv", "gke"]);

/**
 * Returns true if the policy guards only count. Those of Calico's interfaces and of the agent's tunnels always drop.
 *
 * @param allowsUnknownPods True while the cluster has no policy, unless `AlwaysFailClosed` is set.
 */
export function guardsOnlyCount(settings: GuardSettings, allowsUnknownPods: boolean): boolean {
  const isOwnNetwork = settings.NetworkingEnabled || settings.NetworkingMode === "BGP";
  return allowsUnknownPods && !isOwnNetwork;
}

/** Returns the name prefixes of the interfaces of Calico's CNI plugin. */
export function calicoPrefixes({ InterfacePrefix }: GuardSettings): string[] {
  return InterfacePrefix.filter((prefix) => !CLOUD_PREFIXES.has(prefix));
}

export function isCalicoInterface(settings: GuardSettings, name: string): boolean {
  return calicoPrefixes(settings).some((prefix) => name.startsWith(prefix));
}
