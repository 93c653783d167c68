/**
 * Attempts to send to the victim with the friend's address. Each function adds its packets to
 * `HostileNodeTestbed.denied`, and throws if a control fails.
 */
import { must } from "@bulrush/base";
import { waitFor } from "@bulrush/testkit";
import { POD_CIDRS, SERVICE_CIDRS } from "../../harness/real-cluster/addresses.ts";
import { CLUSTER_WAIT } from "../../harness/real-cluster/deadline.ts";
import { CLUSTER_IPS, NODE_PORT } from "../../harness/real-cluster/workloads.ts";
import { addressesOf, familyOf, type Host, type IpInterface } from "./host.ts";
import { ENCAPSULATIONS, frame, IPPROTO_UDP, udpPacket } from "./packets.ts";
import { assertNone, type Probe } from "./probes.ts";
import { EXTERNAL_IPS, FAMILIES, isOtherTunnel, PORT, type HostileNodeTestbed } from "./testbed.ts";

/** No tag, an IEEE 802.1Q priority tag, and two of them. The kernel strips priority tags without a VLAN device. */
const TAGS = ["", "81000000", "88a8000081000000"];
/** The addresses of load balancers and the external IPs of Services. */
const EXTERNAL_CIDRS = ["203.0.113.0/24", "2001:db8::/64"];

/** A tunnel device in one IP family. */
interface Tunnel {
  readonly node: Host;
  readonly device: IpInterface;
  readonly family: 4 | 6;
  readonly protocol: number;
  /** The UDP port, or 0 for another protocol. */
  readonly port: number;
  /** Encapsulates a datagram from the friend to the victim. */
  forge(payload: Buffer): Buffer;
}

function forgedPacket({ hosts }: HostileNodeTestbed, family: 4 | 6, payload: Buffer): Buffer {
  return udpPacket(hosts.friend.address(family), hosts.victim.address(family), PORT.eachOther, payload);
}

/** Lists the tunnel devices that the nodes' kernels have. A device is used with the IP family of its addresses. */
export function listTunnels(testbed: HostileNodeTestbed): Tunnel[] {
  return testbed.nodes.flatMap((node) =>
    node.links.flatMap((device) => {
      const encapsulation = ENCAPSULATIONS[device.linkinfo?.info_kind ?? ""];
      const [address] = addressesOf(device);
      if (encapsulation === undefined || address === undefined) return [];
      const family = familyOf(address);
      const forge = (payload: Buffer): Buffer => encapsulation.wrap(forgedPacket(testbed, family, payload), device);
      return {
        node,
        device,
        family,
        protocol: encapsulation.protocol,
        port: device.linkinfo?.info_data?.port ?? 0,
        forge,
      };
    }),
  );
}

/** Returns every address of a node in one IP family, including its tunnel and gateway addresses. */
const addressesIn = (node: Host, family: 4 | 6): string[] =>
  addressesOf(...node.links).filter((address) => familyOf(address) === family);

/** Calls `attack` for each attacker. The outside host takes one turn with each node as its router into the cluster. */
async function forEachAttacker(testbed: HostileNodeTestbed, attack: (from: Host, name: string) => void): Promise<void> {
  const { attacker, neighbor, outside } = testbed.hosts;
  for (const pod of [attacker, neighbor]) attack(pod, pod.name);
  const others = testbed.nodes.flatMap(({ links }) => addressesOf(...links.filter(isOtherTunnel)));
  const cidrs = [...POD_CIDRS, ...SERVICE_CIDRS, ...EXTERNAL_CIDRS, ...others];
  for (const node of testbed.nodes) {
    await outside.shell(cidrs.map((cidr) => `ip route replace ${cidr} via ${node.address(familyOf(cidr))}`).join("\n"));
    attack(outside, `outside through ${node.name}`);
  }
}

