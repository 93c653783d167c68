import { compareStrings, getOrInsert } from "@bulrush/base";
import { type Family, familyOf, formatAddress, parseCidr } from "@bulrush/ip";
import type { DataplaneHostEndpoint, ToDataplane } from "@bulrush/proto";
import type { WorkloadEndpoints } from "../../../core/workload-endpoints.ts";
import type { DesiredTables } from "../../../kernel/nftables/tables.ts";
import { DSCP_SET, dscpChain } from "../render/dscp-chain.ts";
import type { IpSetsManager } from "./ip-sets-manager.ts";
import type { Manager } from "./manager.ts";
import { withoutOverlaps } from "../render/without-overlaps.ts";

/**
 * Maintains the rules that set a DSCP on endpoint traffic leaving the cluster. If endpoints share an address, the
 * lowest DSCP wins.
 */
export class DscpManager implements Manager {
  /** Whether an IP family has an endpoint with a DSCP, as of the last `completeDeferredWork()`. */
  readonly present: Record<Family, boolean> = { 4: false, 6: false };
  readonly #tables: DesiredTables;
  readonly #ipSets: IpSetsManager;
  readonly #endpoints: WorkloadEndpoints;
  readonly #hosts = new Map<string, DataplaneHostEndpoint>();
  #fingerprint = "";
  #stale = true;

  constructor(tables: DesiredTables, ipSets: IpSetsManager, endpoints: WorkloadEndpoints) {
    this.#tables = tables;
    this.#ipSets = ipSets;
    this.#endpoints = endpoints;
    endpoints.onChange.add(() => {
      this.#stale = true;
    });
  }

  onUpdate(message: ToDataplane): void {
    if (message.msg === "HostEndpointUpdate") this.#hosts.set(message.id, message.endpoint);
    else if (message.msg !== "HostEndpointRemove" || !this.#hosts.delete(message.id)) return;
    this.#stale = true;
  }

  completeDeferredWork(): void {
    if (!this.#stale) return;
    this.#stale = false;
    const dscpByAddress = this.#collect();
    const text = JSON.stringify([...dscpByAddress].sort(([a], [b]) => compareStrings(a, b)));
    if (text === this.#fingerprint) return;
    this.#fingerprint = text;
    this.#ipSets.replace(DSCP_SET, "NET", withoutOverlaps([...dscpByAddress.keys()]));
    for (const [family, table] of this.#tables) {
      const byDscp = new Map<number, string[]>();
      for (const [address, dscp] of dscpByAddress)
        if (familyOf(address) === family) getOrInsert(byDscp, dscp, () => []).push(address);
      this.present[family] = byDscp.size > 0;
      const chain = dscpChain(byDscp, family);
      // If the rules cannot be programmed, skip them: no security depends on them.
      table.registerChain(chain.name, () => chain, { object: "DSCP marking", fallback: [] });
    }
  }

  /** Returns the DSCP of each endpoint address. */
  #collect(): Map<string, number> {
    const dscpByAddress = new Map<string, number>();
    const add = (nets: readonly string[], policies: readonly { readonly dscp: number }[]): void => {
      const dscp = policies[0]?.dscp;
      if (dscp === undefined) return;
      for (const net of nets) {
        const cidr = parseCidr(net);
        if (cidr === undefined) continue;
        const address = formatAddress(cidr);
        dscpByAddress.set(address, Math.min(dscp, dscpByAddress.get(address) ?? dscp));
      }
    };
    for (const { endpoint } of this.#endpoints.all())
      add([...endpoint.ipv4_nets, ...endpoint.ipv6_nets], endpoint.qos_policies);
    for (const { expected_ipv4_addrs: v4, expected_ipv6_addrs: v6, qos_policies: policies } of this.#hosts.values())
      add([...v4, ...v6], policies);
    return dscpByAddress;
  }
}
