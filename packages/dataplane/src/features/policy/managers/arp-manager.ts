import { addressesOf, type WorkloadEndpoints } from "../../../core/workload-endpoints.ts";
import { DesiredTable } from "../../../kernel/nftables/desired-table.ts";
import { ARP_TABLE, arpChain, ARP_DISPATCH, ARP_OUTPUT } from "../render/arp-chains.ts";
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
    this.table.registerMap({ name: ARP_DISPATCH, key: "ifname", elements: new Map() });
    endpoints.onInterfaceChange.add((name) => this.#dirty.add(name));
  }

  completeDeferredWork(): void {
    const before = this.#addresses.size;
    for (const name of this.#dirty) {
      const addresses = this.#addressesOf(name);
      const text = addresses.join(" ");
      if (text === (this.#addresses.get(name) ?? "")) continue;
      if (text === "") {
        this.#addresses.delete(name);
        this.table.unregisterChain(arpChain(name, []).name);
        this.table.setMapElement(ARP_DISPATCH, name, undefined);
        continue;
      }
      const chain = arpChain(name, addresses);
      this.table.registerChain(chain.name, () => chain);
      this.#addresses.set(name, text);
      this.table.setMapElement(ARP_DISPATCH, name, { kind: "goto", chain: chain.name });
    }
    this.#dirty.clear();
    if (before > 0 && this.#addresses.size === 0) this.table.unregisterBaseChain(ARP_OUTPUT.name);
    else if (before === 0 && this.#addresses.size > 0) this.table.registerBaseChain(ARP_OUTPUT);
  }

  /** Returns the sorted IPv4 addresses of the workload on the interface. */
  #addressesOf(name: string): string[] {
    const owner = this.#endpoints.managedOwnerOf(name);
    return owner === undefined ? [] : [...new Set(addressesOf(owner.endpoint, 4))].sort();
  }
}