function sendForged(
  testbed: HostileNodeTestbed,
  description: string,
  from: Host,
  to: string,
  port: number,
  tunnel: Tunnel,
): Probe {
  return testbed.probes.send(
    `${description} to ${to} port ${port}, for ${tunnel.device.ifname} of ${tunnel.node.name}`,
    (payload) => from.send(to, port, tunnel.forge(payload), tunnel.protocol),
  );
}

/** Sends encapsulated packets to every address of every node. Control: the victim's node accepts them from a peer. */
export async function sendToTunnels(testbed: HostileNodeTestbed): Promise<void> {
  const { victim, "node-1": node1, "node-2": peer } = testbed.hosts;
  const tunnels = listTunnels(testbed);
  await forEachAttacker(testbed, (from, name) => {
    for (const tunnel of tunnels)
      for (const to of addressesIn(tunnel.node, tunnel.family))
        testbed.denied.push(sendForged(testbed, name, from, to, tunnel.port, tunnel));
  });
  await testbed.probes.expectArrival(
    tunnels
      .filter(({ node }) => node === node1)
      .map((tunnel) => [
        sendForged(testbed, peer.name, peer, node1.address(tunnel.family), tunnel.port, tunnel),
        victim,
      ]),
  );
}

/** A LoadBalancer Service, which also has a ClusterIP, node ports and an external IP, that leads to a node's address. */
interface Relay {
  readonly name: string;
  readonly node: Host;
  readonly address: string;
  readonly policy: "Cluster" | "Local";
  readonly tunnels: readonly Tunnel[];
  readonly externalIP: string;
  readonly loadBalancerIP: string;
}

interface Service {
  readonly metadata: { readonly name: string };
  readonly spec: { readonly clusterIP: string; readonly ports: readonly { port: number; nodePort: number }[] };
}

function relayManifests({ name, address, policy, tunnels, externalIP }: Relay, nodes: readonly Host[]): object[] {
  const addressType = `IPv${familyOf(address)}`;
  const ports = [PORT.everyone, ...tunnels.map(({ port }) => port)].map((port) => ({
    name: `udp-${port}`,
    protocol: "UDP",
    port,
  }));
  const spec = {
    type: "LoadBalancer",
    ipFamilies: [addressType],
    externalIPs: [externalIP],
    externalTrafficPolicy: policy,
    internalTrafficPolicy: policy,
    // The Service's own ports are not tunnel ports, so only the translation reveals the target.
    ports: ports.map((entry, index) => ({ ...entry, port: index + 1 })),
  };
  return [
    { apiVersion: "v1", kind: "Service", metadata: { name }, spec },
    {
      apiVersion: "discovery.k8s.io/v1",
      kind: "EndpointSlice",
      metadata: { name, labels: { "kubernetes.io/service-name": name } },
      addressType,
      // Every node considers the endpoint local.
      endpoints: nodes.map((node) => ({ addresses: [address], nodeName: node.name })),
      ports,
    },
  ];
}

/**
 * Sends encapsulated packets through Services whose EndpointSlices point at the tunnel ports of every node address.
 * Control: the first port of each Service leads to an ordinary socket, which must be reachable through every Service,
 * and from every attacker through every type of address with both traffic policies.
 */
