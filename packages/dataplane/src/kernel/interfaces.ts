import { isDeepStrictEqual } from "node:util";
import { Listeners } from "./listeners.ts";

/** A snapshot of one network interface on this host. */
export interface Interface {
  readonly name: string;
  readonly altNames?: readonly string[];
  readonly index: number;
  /** The index of the bridge, bond or other device of which the interface is a port. */
  readonly master?: number;
  /** Whether the interface is operationally up. */
  readonly up: boolean;
  readonly mtu: number;
  /** Set for a device of type "dummy". */
  readonly isDummy?: true;
  /** The interface's IP addresses in canonical form, without prefix lengths. The set is never mutated. */
  readonly addresses: ReadonlySet<string>;
}

/** The host's current network interfaces. Only the interface monitor writes to this cache. */
export class Interfaces {
  /** Fires with the name of an interface that was added, removed or changed. */
  readonly onChange: Listeners<string> = new Listeners();
  readonly #byName = new Map<string, Interface>();
  /** The interfaces by ifindex. During a rename, the new name may be added before the old name is removed. */
  readonly #byIndex = new Map<number, Interface>();

  get(name: string): Interface | undefined {
    return this.#byName.get(name);
  }

  byIndex(index: number): Interface | undefined {
    return this.#byIndex.get(index);
  }

  all(): Iterable<Interface> {
    return this.#byName.values();
  }

  /** Stores an interface, or removes it if `current` is `undefined`. If something changed, notifies listeners and returns true. */
  put(name: string, current: Interface | undefined): boolean {
    const before = this.#byName.get(name);
    if (isDeepStrictEqual(before, current)) return false;
    if (before !== undefined && this.#byIndex.get(before.index) === before) this.#byIndex.delete(before.index);
    if (current === undefined) this.#byName.delete(name);
    else {
      this.#byName.set(name, current);
      this.#byIndex.set(current.index, current);
    }
    this.onChange.notify(name);
    return true;
  }
}
