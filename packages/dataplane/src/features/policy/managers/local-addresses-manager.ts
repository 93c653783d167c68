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
  #isStale = true;

  constructor(ipSets: IpSetsManager, interfaces: Interfaces) {
    this.#ipSets = ipSets;
    this.#interfaces = interfaces;
    interfaces.onChange.add(() => {
      this.#isStale = true;
    });
  }

  completeDeferredWork(): void {
    if (!this.#isStale) return;
    this.#isStale = false;
    const members = [...this.#interfaces.all()].flatMap(({ addresses }) => [...addresses]);
    this.#ipSets.replace(LOCAL_ADDRESS_SET, "IP", members);
  }
}
