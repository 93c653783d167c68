import { closing } from "@bulrush/base";
import { type FirewallReader, type FirewallChainRef, type TableRef } from "@bulrush/nftables";
import type { DataplaneConfig } from "../config/dataplane-config.ts";
import { hasEnforcedPolicy } from "../features/policy/enforcement-record.ts";
import { openHostKernel } from "../kernel/host-kernel.ts";
import { checkKernelSupport, type KernelSupport } from "../kernel/kernel-support.ts";

/** Supported kernel features, and the objects that other programs created in one network namespace. */
export interface KernelInspection extends Pick<KernelSupport, "required" | "optional"> {
  readonly devices: ReadonlySet<string>;
  readonly tables: readonly TableRef[];
  /** The requested chains that have rules in iptables-nft's filter tables, or in iptables-legacy. */
  readonly filterChains: ReadonlySet<string>;
  /** The forward chains whose policy is to drop. Their rules may still accept pod traffic. */
  readonly dropPolicies: readonly Omit<FirewallChainRef, "hook">[];
}

/**
 * Returns true if this host has never enforced policy, and its kernel lacks a required feature. It commits nothing.
 *
 * @throws CodedError if the kernel cannot be read, with the code DATAPLANE_PROBE if the probe is inconclusive.
 */
export function isUnsupportedHost(config: DataplaneConfig): boolean {
  using kernel = closing(openHostKernel());
  return !hasEnforcedPolicy({ config, kernel }) && checkKernelSupport(config, kernel).required.length > 0;
}

/**
 * Inspects the calling thread's network namespace. It commits nothing, but a probe can load kernel modules.
 *
 * @throws CodedError from the netlink or nftables package, for example without CAP_NET_ADMIN or nftables support.
 */
export function inspectKernel(config: DataplaneConfig, chainNames: readonly string[]): KernelInspection {
  using kernel = closing(openHostKernel());
  const { nft } = kernel;
  // List the tables first: this throws without CAP_NET_ADMIN, whereas a probe would report a missing feature.
  const tables = nft.tables();
  const { optional, required } = checkKernelSupport(config, kernel);
  const chains = new Set([...nft.rules("ip", "filter"), ...nft.rules("ip6", "filter")].map(({ chain }) => chain));
  const firewall = kernel.firewall as FirewallReader;
  const legacy = firewall.readLegacy();
  const refs = [...firewall.listInParts()].flat();
  const dropPolicies = [...refs.flatMap((ref) => firewall.read(ref) ?? []), ...legacy]
    .filter(({ policy }) => policy === "drop")
    .map(({ family, table, name }) => ({ family, table, name }));
  const hasRules = (name: string): boolean => chains.has(name) || legacy.some((table) => table.rules(name).length > 0);
  const devices = new Set(kernel.routes.links().map(({ name }) => name));
  return {
    required,
    optional,
    devices,
    tables,
    dropPolicies,
    filterChains: new Set(chainNames.filter(hasRules)),
  };
}
