import type { NeighborResponder, NeighborResponderOptions } from "@bulrush/netlink";

/** Fake ARP and NDP responders that record their addresses and open no sockets. */
export class FakeNeighbors {
  /** One entry per opened ARP or NDP responder, formatted as "FAMILY at IFINDEX with MAC". */
  readonly opened: string[] = [];
  /** The IP addresses announced through ARP or NDP, with one entry per announcement. */
  readonly announced: string[] = [];
  /** Number of times the fake ARP and NDP responders were polled for requests. */
  pollCount = 0;
  /** If set, `open` throws this error. */
  openError: Error | undefined;
  /** Indexes of the interfaces on which polling for ARP and NDP requests fails. */
  readonly down: Set<number> = new Set();
  readonly #addresses = new Map<NeighborResponderOptions, ReadonlySet<string>>();

  open(options: NeighborResponderOptions): NeighborResponder {
    if (this.openError !== undefined) throw this.openError;
    const { device, family, from, mac } = options;
    this.opened.push(`${family} at ${device} with ${mac}${from === undefined ? "" : ` from ${from}`}`);
    this.#addresses.set(options, new Set());
    return {
      set: (addresses) => {
        const desired = new Set(addresses);
        const previous = this.#addresses.get(options);
        this.announced.push(...[...desired].filter((address) => previous?.has(address) !== true));
        this.#addresses.set(options, desired);
      },
      announce: () => void this.announced.push(...(this.#addresses.get(options) ?? [])),
      respond: () => {
        this.pollCount++;
        if (this.down.has(device)) throw new Error("Network is down");
        return 0;
      },
      close: () => void this.#addresses.delete(options),
    };
  }

  /**
   * Returns the addresses for which ARP or NDP requests are currently answered, sorted and formatted as "ADDRESS at
   * IFINDEX".
   */
  proxiedAddresses(): string[] {
    return [...this.#addresses]
      .flatMap(([{ device }, addresses]) => [...addresses].map((address) => `${address} at ${device}`))
      .sort();
  }
}
