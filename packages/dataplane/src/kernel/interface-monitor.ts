import { addMember, type CancelTimer, type Clock, must, removeMember, unreachable } from "@bulrush/base";
import type { InterfaceAddress, Link, Neighbor, RouteEvent, RouteMonitor } from "@bulrush/netlink";
import type { Interface, Interfaces } from "./interfaces.ts";
import type { Kernel } from "./kernel.ts";

/**
 * Debounce delay for link-down and address-removal events. A host endpoint that is matched by address must not lose its
 * interface during a DHCP lease renewal.
 */
const FLAP_MS = 100;

export interface InterfaceMonitorOptions {
  readonly kernel: Pick<Kernel, "routes" | "openMonitor">;
  readonly clock: Clock;
  readonly interfaces: Interfaces;
  /** Returns true for interfaces whose addresses are ignored. */
  readonly isExcluded: (name: string) => boolean;
  /**
   * Called when an interface's routes may have changed, even if the monitor reports no change to the interface itself.
   */
  readonly onTouched: (name: string) => void;
  /** Called after an interface has changed in `interfaces`. `address` is set if the change only added that address. */
  readonly onChanged?: (name: string, address: string | undefined) => void;
  /** Called after the resync that follows lost netlink notifications. Any route may have changed in the meantime. */
  readonly onEventsLost: () => void;
  /** Called immediately, without debouncing, when a route changes or an interface loses an address. */
  readonly onRouteEvent: (event: RouteChange | AddressRemoval) => void;
  /** Called when a neighbor or FDB entry is added, changed or removed. */
  readonly onNeighborEvent?: (entry: Neighbor) => void;
  /** Called immediately when an address is added, changed or removed, even on an excluded interface. */
  readonly onAddressEvent?: (address: InterfaceAddress) => void;
  readonly onFatal: (error: Error) => void;
}

/** A kernel notification that a route was added, changed or removed. */
export type RouteChange = Extract<RouteEvent, { readonly kind: "route" | "route-removed" }>;

/** An interface lost an address, possibly only for a moment. */
export interface AddressRemoval {
  readonly kind: "address-removed";
  readonly address: InterfaceAddress;
}

interface TrackedLink {
  link: Link;
  /** The debounced link state. It becomes true immediately, and false only after {@link FLAP_MS}. */
  up: boolean;
  cancelDown: CancelTimer | undefined;
  /** True if `detectLinkUp` has seen the link up, and the notification of that has yet to arrive. */
  awaitsUpEvent: boolean;
  /** The link's debounced addresses. Additions apply immediately, and removals only after {@link FLAP_MS}. */
  readonly addresses: Map<string, InterfaceAddress>;
  /**
   * Debounce timers for addresses that the kernel removed. Each address is reported as present until its timer fires.
   */
  readonly pendingRemovals: Map<string, CancelTimer>;
}

/**
 * Watches links and addresses over netlink and publishes them by name in {@link Interfaces}. Links are identified by
 * index, so a rename removes one name and adds another. While two links have the same name (after out-of-order events),
 * that name's entry is not updated.
 *
 * Invariant: `#links` is the last kernel listing with all later events applied. A link with `awaitsUpEvent` is newer still.
 * `#byName` has the same links.
 */
export class InterfaceMonitor {
  readonly #options: InterfaceMonitorOptions;
  readonly #links = new Map<number, TrackedLink>();
  readonly #byName = new Map<string, Set<TrackedLink>>();
  #monitor: RouteMonitor | undefined;

  constructor(options: InterfaceMonitorOptions) {
    this.#options = options;
  }

