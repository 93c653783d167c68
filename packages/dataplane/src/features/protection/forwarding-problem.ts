import type { Drop, ForwardChain } from "@bulrush/nftables";
import type { PodProbe } from "./pod-probes.ts";
import type { ProtectionProblem } from "../../api/protection.ts";

/**
 * Describes a chain that drops pod traffic, with the commands that fix it. `prefixes` is the InterfacePrefix setting.
 */
export function forwardingProblem(
  chain: ForwardChain,
  drop: Drop<PodProbe>,
  prefixes: readonly string[],
): ProtectionProblem {
  const subject = `${chain.backend === "nftables" ? "" : "legacy "}${chain.family} ${chain.table} ${chain.name}`;
  const { probe, rule } = drop;
  const cause = rule === undefined ? "its drop policy" : `rule ${rule.number} of chain ${rule.chain}`;
  return {
    kind: "ForwardingBlocked",
    subject,
    message: `Host firewall chain "${subject}" drops IPv${probe.family} pod traffic from ${probe.from.device.name} to ${probe.to.device.name} by ${cause}`,
    remedy: `Accept pod traffic in the host firewall (network policy still applies), for example with \`${commands(chain, drop, prefixes).join(" && ")}\``,
  };
}

function commands(
  { backend, family, table, name }: ForwardChain,
  { probe: { pod }, rule }: Drop<PodProbe>,
  prefixes: readonly string[],
): string[] {
  // firewalld does not let other programs change its table.
  if (table === "firewalld")
    return ["firewall-cmd --permanent --zone=trusted --add-source=POD_CIDR", "firewall-cmd --reload"];
  const prefix = pod.hasOwnDevice
    ? [...prefixes, "veth", "eni"].find((candidate) => pod.device.name.startsWith(candidate))
    : undefined;
  const devices = (wildcard: string): string => (prefix === undefined ? pod.device.name : prefix + wildcard);
  // Suggest appending the accept rules, so that existing rules such as kube-proxy's still run first.
  const append = rule === undefined;
  if (family === "inet" || name !== "FORWARD" || !["filter", "mangle"].includes(table))
    return ["iifname", "oifname"].map(
      (key) => `nft '${append ? "add" : "insert"} rule ${family} ${table} ${name} ${key} "${devices("*")}" accept'`,
    );
  const program = `${family}tables-${backend === "nftables" ? "nft" : "legacy"}${table === "filter" ? "" : ` -t ${table}`}`;
  return ["-i", "-o"].map((flag) => `${program} ${append ? "-A" : "-I"} FORWARD ${flag} ${devices("+")} -j ACCEPT`);
}
