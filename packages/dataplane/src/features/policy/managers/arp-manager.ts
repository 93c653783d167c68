import { compareStrings } from "@bulrush/base";
import { addressesOf, type WorkloadEndpoints } from "../../../core/workload-endpoints.ts";
import { DesiredTable } from "../../../kernel/nftables/desired-table.ts";
import { ARP_TABLE, arpChain, arpOutput } from "../render/arp-chains.ts";
import type { Manager } from "./manager.ts";

/**
 * Maintains the ARP table, which stops the host from replying to ARP requests for a workload's own address. The base
 * chain has rules only while some workload has an IPv4 address.
 *
 * Invariant: `#addresses` maps each interface with a registered chain to the addresses in that chain.
 */
export class ArpManager implements Manager {
  readonly table: DesiredTable = new DesiredTable("arp", ARP_TABLE);
  readonly #endpoints: WorkloadEndpoints;
  readonly #dirty = new Set<string>();
  readonly #addresses = new Map<string, string>();

  constructor(endpoints: WorkloadEndpoints) {
    this.#endpoints = endpoints;
    endpoints.onInterfaceChange.add((name) => this.#dirty.add(name));
  }

  completeDeferredWork(): void {
    const before = this.#addresses.size;
    let isDispatchStale = false;
    for (const name of this.#dirty) {
      const addresses = this.#addressesOf(name);
      const text = addresses.join(" ");
      const previous = this.#addresses.get(name);
      if (text === (previous ?? "")) continue;
      if (text === "") {
        this.#addresses.delete(name);
        this.table.unregisterChain(arpChain(name, []).name);
        isDispatchStale = true;
        continue;
      }
      const chain = arpChain(name, addresses);
      this.table.registerChain(chain.name, () => chain);
      this.#addresses.set(name, text);
      isDispatchStale ||= previous === undefined;
    }
    this.#dirty.clear();
    if (!isDispatchStale) return;
    const { base, map } = arpOutput([...this.#addresses.keys()].sort(compareStrings));
    this.table.registerMap(map);
    if (this.#addresses.size === 0) this.table.unregisterBaseChain(base.name);
    else if (before === 0) this.table.registerBaseChain(base);
  }

  /** Returns the sorted IPv4 addresses of the workload on the interface. */
  #addressesOf(name: string): string[] {
    const owner = this.#endpoints.managedOwnerOf(name);
    return owner === undefined ? [] : [...new Set(addressesOf(owner.endpoint, 4))].sort();
  }
}
