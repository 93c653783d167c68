import { compareStrings } from "@bulrush/base";
import type { Direction } from "@bulrush/model";
import { describeWorkload, type WorkloadEndpoints } from "../../../core/workload-endpoints.ts";
import type { DesiredTables } from "../../../kernel/nftables/tables.ts";
import { layered } from "../render/layer.ts";
import { DIRECTIONS, packetRateChain } from "../render/names.ts";
import { packetRateDispatch, renderPacketRate } from "../render/packet-rates.ts";
import { qosLimits } from "../render/qos-rules.ts";
import type { Manager } from "./manager.ts";
import { dropOnFailure } from "./render-guard.ts";

/**
 * Maintains the chains that enforce workload packet rate limits.
 *
 * Invariant: `#rates` maps each interface with a registered chain to that chain's rate, as JSON.
 */
export class PacketRatesManager implements Manager {
  readonly #tables: DesiredTables;
  readonly #endpoints: WorkloadEndpoints;
  readonly #dirty = new Set<string>();
  readonly #rates: Readonly<Record<Direction, Map<string, string>>> = { ingress: new Map(), egress: new Map() };

  constructor(tables: DesiredTables, endpoints: WorkloadEndpoints) {
    this.#tables = tables;
    this.#endpoints = endpoints;
    endpoints.onInterfaceChange.add((name) => this.#dirty.add(name));
  }

  /** Whether any workload has a packet rate limit. */
  get isPresent(): boolean {
    return this.#rates.ingress.size + this.#rates.egress.size > 0;
  }

  completeDeferredWork(): void {
    let isDispatchStale = false;
    for (const name of this.#dirty)
      for (const direction of DIRECTIONS) if (this.#update(name, direction)) isDispatchStale = true;
    this.#dirty.clear();
    if (!isDispatchStale) return;
    const names = (direction: Direction): string[] => [...this.#rates[direction].keys()].sort(compareStrings);
    const { chain, maps } = packetRateDispatch({ ingress: names("ingress"), egress: names("egress") });
    for (const table of this.#tables.values()) {
      table.registerChain(chain.name, () => chain);
      for (const map of maps) table.registerMap(map);
    }
  }

  /** Updates an interface's rate limit chain. Returns true if the chain was added or removed. */
  #update(name: string, direction: Direction): boolean {
    const rates = this.#rates[direction];
    const workload = this.#endpoints.ownerOf(name);
    const { packets } = qosLimits(workload?.endpoint.qos_controls, direction);
    const chain = layered("filter", packetRateChain(direction, name));
    const previous = rates.get(name);
    if (workload === undefined || packets === undefined) {
      if (!rates.delete(name)) return false;
      for (const table of this.#tables.values()) table.unregisterChain(chain);
      return true;
    }
    const text = JSON.stringify(packets);
    if (text === previous) return false;
    rates.set(name, text);
    const guard = dropOnFailure(describeWorkload(workload));
    for (const table of this.#tables.values())
      table.registerChain(chain, () => renderPacketRate(name, direction, packets), guard);
    return previous === undefined;
  }
}