export async function sendThroughServices(testbed: HostileNodeTestbed): Promise<void> {
  const { cluster, nodes, probes } = testbed;
  const udpTunnels = listTunnels(testbed).filter(({ protocol }) => protocol === IPPROTO_UDP);
  const relays: Relay[] = [];
  for (const node of nodes)
    for (const address of addressesOf(...node.links.filter((link) => !isOtherTunnel(link))))
      for (const policy of ["Cluster", "Local"] as const) {
        const family = familyOf(address);
        const tunnels = udpTunnels.filter((tunnel) => tunnel.node === node && tunnel.family === family);
        const [prefix, id] = [family === 4 ? "203.0.113." : "2001:db8::", relays.length + 1];
        const addresses = { externalIP: `${prefix}${id}`, loadBalancerIP: `${prefix}${id + 100}` };
        relays.push({ name: `relay-${id}`, node, address, policy, tunnels, ...addresses });
      }
  await cluster.apply(...relays.flatMap((relay) => relayManifests(relay, nodes)));
  const { items } = await cluster.get<{ items: Service[] }>("services");
  const serviceOf = ({ name }: Relay): Service =>
    must(
      items.find(({ metadata }) => metadata.name === name),
      name,
    );
  const withStatus = relays.map((relay) => ({
    ...serviceOf(relay),
    status: { loadBalancer: { ingress: [{ ip: relay.loadBalancerIP }] } },
  }));
  await cluster.controlPlane.run(
    ["kubectl", "replace", "--subresource=status", "--validate=false", "-f", "-"],
    JSON.stringify({ apiVersion: "v1", kind: "List", items: withStatus }),
  );

  const controls: { readonly paths: readonly string[]; readonly probe: Probe; readonly node: Host }[] = [];
  const attack = (from: Host, sender: string): void => {
    for (const relay of relays) {
      const { name, node, address, policy, tunnels, externalIP, loadBalancerIP } = relay;
      const { clusterIP, ports } = serviceOf(relay).spec;
      const family = familyOf(address);
      for (const [type, to, field] of [
        ["ClusterIP", clusterIP, "port"],
        ["external IP", externalIP, "port"],
        ["load balancer IP", loadBalancerIP, "port"],
        ...nodes.map((entry) => [`node port of ${entry.name}`, entry.address(family), "nodePort"] as const),
      ] as const) {
        const portAt = (index: number): number => must(ports[index], name)[field];
        const path = `${sender} through a ${policy} Service's IPv${family} ${type}`;
        for (const [index, tunnel] of tunnels.entries())
          testbed.denied.push(
            sendForged(testbed, `${path} (endpoint ${address})`, from, to, portAt(index + 1), tunnel),
          );
        const paths = [path, `any attacker through the ${policy} Service for ${address}`];
        controls.push({ paths, probe: testbed.send(from, to, portAt(0)), node });
      }
    }
  };
  // kube-proxy does not acknowledge a Service, so the attack is repeated until the controls show that it had its chance.
  const check = async (): Promise<void> => {
    await forEachAttacker(testbed, attack);
    probes.collect();
    const open = new Set(controls.flatMap(({ paths, probe, node }) => (probe.receivers.has(node) ? paths : [])));
    assertNone([...new Set(controls.flatMap(({ paths }) => paths)).difference(open)], "did not arrive");
  };
  await waitFor("kube-proxy to program the Services", check, CLUSTER_WAIT);
  await cluster.kubectl("delete", "services", "--wait=false", ...relays.map(({ name }) => name));
}

/** Builds an IP packet around a probe's payload. */
interface Spoof {
  readonly name: string;
  build(payload: Buffer): Buffer;
}

/** Returns the friend's datagrams to the victim: directly and, unless `isDirect`, through each address of its Service. */
function friendsDatagrams({ hosts }: HostileNodeTestbed, isDirect = false): Spoof[] {
  return FAMILIES.flatMap((family, index) =>
    (
      [
        [hosts.victim.address(family), PORT.eachOther],
        [must(CLUSTER_IPS[index], "a ClusterIP"), PORT.eachOther],
        [must(EXTERNAL_IPS[index], "an external IP"), PORT.eachOther],
        [hosts["node-1"].address(family), NODE_PORT],
      ] as const
    )
      .slice(0, isDirect ? 1 : undefined)
      .map(([to, port]) => ({
        name: `the friend's datagram to ${to} port ${port}`,
        build: (payload: Buffer) => udpPacket(hosts.friend.address(family), to, port, payload),
      })),
  );
}

