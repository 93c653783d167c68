/** Returns the address of a /32 or /128 CIDR, or undefined for any other prefix length. */
export function singleAddress(destination: string): string | undefined {
  const suffix = destination.includes(":") ? "/128" : "/32";
  return destination.endsWith(suffix) ? destination.slice(0, -suffix.length) : undefined;
}
