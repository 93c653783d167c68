import { closing } from "@bulrush/base";
import { type FirewallReader, type FirewallChainRef, planTable, type TableRef } from "@bulrush/nftables";
import type { DataplaneConfig } from "../config/dataplane-config.ts";
import { unsupportedFeatures } from "../features/policy/kernel-support.ts";
import { renderRuleset } from "../features/policy/render-ruleset.ts";
import { openHostKernel } from "../kernel/host-kernel.ts";
import { withSupportedIpv6 } from "../kernel/ipv6-support.ts";
import { probe, probeQueue } from "../kernel/nftables/probe.ts";

/** Supported kernel features, and the objects that other programs created in one network namespace. */
export interface KernelInspection {
  /** The tables of the agent's base ruleset that the kernel does not accept. The agent cannot start without them. */
  readonly rejectedTables: readonly TableRef[];
  /** The warnings that the agent would log about optional kernel features. */
  readonly warnings: readonly string[];
  /** Whether the kernel accepts a rule that queues packets, as domain name rules need. */
  readonly canQueue: boolean;
  readonly devices: ReadonlySet<string>;
  readonly tables: readonly TableRef[];
  /** The requested chains that have rules in iptables-nft's filter tables, or in iptables-legacy. */
  readonly filterChains: ReadonlySet<string>;
  /** The forward chains whose policy is to drop. Their rules may still accept pod traffic. */
  readonly dropPolicies: readonly Omit<FirewallChainRef, "hook">[];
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
  const warnings = unsupportedFeatures(nft);
  const supported = withSupportedIpv6(config, kernel, (_level, message) => void warnings.push(message));
  const rejectedTables = renderRuleset([], supported)
    .filter((table) => !probe(nft, table.family, (batch, { name }) => planTable({ ...table, name }, undefined, batch)))
    .map(({ family, name }) => ({ family, name }));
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
    rejectedTables,
    warnings,
    canQueue: probeQueue(nft, 0) !== undefined,
    devices,
    tables,
    dropPolicies,
    filterChains: new Set(chainNames.filter(hasRules)),
  };
}
