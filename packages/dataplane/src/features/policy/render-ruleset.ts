import type { TableState } from "@bulrush/nftables";
import type { ToDataplane } from "@bulrush/proto";
import { overlay } from "../../config/overlay.ts";
import { parseDataplaneConfig } from "../../config/parse-config.ts";
import { WorkloadEndpoints } from "../../core/workload-endpoints.ts";
import { Interfaces } from "../../kernel/interfaces.ts";
import { RulesetManagers } from "./managers/ruleset-managers.ts";

/**
 * The whole ruleset that a dataplane would program after these messages: tables `ip calico`, with IPv6
 * `ip6 calico`, and `arp calico-arp`. Pure: the managers of the apply loop make it, on a host whose interfaces are not known (host endpoints
 * that are matched by address alone have no chains). `settings` as in `DataplaneWorkerOptions`; a ConfigUpdate that
 * comes first is laid over them.
 */
export function renderRuleset(
  messages: Iterable<ToDataplane>,
  settings: ReadonlyMap<string, string> = new Map(),
): TableState[] {
  const endpoints = new WorkloadEndpoints();
  let managers: RulesetManagers | undefined;
  const start = (effective: ReadonlyMap<string, string>): RulesetManagers => {
    const { config } = parseDataplaneConfig(effective);
    return new RulesetManagers({ config, endpoints, interfaces: new Interfaces(), log: () => undefined });
  };
  for (const message of messages) {
    managers ??= start(message.msg === "ConfigUpdate" ? overlay(settings, message.config) : settings);
    endpoints.onUpdate(message);
    managers.onUpdate(message);
  }
  managers ??= start(settings);
  managers.completeDeferredWork();
  return managers.allTables.filter((table) => table.isWanted).map((table) => table.state());
}
