/** The configuration of NodeLocal DNSCache, from cluster/addons/dns/nodelocaldns in the Kubernetes repository. */

export const NODE_LOCAL_DNS = "169.254.20.10";

/**
 * Returns shell commands that add or delete the cache's device and rules. A kernel without dummy devices gets a bridge
 * without ports, which also only holds addresses.
 */
export function nodeLocalScript(action: "add" | "delete", addresses: readonly string[]): string {
  const iptables = (table: string, chain: string): string =>
    `iptables -t ${table} ${action === "add" ? "-I" : "-D"} ${chain}`;
  const rules = addresses.flatMap((address) =>
    ["udp", "tcp"].flatMap((protocol) => {
      const [queries, replies] = [`-p ${protocol} -d ${address} --dport 53`, `-p ${protocol} -s ${address} --sport 53`];
      return [
        `${iptables("raw", "PREROUTING")} ${queries} -j NOTRACK`,
        `${iptables("raw", "OUTPUT")} ${queries} -j NOTRACK`,
        `${iptables("raw", "OUTPUT")} ${replies} -j NOTRACK`,
        `${iptables("filter", "INPUT")} ${queries} -j ACCEPT`,
        `${iptables("filter", "OUTPUT")} ${replies} -j ACCEPT`,
      ];
    }),
  );
  const device =
    action === "delete"
      ? ["ip link delete nodelocaldns"]
      : [
          "ip link add nodelocaldns type dummy || ip link add nodelocaldns type bridge",
          ...addresses.map((address) => `ip address add ${address}/32 dev nodelocaldns`),
        ];
  return [...device, ...rules].join("\n");
}

/** Returns the cache's Corefile. It asks `clusterDns` for the cluster's names over TCP, and `upstream` for all others. */
export function nodeLocalCorefile(addresses: readonly string[], clusterDns: string, upstream: string): string {
  const zone = (name: string, forward: string): string =>
    `${name}:53 {\n errors\n cache 30\n bind ${addresses.join(" ")}\n forward . ${forward}\n}\n`;
  return zone("cluster.local", `${clusterDns} {\n force_tcp\n }`) + zone(".", upstream);
}
