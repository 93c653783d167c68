import { type Cidr, maskCidr, parseCidr } from "./cidr.ts";

/** The private, shared and link-local networks (RFCs 1918, 6598, 3927, 4193 and 4291). */
export const NOT_PUBLIC: readonly Cidr[] = [
  "10.0.0.0/8",
  "100.64.0.0/10",
  "169.254.0.0/16",
  "172.16.0.0/12",
  "192.168.0.0/16",
  "fc00::/7",
  "fe80::/10",
].flatMap((text) => parseCidr(text) ?? []);

/** Returns the /16 or /48 that holds a CIDR, or the CIDR itself if it is larger. */
export function siteOf(cidr: Cidr): Cidr {
  return maskCidr({ ...cidr, prefixLength: Math.min(cidr.prefixLength, cidr.family === 4 ? 16 : 48) });
}
