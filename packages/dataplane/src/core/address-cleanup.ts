/** Lets the reconcilers that attach local pods keep conntrack entries from passing to an address's next owner. */
export interface AddressCleanup {
  /**
   * Records that the conntrack entries of these canonical addresses predate their next local owner. If a local workload
   * has such an address, they are deleted before the rules change, and otherwise in the background.
   */
  markStale(addresses: Iterable<string>): void;
  /** Returns true while a local workload has the address and its stale entries could not be deleted yet. */
  isBlocked(address: string): boolean;
}
