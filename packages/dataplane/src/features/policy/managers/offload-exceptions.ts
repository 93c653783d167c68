import { pushAll } from "@bulrush/base";
import { formatAddress, parseCidr } from "@bulrush/ip";
import type { DataplaneHostEndpoint, ToDataplane } from "@bulrush/proto";
import type { DesiredTables } from "../../../kernel/nftables/tables.ts";
import { DomainPatterns } from "./domain-patterns.ts";
import type { Manager } from "./manager.ts";
import type { LocalWorkload, WorkloadEndpoints } from "../../../core/workload-endpoints.ts";
import { flowTable, offloadExceptions } from "../render/flow-offload.ts";
import { qosLimits } from "../render/qos-rules.ts";
import { addressKey } from "../render/statements.ts";

/**
 * Maintains the flowtables and the set of addresses that are excluded from flow offload. Endpoints with a DSCP, a
 * connection limit or a packet rate limit, and admin-down workloads, are excluded because their rules must see every
 * packet. Bandwidth limits need no exclusion, because offloaded packets still pass through the qdisc. Pods with
 * domain name rules are excluded too, because offloaded DNS packets would bypass the queue.
 */
export class OffloadExceptions implements Manager {
  readonly #tables: DesiredTables;
  readonly #endpoints: WorkloadEndpoints;
  readonly #hosts = new Map<string, DataplaneHostEndpoint>();
  readonly #domains = new DomainPatterns();
  #isStale = true;

  constructor(tables: DesiredTables, endpoints: WorkloadEndpoints) {
    this.#tables = tables;
    this.#endpoints = endpoints;
    endpoints.onInterfaceChange.add(() => {
      this.#isStale = true;
    });
    for (const [family, table] of tables) table.registerFlowtable(flowTable(family));
  }

  onUpdate(message: ToDataplane): void {
    if (this.#domains.onUpdate(message)) this.#isStale = true;
    if (message.msg === "HostEndpointUpdate") this.#hosts.set(message.id, message.endpoint);
    else if (message.msg !== "HostEndpointRemove" || !this.#hosts.delete(message.id)) return;
    this.#isStale = true;
  }

  completeDeferredWork(): void {
    if (!this.#isStale) return;
    this.#isStale = false;
    const addresses = this.#collect();
    for (const [family, table] of this.#tables) {
      const name = offloadExceptions(family);
      const desired = [...addresses].filter((address) => address.includes(":") === (family === 6));
      const set = table.set(name, [addressKey(family)], false);
      if (desired.length === set.size && desired.every((address) => set.has(address))) continue;
      set.replace(desired);
      table.markSetDirty(name);
    }
  }

  #collect(): Set<string> {
    const nets: string[] = [];
    for (const workload of this.#endpoints.all())
      if (needsPerPacketRules(workload) || this.#domains.of(workload.endpoint).length > 0)
        pushAll(nets, [...workload.endpoint.ipv4_nets, ...workload.endpoint.ipv6_nets]);
    for (const { expected_ipv4_addrs: v4, expected_ipv6_addrs: v6, qos_policies: policies } of this.#hosts.values())
      if (policies.length > 0) pushAll(nets, [...v4, ...v6]);
    const addresses = new Set<string>();
    for (const net of nets) {
      const cidr = parseCidr(net);
      if (cidr !== undefined) addresses.add(formatAddress(cidr));
    }
    return addresses;
  }
}

function needsPerPacketRules({ endpoint }: LocalWorkload): boolean {
  const limits = (["ingress", "egress"] as const).map((direction) => qosLimits(endpoint.qos_controls, direction));
  return (
    endpoint.state !== "active" ||
    endpoint.qos_policies.length > 0 ||
    limits.some(({ connections, packets }) => connections !== undefined || packets !== undefined)
  );
}
