import { setOrDelete } from "@bulrush/base";
import type { Interfaces } from "../../kernel/interfaces.ts";
import type { RouteCandidates, RouteKey } from "./route-candidates.ts";

/** The change in which local workload owns an IP address, compared with the last recorded owner. */
export type OwnerChange =
  | { readonly kind: "same" }
  | { readonly kind: "claimed"; readonly device: number }
  /** The workload on interface `from` released the address. `device` is the next owner's interface, if any. */
  | { readonly kind: "freed"; readonly from: number; readonly device: number | undefined };

/**
 * Tracks which local workload owns each address, by interface index. An address keeps its owner while the owner's
 * interface is down or missing. It is freed when no workload claims it or when it moves to another interface. Metric
 * changes and remote owners are ignored.
 */
export class AddressOwners {
  readonly #devices = new Map<string, number>();

  /** Returns the interface index of the local workload that is recorded as the owner of a route destination. */
  deviceOf(destination: string): number | undefined {
    return this.#devices.get(destination);
  }

  /**
   * Detects whether a local address has been freed or claimed, by comparing its recorded interface with its desired
   * interface. `key` is the key of any route to the address.
   */
  detectChange(destination: string, key: RouteKey, candidates: RouteCandidates, interfaces: Interfaces): OwnerChange {
    const from = this.#devices.get(destination);
    const device = candidates.localDevice(destination, key, interfaces);
    if (device === "waiting" || device === from) return { kind: "same" };
    if (from !== undefined) return { kind: "freed", from, device };
    return device === undefined ? { kind: "same" } : { kind: "claimed", device };
  }

  /** Records the interface index of the workload that owns a route destination. `undefined` clears the owner. */
  setOwner(destination: string, device: number | undefined): void {
    setOrDelete(this.#devices, destination, device);
  }
}

/** Returns the address of a /32 or /128 CIDR, or undefined for any other prefix length. */
export function singleAddress(destination: string): string | undefined {
  const suffix = destination.includes(":") ? "/128" : "/32";
  return destination.endsWith(suffix) ? destination.slice(0, -suffix.length) : undefined;
}
