const CONNECTION_SET = /^\tset conn-[^]*?^\t\}$/gm;

/**
 * Removes the `conn-*` sets from the output of `nft list`. They name the addresses of past connections, former backends
 * and expired domain names, so an address in them does not show that policy admits it.
 */
export function withoutConnectionSets(listing: string): string {
  return listing.replaceAll(CONNECTION_SET, "");
}
