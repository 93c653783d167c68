import { getOrInsert } from "@bulrush/base";
import type { Host } from "../../core/reconciler.ts";
import { addressesOf } from "../../core/workload-endpoints.ts";
import type { RouteChange } from "../../kernel/interface-monitor.ts";
import { singleAddress } from "../../kernel/single-address.ts";
import { RevocationScope } from "./revocation-scope.ts";

/**
 * While a local pod's route is missing, or another one takes precedence, packets to the pod leave conntrack entries that
 * its policy never saw. The pod could answer through them, so its flows are checked when the route is back.
 */
export class DivertedAddresses {
  readonly #host: Pick<Host, "endpoints" | "interfaces">;
  readonly #isLocal: (address: string) => boolean;
  /**
   * For each address, the names of the interfaces that other routes have led it to. An address stays for as long as it
   * is local, because several routes can divert it at once.
   */
  readonly #diverted = new Map<string, Set<string>>();
  #scope = new RevocationScope();

  /** @param isLocal Returns true if a local workload has the canonical address. */
  constructor(host: Pick<Host, "endpoints" | "interfaces">, isLocal: (address: string) => boolean) {
    this.#host = host;
    this.#isLocal = isLocal;
  }

  /** Returns true if the change may have ended a diversion. */
  onRouteEvent({ kind, route }: RouteChange): boolean {
    const address = singleAddress(route.destination);
    if (address === undefined || !this.#isLocal(address)) return false;
    const interfaceName = this.#host.interfaces.byIndex(route.device ?? 0)?.name ?? "";
    const leadsToPod = this.#leadsTo(interfaceName, address);
    const diverts = kind === "route-removed" ? leadsToPod : !leadsToPod;
    if (diverts) {
      const interfaceNames = getOrInsert(this.#diverted, address, () => new Set());
      if (!leadsToPod) interfaceNames.add(interfaceName);
      return false;
    }
    // Another program's route can be older than the agent or the pod. `#diverted` then lacks the address.
    const isForeignRemoval = kind === "route-removed" && !this.#isGone(route.device);
    if (!isForeignRemoval && !this.#diverted.has(address)) return false;
    this.#scope.nets.add(address);
    return true;
  }

  /**
   * Any change of an interface may have ended its diversions. When it goes down, is deleted or loses its last IPv4
   * address, the kernel removes its IPv4 routes without a notification.
   */
  onInterfaceEvent(name: string): void {
    for (const [address, interfaceNames] of this.#diverted) {
      // When a new pod reuses an address, its own route counts as another program's until its endpoint arrives.
      const mayHaveDiverted = interfaceNames.has(name) && !this.#leadsTo(name, address);
      if (mayHaveDiverted) this.#scope.nets.add(address);
    }
  }

  /** Any route may have left and returned while notifications were lost. */
  onEventsLost(): void {
    this.#scope.includeEverything();
  }

  /** Returns the flows of the addresses whose route has returned since the last call. */
  take(): RevocationScope {
    for (const address of this.#diverted.keys()) if (!this.#isLocal(address)) this.#diverted.delete(address);
    const scope = this.#scope;
    this.#scope = new RevocationScope();
    return scope;
  }

  /** The kernel can announce the removal of a deleted pod's route after that of its interface. */
  #isGone(device: number | undefined): boolean {
    return device !== undefined && this.#host.interfaces.byIndex(device) === undefined;
  }

  #leadsTo(interfaceName: string, address: string): boolean {
    const owner = this.#host.endpoints.ownerOf(interfaceName);
    return owner !== undefined && addressesOf(owner.endpoint).includes(address);
  }
}
