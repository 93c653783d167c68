import { closing } from "@bulrush/base";
import { isHostCidr, parseCidr } from "@bulrush/ip";
import type { RouteConnection } from "@bulrush/netlink";
import { findDrop, type FirewallReader } from "@bulrush/nftables";
import type { ProtectionProblem } from "../../api/protection.ts";
import { openHostKernel } from "../../kernel/host-kernel.ts";
import { isWorkloadInterface } from "../../kernel/interface-names.ts";
import { SKIPPED_CHAINS, SKIPPED_TABLES } from "../protection/forwarding-check.ts";
import { forwardingProblem } from "../protection/forwarding-problem.ts";
import { type PodProbe, podProbes } from "../protection/pod-probes.ts";
import { isFelixChain, jumpTargets, OWN_CHAIN_PREFIX } from "./felix-rules.ts";
import { hostEndpointDependency, legacyLeftovers } from "./leftover-problems.ts";

/** The state of the host firewall after an agent with default settings has replaced Felix. */
export interface HostFirewallReport {
  /** Felix's rules that the agent cannot remove: those in iptables-legacy, and those that host traffic depends on. */
  readonly leftovers: readonly ProtectionProblem[];
  /** The forward chains that would drop pod traffic. Undefined if the host has no pod to evaluate them for. */
  readonly blocked: readonly ProtectionProblem[] | undefined;
  /** The names of the forward chains that would drop pod traffic if the agent did not add its accept rules to them. */
  readonly handled: readonly string[];
}

/**
 * Inspects the firewall of the current network namespace without changing it. Pods are found by their host routes
 * through interfaces with one of `interfacePrefixes`. Needs CAP_NET_ADMIN.
 *
 * @throws CodedError if the kernel cannot be read.
 */
export function inspectHostFirewall(interfacePrefixes: readonly string[] = ["cali"]): HostFirewallReport {
  using kernel = closing(openHostKernel());
  const firewall = kernel.firewall as FirewallReader;
  const filters = (["ip", "ip6"] as const).flatMap((family) => kernel.nft.readTable(family, "filter") ?? []);
  const leftovers = [...legacyLeftovers(firewall), ...filters.flatMap((table) => hostEndpointDependency(table) ?? [])];
  const probes = findProbes(kernel.routes, interfacePrefixes);
  const refs = [...firewall.listInParts()].flat();
  const chains = refs.flatMap((ref) => (SKIPPED_TABLES.test(ref.table) ? [] : (firewall.read(ref) ?? [])));
  const blocked: ProtectionProblem[] = [];
  const handled: string[] = [];
  for (const chain of [...chains, ...firewall.readLegacy()]) {
    const replaced = jumpTargets(chain).filter((name) => isFelixChain(name) || name.startsWith(OWN_CHAIN_PREFIX));
    const drop = findDrop(chain, probes, new Set([...SKIPPED_CHAINS, ...replaced]));
    if (drop === undefined) continue;
    const problem = forwardingProblem(chain, drop, interfacePrefixes);
    if (chain.backend === "nftables" && replaced.length > 0) handled.push(problem.subject);
    else blocked.push(problem);
  }
  return { leftovers, blocked: probes.length === 0 ? undefined : blocked, handled };
}

function findProbes(kernel: Pick<RouteConnection, "links" | "routes">, prefixes: readonly string[]): PodProbe[] {
  const links = new Map(kernel.links().map((link) => [link.index, link]));
  return ([4, 6] as const).flatMap((family) => {
    const routes = kernel.routes({ family });
    const local = routes.flatMap(({ destination, device = 0 }) => {
      const cidr = parseCidr(destination);
      if (cidr === undefined || !isHostCidr(cidr)) return [];
      const interfaceName = links.get(device)?.name ?? "";
      return isWorkloadInterface(interfaceName, prefixes) ? [cidr] : [];
    });
    return podProbes({
      family,
      local,
      remote: undefined,
      routes,
      interfaces: { byIndex: (index) => links.get(index) },
    });
  });
}
