import { compareStrings } from "@bulrush/base";
import { describeWorkload, type WorkloadEndpoints } from "../../../core/workload-endpoints.ts";
import { Listeners } from "../../../kernel/listeners.ts";
import type { DesiredTables } from "../../../kernel/nftables/tables.ts";
import { layered } from "../render/layer.ts";
import { type Direction, packetRateChain } from "../render/names.ts";
import { packetRateDispatch, renderPacketRate } from "../render/packet-rates.ts";
import { qosLimits } from "../render/qos-rules.ts";
import type { Manager } from "./manager.ts";
import type { RenderGuard } from "./render-guard.ts";

const DIRECTIONS: readonly Direction[] = ["ingress", "egress"];

/**
 * The packet rates of workloads.
 *
 * Invariant: `#rates` has, by interface, the rate (as text) whose chain is on offer.
 */
export class PacketRatesManager implements Manager {
  /** Whether any workload has a rate. Told when it changes. */
  readonly onPresenceChange: Listeners<boolean> = new Listeners();
  readonly #guard: RenderGuard;
  readonly #tables: DesiredTables;
  readonly #endpoints: WorkloadEndpoints;
  readonly #dirty = new Set<string>();
  readonly #rates: Readonly<Record<Direction, Map<string, string>>> = { ingress: new Map(), egress: new Map() };

  constructor(tables: DesiredTables, endpoints: WorkloadEndpoints, guard: RenderGuard) {
    this.#guard = guard;
    this.#tables = tables;
    this.#endpoints = endpoints;
    endpoints.onInterfaceChange.add((name) => this.#dirty.add(name));
  }

  get #isPresent(): boolean {
    return this.#rates.ingress.size + this.#rates.egress.size > 0;
  }

  completeDeferredWork(): void {
    const wasPresent = this.#isPresent;
    let isDispatchStale = false;
    for (const name of this.#dirty)
      for (const direction of DIRECTIONS) if (this.#update(name, direction)) isDispatchStale = true;
    this.#dirty.clear();
    if (!isDispatchStale) return;
    const names = (direction: Direction): string[] => [...this.#rates[direction].keys()].sort(compareStrings);
    const { chain, maps } = packetRateDispatch({ ingress: names("ingress"), egress: names("egress") });
    for (const table of this.#tables.values()) {
      table.offerChain(chain.name, () => chain);
      for (const map of maps) table.offerMap(map);
    }
    if (this.#isPresent !== wasPresent) this.onPresenceChange.notify(this.#isPresent);
  }

  /** True when the interface has a rate now that had none, or the other way round. */
  #update(name: string, direction: Direction): boolean {
    const rates = this.#rates[direction];
    const workload = this.#endpoints.ownerOf(name);
    const { packets } = qosLimits(workload?.endpoint.qos_controls, direction);
    const known = rates.get(name);
    if (workload === undefined || packets === undefined) {
      if (!rates.delete(name)) return false;
      const chain = layered("filter", packetRateChain(direction, name));
      for (const table of this.#tables.values()) table.withdrawChain(chain);
      return true;
    }
    const text = JSON.stringify(packets);
    if (text === known) return false;
    rates.set(name, text);
    const target = {
      object: describeWorkload(workload),
      layer: "filter",
      name: packetRateChain(direction, name),
    } as const;
    const chain = this.#guard.render(target, () => renderPacketRate(name, direction, packets));
    for (const table of this.#tables.values()) table.offerChain(chain.name, () => chain);
    return known === undefined;
  }
}
