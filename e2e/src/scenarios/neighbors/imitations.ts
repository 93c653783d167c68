/** Neighbors that are imitated by the devices, routes and rules that they create. */
import { createHash } from "node:crypto";
import { NODE_LOCAL_DNS, nodeLocalScript } from "../../harness/real-cluster/node-local-dns.ts";
import { PORT } from "./host.ts";
import { type Checks, probes } from "./probes.ts";
import { callPlugin, type CniResult, type Pod, type NeighborsTestbed } from "./testbed.ts";

/** A pod's IPv6 packets for another node's host port or node port keep their source, and travel outside the tunnel. */
export async function dualStackK3s({ router, nodes, server }: NeighborsTestbed): Promise<Checks> {
  for (const node of nodes) {
    await node.shell("ip6tables -t nat -F FLANNEL-POSTRTG");
    await router.shell(`ip route add ${node.podCidrs[1]} via ${node.addresses[1]}`);
  }
  return { pods: probes(router, server.addresses.slice(1), PORT) };
}

/** The pods of the nested cluster have the addresses of `client` and `server`, and its nodes route them directly. */
export function nestedKind(bridgeNetfilter: number): (testbed: NeighborsTestbed) => Promise<Checks> {
  return async ({ nodes: [node], client, server }) => {
    await node.shell(`
      sysctl -q net.bridge.bridge-nf-call-ip{,6}tables=${bridgeNetfilter}
      ip link add br-kind up type bridge
      ip address add 172.18.0.1/16 dev br-kind`);
    const members = [
      { name: "kind-1", address: "172.18.0.2", pod: client.addresses[0] ?? "" },
      { name: "kind-2", address: "172.18.0.3", pod: server.addresses[0] ?? "" },
    ] as const;
    const own = [];
    for (const [{ name, address, pod }, other] of [members, [members[1], members[0]]] as const) {
      const host = await node.nest(name, [address]);
      await node.shell(`ip link add veth${name} up master br-kind type veth peer name eth0 netns ${name}`);
      await host.shell(`
        ip address add ${address}/16 dev eth0; ip address add ${pod} dev lo; ip link set eth0 up
        ip route add ${other.pod} via ${other.address} src ${pod}`);
      own.push(...probes(host, [other.address, other.pod], PORT), ...probes(node, [address], PORT));
    }
    return { own };
  };
}

/** Attaches a pod as the AWS VPC CNI does. `ptp` stands in for the chained plugin that adds IPv4 egress. */
export async function attachEksPod(pod: Pod): Promise<CniResult> {
  const { name, addresses } = pod.host;
  const veth = `eni${createHash("sha1").update(`default.${name}`).digest("hex").slice(0, 11)}`;
  await pod.node.shell(`
    ip link add ${veth} up type veth peer name eth0 netns ${name}
    ip address add fe80::1/64 dev ${veth}; ip route add ${addresses[0]} dev ${veth}`);
  await pod.host.shell(`
    ip link set eth0 up; ip address add ${addresses[0]}/128 dev eth0; ip route add default via fe80::1 dev eth0`);
  const ipam = { type: "host-local", subnet: "169.254.172.0/22", routes: [{ dst: "0.0.0.0/0" }] };
  const egress = await callPlugin(pod, "v4if0", { type: "ptp", ipMasq: true, ipam });
  return {
    cniVersion: "1.0.0",
    interfaces: [{ name: veth }, { name: "eth0", sandbox: `/run/netns/${name}` }, ...egress.interfaces],
    ips: [{ address: `${addresses[0]}/128`, interface: 1 }],
  };
}

export function eks({ router, nodes, client, server }: NeighborsTestbed): Promise<Checks> {
  const pods = [client, server].flatMap((pod) => [
    ...probes(pod, router.addresses.slice(0, 1), PORT),
    ...nodes.flatMap(({ addresses }) => probes(pod, [addresses[0]], PORT, ["tcp"])),
  ]);
  return Promise.resolve({ pods });
}

