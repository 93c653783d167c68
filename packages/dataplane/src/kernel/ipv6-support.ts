import type { Family } from "@bulrush/ip";
import type { NftConnection } from "@bulrush/nftables";
import type { Log } from "../api/handle.ts";
import type { DataplaneConfig } from "../config/dataplane-config.ts";
import type { Kernel, Sysctls } from "./kernel.ts";
import { probe } from "./nftables/probe.ts";

/** Returns the IP families that the dataplane programs. */
export function enabledFamilies({ ipv6Support }: DataplaneConfig): Family[] {
  return ipv6Support ? [4, 6] : [4];
}

/**
 * Returns the configuration with IPv6 disabled, and logs a warning, if the kernel supports neither IPv6 nor IPv6 rules.
 * All families share one transaction, so rejected IPv6 rules would block the IPv4 rules too.
 *
 * IPv6 stays enabled if the kernel accepts the rules while IPv6 is off (ipv6.disable=1) or not loaded yet. It also
 * stays enabled if the kernel has IPv6 but rejects the rules: pods would be unprotected, so the dataplane must not
 * become ready.
 */
export function withSupportedIpv6(
  config: DataplaneConfig,
  kernel: Pick<Kernel, "nft" | "sysctls">,
  log: Log,
): DataplaneConfig {
  if (!config.ipv6Support || mayHaveIpv6(kernel.sysctls) || acceptsIpv6Rules(kernel.nft)) return config;
  log("warn", "Disabling IPv6: the kernel does not support it (CONFIG_IPV6)", { setting: "Ipv6Support" });
  return { ...config, ipv6Support: false, wireguard: { ...config.wireguard, 6: false } };
}

/**
 * Returns whether the kernel may support IPv6. Returns false only if the IPv4 sysctls exist and the IPv6 sysctls do
 * not. Returns true if the sysctls cannot be read.
 */
function mayHaveIpv6(sysctls: Sysctls): boolean {
  try {
    return (
      sysctls.read("net/ipv6/conf/all/forwarding") !== undefined || sysctls.read("net/ipv4/ip_forward") === undefined
    );
  } catch {
    return true;
  }
}

function acceptsIpv6Rules(nft: NftConnection): boolean {
  const base = { type: "filter", hook: "forward", priority: 0, policy: "accept" } as const;
  return probe(nft, "ip6", (transaction, table) => transaction.addChain(table, "c", base)) ?? true;
}
