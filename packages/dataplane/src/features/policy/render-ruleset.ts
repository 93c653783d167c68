import type { TableState } from "@bulrush/nftables";
import type { ToDataplane } from "@bulrush/proto";
import type { DataplaneConfig } from "../../config/dataplane-config.ts";
import { WorkloadEndpoints } from "../../core/workload-endpoints.ts";
import { Interfaces } from "../../kernel/interfaces.ts";
import { RulesetManagers } from "./managers/ruleset-managers.ts";

/**
 * Returns the ruleset that the dataplane would program after these messages: the tables `ip calico`, `arp calico-arp`
 * and, if IPv6 is enabled, `ip6 calico`. Does no I/O. Interfaces are unknown, so host endpoints that match only by
 * address get no chains.
 */
export function renderRuleset(messages: Iterable<ToDataplane>, config: DataplaneConfig): TableState[] {
  const endpoints = new WorkloadEndpoints(config.EnforcementPaused);
  const managers = new RulesetManagers({ config, endpoints, interfaces: new Interfaces(), log: () => undefined });
  for (const message of messages) {
    endpoints.onUpdate(message);
    managers.onUpdate(message);
  }
  managers.completeDeferredWork();
  return managers.allTables.filter((table) => table.shouldExist).map((table) => table.state());
}
