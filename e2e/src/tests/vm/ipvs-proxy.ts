import { FAMILIES, type Peer, type VmLab } from "./vm-lab.ts";

/** A Service with one backend. It has every port for TCP, UDP and SCTP, in both IP families. */
export interface Service {
  readonly backend: Peer;
  readonly clusterIp: Peer;
  readonly loadBalancerIp: Peer;
  readonly ports: readonly ServicePort[];
}

export interface ServicePort {
  readonly port: number;
  readonly nodePort: number;
  readonly targetPort: number;
}

/** Returns a Service whose addresses and node ports derive from `number`, which is from 1 to 99. */
export function serviceOf(backend: Peer, number: number, targetPorts: readonly number[]): Service {
  return {
    backend,
    clusterIp: { name: `ClusterIP of ${backend.name}`, addresses: { 4: `10.96.0.${number}`, 6: `fd96::${number}` } },
    loadBalancerIp: {
      name: `LoadBalancer IP of ${backend.name}`,
      addresses: { 4: `203.0.113.${number}`, 6: `2001:db8:1::${number}` },
    },
    ports: targetPorts.map((targetPort, i) => ({ port: 80 + i, nodePort: 30_000 + 10 * number + i, targetPort })),
  };
}

const PROTOCOL_OPTIONS = ["--tcp-service", "--udp-service", "--sctp-service"];

/**
 * Configures a node as kube-proxy does in IPVS mode, with ipvsadm: the device kube-ipvs0, the sysctls, the virtual
 * servers, and masquerading through the mark 0x4000. Masqueraded are hairpin traffic, node ports, load balancer
 * addresses, and ClusterIP traffic from outside 10.65.0.0/16 and fd65::/16.
 */
export function startIpvsProxy(lab: VmLab, node: Peer, services: readonly Service[]): void {
  const addresses: string[] = [];
  const servers: string[] = [];
  const tables: string[] = [];
  for (const family of FAMILIES) {
    const endpoint = ({ addresses: { 4: ipv4, 6: ipv6 } }: Peer, port: number): string =>
      family === 4 ? `${ipv4}:${port}` : `[${ipv6}]:${port}`;
    for (const { backend, clusterIp, loadBalancerIp, ports } of services) {
      for (const peer of [clusterIp, loadBalancerIp])
        addresses.push(`address add ${peer.addresses[family]} dev kube-ipvs0`);
      for (const { nodePort, port, targetPort } of ports)
        for (const front of [endpoint(clusterIp, port), endpoint(loadBalancerIp, port), endpoint(node, nodePort)])
          for (const option of PROTOCOL_OPTIONS)
            servers.push(`-A ${option} ${front} -s rr`, `-a ${option} ${front} -r ${endpoint(backend, targetPort)} -m`);
    }
    const [ip, pods] = family === 4 ? ["ip", "10.65.0.0/16"] : ["ip6", "fd65::/16"];
    const all = (key: "backend" | "clusterIp" | "loadBalancerIp"): string[] =>
      services.map((service) => service[key].addresses[family]);
    const hairpins = all("backend").map((address) => `${address} . ${address}`);
    tables.push(`table ${ip} proxy {
      chain services {
        ${ip} saddr != ${pods} ${ip} daddr { ${all("clusterIp").join()} } meta mark set mark or 0x4000
        ${ip} daddr { ${all("loadBalancerIp").join()} } meta mark set mark or 0x4000
        fib daddr type local th dport 30000-32767 meta mark set mark or 0x4000
      }
      chain prerouting { type nat hook prerouting priority -100; jump services; }
      chain output { type nat hook output priority -100; jump services; }
      chain postrouting {
        type nat hook postrouting priority 100
        ${ip} saddr . ${ip} daddr { ${hairpins.join()} } masquerade
        meta mark and 0x4000 != 0 meta mark set mark xor 0x4000 masquerade fully-random
      }
    }`);
  }
  lab.shell(node, "nft -f -", `${tables.join("\n")}\n`);
  lab.shell(node, "ip link add kube-ipvs0 type dummy; ip -batch -", `${addresses.join("\n")}\n`);
  lab.shell(node, "modprobe ip_vs; sysctl -qw net.ipv4.vs.conntrack=1 net.ipv4.vs.expire_nodest_conn=1");
  lab.shell(node, "ipvsadm --restore", `${servers.join("\n")}\n`);
}