  /** Subscribes to netlink events, then loads all links and addresses synchronously. Throws if either step fails. */
  start(): void {
    this.#monitor = this.#options.kernel.openMonitor({
      onEvents: (events) => this.#onEvents(events),
      onResync: () => this.#onEventsLost(),
      onError: (error) => this.#options.onFatal(error),
    });
    this.resync();
  }

  /** Lists all links and addresses again, to recover from missed events. Throws if a listing fails. */
  resync(): void {
    const { routes } = this.#options.kernel;
    const links = routes.links();
    const addresses = routes.addresses();
    const listed = new Set(links.map(({ index }) => index));
    for (const [index, tracked] of this.#links) if (!listed.has(index)) this.#onLinkRemoved(tracked.link);
    for (const link of links) this.#onLink(link);
    const present = new Set(addresses.map(({ address, device }) => `${device} ${address}`));
    for (const { addresses: tracked } of this.#links.values())
      for (const address of tracked.values())
        if (!present.has(`${address.device} ${address.address}`)) this.#onAddressRemoved(address);
    for (const address of addresses) this.#recordAddress(address);
    for (const { link } of this.#links.values()) this.#publish(link.name);
  }

  /** Publishes a link that has come up, without waiting for the kernel's notification. Throws if it cannot be read. */
  detectLinkUp(name: string): void {
    const link = this.#options.kernel.routes.link(name);
    if (link?.running !== true) return;
    const isKnownUp = this.#links.get(link.index)?.up === true;
    if (isKnownUp) return;
    // A name that two links share is not published.
    const replaced = this.links().filter((other) => other.name === name && other.index !== link.index);
    for (const other of replaced) this.#onLinkRemoved(other);
    this.#onLink(link);
    must(this.#links.get(link.index), name).awaitsUpEvent = true;
  }

  /** Returns the links as the kernel last reported them. A link's object is replaced whenever it changes. */
  links(): Link[] {
    return [...this.#links.values()].map(({ link }) => link);
  }

  /** Returns a link as the kernel last reported it. Of two links with the same name, it returns the newer. */
  link(indexOrName: number | string): Link | undefined {
    if (typeof indexOrName === "number") return this.#links.get(indexOrName)?.link;
    return [...(this.#byName.get(indexOrName) ?? [])].at(-1)?.link;
  }

  async stop(): Promise<void> {
    for (const tracked of this.#links.values()) cancelTimers(tracked);
    await this.#monitor?.close();
  }

  #onEventsLost(): void {
    try {
      this.resync();
      this.#options.onEventsLost();
    } catch (error) {
      this.#options.onFatal(error as Error);
    }
  }

  #onEvents(events: readonly RouteEvent[]): void {
    for (const event of events) {
      switch (event.kind) {
        case "link":
          if (!this.#isOutdated(event.link)) this.#onLink(event.link);
          this.#options.onTouched(event.link.name);
          break;
        case "link-removed":
          this.#onLinkRemoved(event.link);
          this.#options.onTouched(event.link.name);
          break;
        case "address":
          this.#onAddress(event.address);
          this.#options.onAddressEvent?.(event.address);
          break;
        case "address-removed":
          this.#onAddressRemoved(event.address);
          this.#touchAfterLoss(event.address);
          this.#options.onAddressEvent?.(event.address);
          this.#options.onRouteEvent({ kind: "address-removed", address: event.address });
          break;
        case "route":
        case "route-removed":
          this.#options.onRouteEvent(event);
          break;
        case "neighbor":
        case "neighbor-removed":
          this.#options.onNeighborEvent?.(event.neighbor);
          break;
        default:
          unreachable(event);
      }
    }
  }

  /** The kernel announces a new link as down first. That must not undo what `detectLinkUp` has read since. */
  #isOutdated(link: Link): boolean {
    return !link.running && this.#links.get(link.index)?.awaitsUpEvent === true;
  }

  #onLink(link: Link): void {
    const tracked = this.#links.get(link.index);
    if (tracked === undefined) {
      const added: TrackedLink = {
        link,
        up: link.running,
        cancelDown: undefined,
        awaitsUpEvent: false,
        addresses: new Map(),
        pendingRemovals: new Map(),
      };
      this.#links.set(link.index, added);
      addMember(this.#byName, link.name, added);
      this.#publish(link.name);
      return;
    }
    const oldName = tracked.link.name;
    tracked.link = link;
    tracked.awaitsUpEvent = false;
    if (link.running) {
      tracked.cancelDown?.();
      tracked.cancelDown = undefined;
      tracked.up = true;
    } else if (tracked.up && tracked.cancelDown === undefined)
      tracked.cancelDown = this.#options.clock.after(FLAP_MS, () => {
        tracked.cancelDown = undefined;
        tracked.up = false;
        this.#publish(tracked.link.name);
      });
    if (oldName !== link.name) {
      removeMember(this.#byName, oldName, tracked);
      addMember(this.#byName, link.name, tracked);
      this.#publish(oldName);
      this.#options.onTouched(oldName);
    }
    this.#publish(link.name);
  }

  #onLinkRemoved(link: Link): void {
    const tracked = this.#links.get(link.index);
    if (tracked === undefined) return;
    cancelTimers(tracked);
    this.#links.delete(link.index);
    removeMember(this.#byName, tracked.link.name, tracked);
    this.#publish(tracked.link.name);
  }

  #onAddress(address: InterfaceAddress): void {
    const tracked = this.#recordAddress(address);
    if (tracked !== undefined) this.#publish(tracked.link.name, address.address);
  }

  /** Records an address on its link and cancels any pending removal of it. */
  #recordAddress(address: InterfaceAddress): TrackedLink | undefined {
    const tracked = this.#links.get(address.device);
    tracked?.pendingRemovals.get(address.address)?.();
    tracked?.pendingRemovals.delete(address.address);
    tracked?.addresses.set(address.address, address);
    return tracked;
  }

  #onAddressRemoved({ address, device }: InterfaceAddress): void {
    const tracked = this.#links.get(device);
    if (tracked === undefined || !tracked.addresses.has(address) || tracked.pendingRemovals.has(address)) return;
    const cancel = this.#options.clock.after(FLAP_MS, () => {
      tracked.pendingRemovals.delete(address);
      tracked.addresses.delete(address);
      this.#publish(tracked.link.name);
    });
    tracked.pendingRemovals.set(address, cancel);
  }

  /**
   * Calls `onTouched` after an IPv4 address is removed. When an interface loses its last IPv4 address, the kernel
   * deletes its IPv4 routes without a notification (fib_disable_ip), and does not restore them with the address.
   */
  #touchAfterLoss({ address, device }: InterfaceAddress): void {
    const name = this.#links.get(device)?.link.name;
    if (name !== undefined && !address.includes(":")) this.#options.onTouched(name);
  }

  #publish(name: string, addedAddress?: string): void {
    const [only, second] = this.#byName.get(name) ?? [];
    if (second !== undefined) return;
    const hasChanged = this.#options.interfaces.put(name, only === undefined ? undefined : this.#toInterface(only));
    if (hasChanged) this.#options.onChanged?.(name, addedAddress);
  }

  #toInterface({ link, up, addresses }: TrackedLink): Interface {
    const texts = this.#options.isExcluded(link.name)
      ? []
      : [...addresses.keys()].map((address) => address.slice(0, address.indexOf("/")));
    const { altNames, index, kind, master, mtu, name } = link;
    return {
      name,
      index,
      up,
      mtu,
      addresses: new Set(texts),
      ...(altNames !== undefined && { altNames }),
      ...(master !== undefined && { master }),
      ...(kind === "dummy" && { isDummy: true }),
    };
  }
}

function cancelTimers({ cancelDown, pendingRemovals }: TrackedLink): void {
  cancelDown?.();
  for (const cancel of pendingRemovals.values()) cancel();
  pendingRemovals.clear();
}
