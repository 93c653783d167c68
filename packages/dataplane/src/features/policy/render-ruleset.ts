import type { TableState } from "@bulrush/nftables";
import type { ToDataplane } from "@bulrush/proto";
import type { DataplaneConfig } from "../../config/dataplane-config.ts";
import { WorkloadEndpoints } from "../../core/workload-endpoints.ts";
import { Interfaces } from "../../kernel/interfaces.ts";
import { RulesetManagers } from "./managers/ruleset-managers.ts";

/**
 * The whole ruleset that a dataplane would program after these messages: tables `ip calico`, with IPv6
 * `ip6 calico`, and `arp calico-arp`. Pure: the managers of the apply loop make it, on a host whose interfaces are not known (host endpoints
 * that are matched by address alone have no chains).
 */
export function renderRuleset(messages: Iterable<ToDataplane>, config: DataplaneConfig): TableState[] {
  const endpoints = new WorkloadEndpoints();
  const managers = new RulesetManagers({ config, endpoints, interfaces: new Interfaces(), log: () => undefined });
  for (const message of messages) {
    endpoints.onUpdate(message);
    managers.onUpdate(message);
  }
  managers.completeDeferredWork();
  return managers.allTables.filter((table) => table.isWanted).map((table) => table.state());
}
