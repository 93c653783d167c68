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
 * The settings without IPv6 where this kernel has none and no rules for it either, with a warning. The rules of all
 * families are one batch: those of a family that the kernel does not know would keep out the others.
 *
 * A kernel that takes the rules gets them, though IPv6 is off (ipv6.disable=1) or not loaded yet: they are there when it
 * comes. One that has IPv6 and refuses the rules gets them too, and is not ready: without rules its pods would not be
 * guarded.
 */
export function withSupportedIpv6(
  config: DataplaneConfig,
  kernel: Pick<Kernel, "nft" | "sysctls">,
  log: Log,
): DataplaneConfig {
  if (!config.ipv6Support || mayHaveIpv6(kernel.sysctls) || takesRules(kernel.nft)) return config;
  log("warn", "IPv6 stays off: this kernel has none (CONFIG_IPV6)", { setting: "Ipv6Support" });
  return { ...config, ipv6Support: false, wireguard: { ...config.wireguard, 6: false } };
}

/** Settings that cannot be looked at say nothing. */
function mayHaveIpv6(sysctls: Sysctls): boolean {
  try {
    return (
      sysctls.read("net/ipv6/conf/all/forwarding") !== undefined || sysctls.read("net/ipv4/ip_forward") === undefined
    );
  } catch {
    return true;
  }
}

function takesRules(nft: NftConnection): boolean {
  const base = { type: "filter", hook: "forward", priority: 0, policy: "accept" } as const;
  return probe(nft, "ip6", (transaction, table) => transaction.addChain(table, "c", base)) ?? true;
}
