/** Describes the rules of a previous Felix that the agent cannot remove. */
import type { FirewallReader, TableReadback } from "@bulrush/nftables";
import type { ProtectionProblem } from "../../api/protection.ts";
import { droppingChains } from "./accept-rules.ts";
import { jumpsToFelix } from "./felix-rules.ts";

const EFFECT = "They enforce outdated policy and block new pods";

/** Returns a problem for each IP family in which iptables-legacy has Felix's rules. May throw a NetlinkError. */
export function legacyLeftovers(firewall: FirewallReader): ProtectionProblem[] {
  return firewall
    .readLegacy()
    .filter(jumpsToFelix)
    .map(({ family }) => `${family}tables-legacy`)
    .map((program) => ({
      kind: "LeftoverRules",
      subject: program,
      message: `Felix's rules are in ${program}, which the agent cannot change. ${EFFECT}`,
      remedy: `Once Felix has stopped, make sure that the host firewall itself accepts pod traffic in FORWARD, and tunnel, pod and failsafe traffic in INPUT and OUTPUT. Then run \`${program}-save | grep -v 'cali[-:]' | ${program}-restore\` on the node, or drain and reboot it`,
    }));
}

/**
 * Returns a problem if Felix's host endpoint rules may be what lets traffic through the host firewall, such as SSH to a
 * failsafe port. Unlike workload traffic, that traffic cannot be accepted wholesale: the host would be open whenever
 * Bulrush's table is missing.
 */
export function hostEndpointDependency(filter: TableReadback): ProtectionProblem | undefined {
  const hasHostEndpoint = [...filter.chains.values()].some(
    ({ name, rules }) => name.startsWith("cali-fh-") && rules.length > 0,
  );
  const dropping = hasHostEndpoint ? droppingChains(filter) : [];
  if (dropping.length === 0) return undefined;
  const subject = `${filter.family} ${filter.name}`;
  return {
    kind: "LeftoverRules",
    subject,
    message: `Felix's rules must stay in table "${subject}", because its host endpoint rules accept traffic that the host firewall can drop in ${new Intl.ListFormat("en").format(dropping)}. ${EFFECT}`,
    remedy:
      "Make the host firewall accept the failsafe ports and the traffic that host endpoint policy allows, then set FELIX_IPTABLESACCEPTRULES=Enabled for the agent",
  };
}

/** Describes Felix's rules in an iptables-nft table that a failed transaction did not remove. */
export function failedRemoval(subject: string, error: string): ProtectionProblem {
  return {
    kind: "LeftoverRules",
    subject,
    message: `Failed to remove Felix's rules from table "${subject}" (${error}). ${EFFECT}`,
    remedy: "Check that Felix is not running. The agent keeps retrying",
  };
}
