import type { Drop, FirewallChain } from "@bulrush/nftables";
import type { PodProbe } from "./pod-probes.ts";
import type { ProtectionProblem } from "../../api/protection.ts";

/**
 * Describes a chain that drops pod traffic, with the commands that fix it. `prefixes` is the InterfacePrefix setting.
 */
export function forwardingProblem(
  chain: FirewallChain,
  drop: Drop<PodProbe>,
  prefixes: readonly string[],
): ProtectionProblem {
  const { family, from, pod, to } = drop.probe;
  const prefix = pod.hasOwnDevice
    ? [...prefixes, "veth", "eni"].find((candidate) => pod.device.name.startsWith(candidate))
    : undefined;
  const devices = (wildcard: string): string => (prefix === undefined ? pod.device.name : prefix + wildcard);
  return problem(chain, drop, `IPv${family} pod traffic from ${from.device.name} to ${to.device.name}`, "pod traffic", {
    firewalld: "--zone=trusted --add-source=POD_CIDR",
    nft: ["iifname", "oifname"].map((key) => `${key} "${devices("*")}"`),
    iptables: ["-i", "-o"].map((flag) => `${flag} ${devices("+")}`),
  });
}

/** Describes an input chain that drops the VXLAN packets of other nodes, with the commands that fix it. */
export function vxlanProblem(chain: FirewallChain, drop: Drop): ProtectionProblem {
  const { family, udpPort } = drop.probe;
  return problem(chain, drop, `IPv${family} VXLAN packets from other nodes`, `UDP port ${udpPort}`, {
    firewalld: `--add-port=${udpPort}/udp`,
    nft: [`udp dport ${udpPort}`],
    iptables: [`-p udp --dport ${udpPort}`],
  });
}

/** The matches of the rules that accept the dropped traffic, in the syntax of each tool. */
interface Matches {
  readonly firewalld: string;
  readonly nft: readonly string[];
  readonly iptables: readonly string[];
}

function problem(
  chain: FirewallChain,
  { rule }: Drop,
  dropped: string,
  accept: string,
  matches: Matches,
): ProtectionProblem {
  const subject = `${chain.backend === "nftables" ? "" : "legacy "}${chain.family} ${chain.table} ${chain.name}`;
  const cause = rule === undefined ? "its drop policy" : `rule ${rule.number} of chain ${rule.chain}`;
  // Where possible, suggest appending the accept rules, so that existing rules such as kube-proxy's still run first.
  const example = commands(chain, matches, rule === undefined).join(" && ");
  return {
    kind: "ForwardingBlocked",
    subject,
    message: `Host firewall chain "${subject}" drops ${dropped} by ${cause}`,
    remedy: `Accept ${accept} in the host firewall (network policy still applies), for example with \`${example}\``,
  };
}

function commands({ backend, family, table, hook, name }: FirewallChain, matches: Matches, append: boolean): string[] {
  // firewalld does not let other programs change its table.
  if (table === "firewalld") return [`firewall-cmd --permanent ${matches.firewalld}`, "firewall-cmd --reload"];
  if (family === "inet" || name !== hook.toUpperCase() || !["filter", "mangle"].includes(table))
    return matches.nft.map(
      (match) => `nft '${append ? "add" : "insert"} rule ${family} ${table} ${name} ${match} accept'`,
    );
  const program = `${family}tables-${backend === "nftables" ? "nft" : "legacy"}${table === "filter" ? "" : ` -t ${table}`}`;
  return matches.iptables.map((match) => `${program} ${append ? "-A" : "-I"} ${name} ${match} -j ACCEPT`);
}
