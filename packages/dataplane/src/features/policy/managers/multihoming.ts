import type { DataplaneHostEndpoint } from "@bulrush/proto";
import type { DataplaneConfig } from "../../../config/dataplane-config.ts";
import { isWorkloadInterface, tunnelDevices } from "../../../kernel/interface-names.ts";
import type { Interface } from "../../../kernel/interfaces.ts";
import { transmits } from "../../../kernel/uplinks.ts";
import type { InterfaceAssignment } from "./host-endpoint-match.ts";
import type { PodNetwork } from "./pod-network-manager.ts";

interface HostLinks {
  readonly interfaces: Iterable<Interface>;
  readonly endpoints: ReadonlyMap<string, DataplaneHostEndpoint>;
  readonly match: InterfaceAssignment;
  readonly network: Pick<PodNetwork, "interfaces" | "foreign">;
}

/**
 * Returns true if the interfaces that may lead to other hosts have different host policies. A connection's requests and
 * responses can then meet different verdicts. In doubt, an interface counts, which only makes the recheck more lenient.
 */
export function isMultihomed({ endpoints, interfaces, match, network }: HostLinks, config: DataplaneConfig): boolean {
  if (match.byInterface.size === 0) return false;
  const tunnels = tunnelDevices(config);
  const local = new Set([...network.interfaces, ...network.foreign]);
  const policies = new Set<string>();
  for (const link of interfaces) {
    const { addresses, name } = link;
    if (!link.up || !transmits(link) || local.has(name) || isWorkloadInterface(name, config.InterfacePrefix)) continue;
    const hasAddress = addresses.values().some((address) => !address.startsWith("fe80:"));
    const isUnnumbered = link.master === undefined && (tunnels.has(name) || config.MTUIfacePattern.test(name));
    if (!hasAddress && !isUnnumbered && !match.byInterface.has(name)) continue;
    const endpoint = endpoints.get(match.byInterface.get(name) ?? match.wildcard ?? "");
    const tiers = [endpoint?.tiers, endpoint?.forward_tiers, endpoint?.pre_dnat_tiers, endpoint?.untracked_tiers];
    policies.add(JSON.stringify([endpoint?.profile_ids, tiers]));
  }
  return policies.size > 1;
}
