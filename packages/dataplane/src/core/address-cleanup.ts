/** Lets the reconcilers that attach local pods keep conntrack entries from passing to an address's next owner. */
export interface AddressCleanup {
  /**
   * Records that the conntrack entries of these canonical addresses predate their next local owner. If a local workload
   * has such an address, they are deleted before the rules change, and otherwise in the background.
   */
  markStale(addresses: Iterable<string>): void;
  /**
   * Records that a pod with these canonical addresses has been matched to its interface. If the pod is new, the addresses
   * that may have an earlier owner's entries become stale. A pod that predates the agent keeps its entries.
   */
  onAttached(addresses: Iterable<string>, pod: { readonly isNew: boolean }): void;
  /** Returns true while a local workload has the address and its stale entries could not be deleted yet. */
  isBlocked(address: string): boolean;
}
