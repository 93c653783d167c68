import { docsLink } from "@bulrush/base/docs";
import type { Family } from "@bulrush/ip";
import type { ProtectionProblem } from "../api/protection.ts";
import type { DataplaneConfig } from "../config/dataplane-config.ts";
import { type FeatureRow, KERNEL_FEATURES, type KernelFeature } from "../config/kernel-features.ts";
import type { Kernel, Sysctls } from "./kernel.ts";
import { probeKernel } from "./nftables/probe.ts";

/** The outcome of probing the kernel for every row of {@link KERNEL_FEATURES}. */
export interface KernelSupport {
  /** The configuration with `missingFeatures` filled in, and without the settings that need one of them. */
  readonly config: DataplaneConfig;
  /** The missing features without which pods cannot be policed. */
  readonly required: readonly FeatureRow[];
  /** Whether the kernel has everything that IPv4 policy requires. */
  readonly canPoliceIpv4: boolean;
  /** The other missing features, except those that another one replaces or that the settings do not need. */
  readonly optional: readonly FeatureRow[];
}

/** Returns the IP families that the dataplane programs. */
export function enabledFamilies({ ipv6Support }: DataplaneConfig): Family[] {
  return ipv6Support ? [4, 6] : [4];
}

/**
 * Probes the kernel. It commits nothing. Throws like {@link probeKernel}.
 *
 * IPv6 stays enabled if the kernel accepts its rules while IPv6 is off (ipv6.disable=1) or not loaded yet. If the kernel
 * has IPv6 but rejects the rules, they count as required, because pods could bypass policy over link-local addresses.
 */
export function checkKernelSupport(requested: DataplaneConfig, kernel: Pick<Kernel, "nft" | "sysctls">): KernelSupport {
  const missing = probeKernel(kernel.nft);
  const ipv6Support = requested.ipv6Support && !missing.has("ip6");
  const config: DataplaneConfig = {
    ...requested,
    missingFeatures: missing,
    ipv6Support,
    wireguard: { ...requested.wireguard, 6: requested.wireguard[6] && ipv6Support },
    packetLog: requested.packetLog && !missing.has("nflog") && !missing.has("limit"),
  };
  const matters = (feature: KernelFeature): boolean => {
    const { ipv6Of, probe } = KERNEL_FEATURES[feature];
    const { family } = probe;
    if (feature === "ip6") return requested.ipv6Support && mayHaveIpv6(kernel.sysctls);
    if (family === "ip6" && !ipv6Support) return false;
    // These probes fail for lack of another feature, which is the one to name.
    if (feature !== family && missing.has(family)) return false;
    if (feature !== "conntrack" && probe.usesConntrack && missing.has("conntrack")) return false;
    if (ipv6Of !== undefined) return !missing.has(ipv6Of);
    if (feature === "queue" || feature === "xt-queue") return missing.has("queue") && missing.has("xt-queue");
    return true;
  };
  const rows = [...missing].filter(matters).map((feature) => KERNEL_FEATURES[feature]);
  const required = rows.filter(({ isRequired }) => isRequired);
  return {
    config,
    required,
    canPoliceIpv4: required.every(({ probe }) => probe.family === "ip6"),
    optional: rows.filter(({ isRequired }) => !isRequired),
  };
}

/** Returns the nodes on which the agent is unready without an optional feature, or `undefined` if there are none. */
export function unreadyCondition(
  { weakens }: FeatureRow,
  { AlwaysFailClosed }: Pick<DataplaneConfig, "AlwaysFailClosed">,
): FeatureRow["weakens"] {
  return AlwaysFailClosed || weakens?.allowsBypass ? weakens : undefined;
}

/** Describes missing features. The options come first, because a report may truncate the message. */
export function describeMissing(
  rows: readonly FeatureRow[],
): Pick<ProtectionProblem, "subject" | "message" | "remedy"> {
  const options = rows.map(({ option }) => option).join(", ");
  const losses = new Set(rows.map(({ loss }) => loss));
  return {
    subject: "kernel",
    message: `The kernel lacks ${options}. ${[...losses].join(" ").slice(0, -1)}`,
    remedy: `Install the kernel's modules or use another kernel, then restart the agent. See ${docsLink("reference/kernel-requirements.md")}`,
  };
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