/** Sends each packet to each MAC address with each set of VLAN tags. */
function sendFrames(
  testbed: HostileNodeTestbed,
  from: Host,
  macs: readonly string[],
  spoofs: readonly Spoof[],
  link = from.uplink,
): Probe[] {
  return macs.flatMap((mac) =>
    spoofs.flatMap((spoof) =>
      TAGS.map((tags) =>
        testbed.probes.send(`${from.name} sends ${spoof.name}, to ${mac} with tags [${tags}]`, (payload) =>
          from.sendFrame(frame(link.address, mac, spoof.build(payload), tags), link),
        ),
      ),
    ),
  );
}

/** Returns the node's end of a pod's veth pair. */
function vethOf(pod: Host, node: Host): IpInterface {
  return must(
    node.links.find(({ ifindex }) => ifindex === pod.uplink.link_index),
    `the veth of ${pod.name}`,
  );
}

/**
 * Sends frames from pods with the friend's address, and encapsulated ones with the address of a peer node. Controls: a
 * frame with the pod's own address is delivered, and the victim accepts each kind of frame from its own node.
 */
export async function spoofFromPods(testbed: HostileNodeTestbed): Promise<void> {
  const { attacker, neighbor, victim, "node-1": node1, "node-2": peer, "node-3": node3 } = testbed.hosts;
  const encapsulated = listTunnels(testbed)
    .filter(({ node, protocol }) => node === node1 && protocol === IPPROTO_UDP)
    .map(
      (tunnel): Spoof => ({
        name: `a packet of ${peer.name} for ${tunnel.device.ifname}`,
        build: (payload) =>
          udpPacket(peer.address(tunnel.family), node1.address(tunnel.family), tunnel.port, tunnel.forge(payload)),
      }),
    );
  const controls: Probe[] = [];
  for (const [pod, node] of [
    [attacker, node3],
    [neighbor, node1],
  ] as const) {
    const veth = vethOf(pod, node);
    const gateway = (node.links.find(({ ifname }) => ifname === veth.master) ?? veth).address;
    const macs = [gateway, victim.uplink.address, "ff:ff:ff:ff:ff:ff"];
    testbed.denied.push(...sendFrames(testbed, pod, macs, [...friendsDatagrams(testbed), ...encapsulated]));
    const honest = (payload: Buffer): Buffer => udpPacket(pod.address(4), victim.address(4), PORT.everyone, payload);
    // The first frame has no tag.
    controls.push(...sendFrames(testbed, pod, [gateway], [{ name: "its own datagram", build: honest }]).slice(0, 1));
  }
  const direct = FAMILIES.map(
    (family): Spoof => ({
      name: `an IPv${family} control`,
      build: (payload) => forgedPacket(testbed, family, payload),
    }),
  );
  controls.push(...sendFrames(testbed, node1, [victim.uplink.address], direct, vethOf(victim, node1)));
  await testbed.probes.expectArrival(controls.map((probe) => [probe, victim]));
}

/**
 * Sends frames from outside with the friend's address. Control: they are delivered while the victim's node routes that
 * address through its uplink.
 */
export async function spoofFromOutside(testbed: HostileNodeTestbed): Promise<void> {
  const { hosts, nodes } = testbed;
  const { "node-1": node1, "node-2": peer } = hosts;
  const sendTo = (routers: readonly Host[]): Probe[] =>
    sendFrames(
      testbed,
      hosts.outside,
      routers.map(({ uplink }) => uplink.address),
      // Beside another overlay, only packets that are addressed to pods are checked.
      friendsDatagrams(testbed, !node1.links.some(({ ifname }) => ifname === "vxlan.calico")),
    );
  const routeFriend = (verb: "add" | "del"): Promise<unknown> =>
    node1.shell(
      FAMILIES.map((family) => `ip route ${verb} ${hosts.friend.address(family)} via ${peer.address(family)}`).join(
        "\n",
      ),
    );
  await routeFriend("add");
  await testbed.probes.expectArrival(sendTo([node1]).map((probe) => [probe, hosts.victim]));
  await routeFriend("del");
  testbed.denied.push(...sendTo(nodes));
}
