import { addCount, setOrDelete } from "@bulrush/base";
import type { Interfaces } from "../../../kernel/interfaces.ts";
import { LOCAL_ADDRESS_SET } from "../render/local-address.ts";
import type { IpSetsManager } from "./ip-sets-manager.ts";
import type { Manager } from "./manager.ts";

/**
 * Maintains the IP set of this host's addresses, at any of which a pod can reach the node. It omits the interfaces in
 * `InterfaceExclude`, such as kube-ipvs0, whose addresses belong to Services.
 */
export class LocalAddressesManager implements Manager {
  readonly #ipSets: IpSetsManager;
  readonly #interfaces: Interfaces;
  /** The addresses that the set has for each interface. */
  readonly #byInterface = new Map<string, ReadonlySet<string>>();
  /** The number of interfaces that have each member. */
  readonly #counts = new Map<string, number>();
  readonly #dirty: Set<string>;

  constructor(ipSets: IpSetsManager, interfaces: Interfaces) {
    this.#ipSets = ipSets;
    this.#interfaces = interfaces;
    this.#dirty = new Set([...interfaces.all()].map(({ name }) => name));
    ipSets.replace(LOCAL_ADDRESS_SET, "IP", []);
    interfaces.onChange.add((name) => this.#dirty.add(name));
  }

  completeDeferredWork(): void {
    for (const name of this.#dirty) {
      const addresses = this.#interfaces.get(name)?.addresses;
      const previous = this.#byInterface.get(name) ?? [];
      const added = [...(addresses ?? [])].filter((address) => addCount(this.#counts, address, 1) === 1);
      const removed = [...previous].filter((address) => addCount(this.#counts, address, -1) === 0);
      setOrDelete(this.#byInterface, name, addresses);
      this.#ipSets.applyDelta(LOCAL_ADDRESS_SET, added, removed);
    }
    this.#dirty.clear();
  }
}