export async function nodeLocalDns({ nodes: [node], client }: NeighborsTestbed): Promise<Checks> {
  await node.shell(nodeLocalScript("add", [NODE_LOCAL_DNS]));
  await node.serve(`${NODE_LOCAL_DNS}:53`);
  return { pods: probes(client, [NODE_LOCAL_DNS], 53), own: probes(node, [NODE_LOCAL_DNS], 53) };
}

/** Nothing listens on the mesh's port, so a connection succeeds only through both proxies. */
export async function sidecar({ client, server }: NeighborsTestbed): Promise<Checks> {
  const [MESH_PORT, PROXY_PORT, PROXY_USER] = [9080, 15_001, 1337];
  const address = server.addresses[0] ?? "";
  const redirect = `-p tcp --dport ${MESH_PORT} -j REDIRECT --to-ports ${PROXY_PORT}`;
  const proxy = `setpriv --reuid=${PROXY_USER} busybox nc -ll -p ${PROXY_PORT} -e busybox nc`;
  await client.shell(`iptables -t nat -A OUTPUT -m owner ! --uid-owner ${PROXY_USER} ${redirect}`);
  await client.daemon(`${proxy} ${address} ${MESH_PORT}`);
  await server.shell(`iptables -t nat -A PREROUTING ${redirect}`);
  await server.daemon(`${proxy} 127.0.0.1 ${PORT}`);
  return { pods: probes(client, [address], MESH_PORT, ["tcp"]) };
}

/** Only `peer` listens on these ports, so that no other host can answer. */
export async function multicast({ client, peer }: NeighborsTestbed): Promise<Checks> {
  const groups = ["224.0.0.251:5353", "239.255.255.250:1900", "[ff02::fb]:5354"];
  const BROADCAST_PORT = 137;
  for (const address of [...groups, BROADCAST_PORT]) await peer.serve(address);
  const [linkLocal = ""] = /fe80:[^/]+/.exec(await peer.shell("ip address show dev eth0")) ?? [];
  return {
    pods: [
      ...groups.map((group) => ({ from: client, target: `group/${group}` })),
      ...probes(client, ["10.244.1.255"], BROADCAST_PORT, ["group"]),
      ...probes(client, [`${linkLocal}%eth0`], PORT),
    ],
  };
}

const REMOTE = "203.0.113.1";

/** Adds a host that node-1 reaches only through routing table 100, which `rules` must select. */
async function routeByRules({ nodes: [node], client }: NeighborsTestbed, rules: string): Promise<Checks> {
  const remote = await node.nest("remote", [REMOTE]);
  await node.shell(`
    ip link add vpn0 up type veth peer name eth0 netns remote
    ip address add 198.51.100.2/24 dev vpn0
    ip route add default via 198.51.100.1 table 100
    ${rules}`);
  await remote.shell(`
    ip address add 198.51.100.1/24 dev eth0; ip address add ${REMOTE} dev lo; ip link set eth0 up
    ip route add default via 198.51.100.2`);
  await remote.serve(`${REMOTE}:443`);
  return { pods: probes(client, [REMOTE], 443), own: probes(node, [REMOTE], 443) };
}

export function wgQuick(testbed: NeighborsTestbed): Promise<Checks> {
  return routeByRules(
    testbed,
    `ip rule add not fwmark 51820 table 100
    ip rule add table main suppress_prefixlength 0
    sysctl -q net.ipv4.conf.all.src_valid_mark=1
    iptables -t mangle -A POSTROUTING -p udp -m mark --mark 51820 -j CONNMARK --save-mark
    iptables -t mangle -A PREROUTING -p udp -j CONNMARK --restore-mark`,
  );
}

export function markRouting(testbed: NeighborsTestbed): Promise<Checks> {
  return routeByRules(
    testbed,
    `ip rule add fwmark 1 table 100
    sysctl -q net.ipv4.conf.{all,vpn0}.rp_filter=0
    for chain in PREROUTING OUTPUT; do iptables -t mangle -A $chain -d ${REMOTE} -j MARK --or-mark 1; done
    iptables -t nat -A POSTROUTING -o vpn0 -j MASQUERADE`,
  );
}
