import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "@bulrush/base";
import { containsCidr, parseCidr } from "@bulrush/ip";
import type { RouteUpdate, ToDataplane } from "@bulrush/proto";
import { testRandom } from "@bulrush/testkit";
import type { ControlAddress } from "../../api/control-address.ts";
import { clusterRoute, encapsulation, IN_SYNC, tunnelEndpoint, workload } from "../../testing/messages.ts";
import { ELM, LOCAL_VTEP, MAC_A, MAC_C, oakHost, toElm } from "../../testing/vxlan-fixture.ts";
import * as wg from "../../testing/wireguard-cluster.ts";

const TYPHA = "172.20.0.9";
const typha = (fields: Partial<ControlAddress> = {}): ControlAddress[] => [
  { address: TYPHA, role: "Typha", acceptsPodRoutes: false, mayBeService: false, ...fields },
];
const covers = (net: string, address: string): boolean =>
  containsCidr(must(parseCidr(net), net), must(parseCidr(address), address));
const around = (address: string): string => address.replace(/\d+$/, "0/24");
const tunnel = (kind: string) => ({ ipip: kind === "ipip", vxlan: kind === "vxlan", wireguard: false });
const bgp = (fields: object): ToDataplane => ({
  msg: "GlobalBGPConfigUpdate",
  service_cluster_cidrs: [],
  service_external_cidrs: [],
  service_loadbalancer_cidrs: [],
  ...fields,
});
const pool = (cidr: string, masquerade: boolean): ToDataplane => ({
  msg: "IPAMPoolUpdate",
  id: cidr,
  pool: { cidr, masquerade, ipip_mode: "", vxlan_mode: "", allowed_uses: [] },
});

/** Returns the CIDR that a compiled rule compares the destination address with. */
function destinationOf(key: string): string {
  const match = /network 16 \d; (?:bitwise.*? 0x(\w+).*?; )?cmp eq 1 0x(\w+)/.exec(key);
  const [, mask, value = ""] = must(match ?? undefined, key);
  const length =
    mask === undefined ? value.length * 4 : Number.parseInt(mask, 16).toString(2).replaceAll("0", "").length;
  return `${Buffer.from(value.padEnd(8, "0"), "hex").join(".")}/${length}`;
}

async function start(settings: Record<string, string> = {}) {
  const host = oakHost();
  host.routes.setLink(10, "calipod");
  const dataplane = host.start({ FelixHostname: "oak", ...settings });
  const send = async (...messages: readonly ToDataplane[]): Promise<void> => {
    await host.send(dataplane, ...messages);
    await host.advance(100);
  };
  const protect = async (addresses: readonly ControlAddress[]): Promise<void> => {
    dataplane.setInputs?.({ controlAddresses: addresses });
    await host.advance(100);
  };
  const modes = encapsulation({ vxlan_enabled: true, ipip_enabled: true, no_encap_needed: true });
  await send(modes, wg.host("oak", "192.168.0.1"), LOCAL_VTEP, ELM, wg.ELM_KEY, IN_SYNC);
  const routes = (table?: number) => host.routes.routes({ family: 4, ...(table !== undefined && { table }) });
  /** Returns the kinds of kernel objects that capture an address. */
  const captors = (address: string): string[] => {
    const table = host.table();
    const rules = [...(table?.chains ?? [])].flatMap(([name, chain]) =>
      name.includes("cidr-block") ? chain.rules : [],
    );
    const masqueraded = [...(table?.sets ?? [])].filter(([name]) => name.includes("masq-ipam-pools"));
    const nets = {
      route: [...routes(), ...routes(wg.TABLE)].flatMap((route) => (route.type === "throw" ? [] : route.destination)),
      address: host.routes.addresses().flatMap((entry) => (entry.device === 2 ? [] : entry.address)),
      neighbor: host.routes.neighbors().flatMap((entry) => entry.address ?? []),
      peer: host.wireguard.device(wg.DEVICE)?.peers.flatMap(({ allowedIps }) => allowedIps) ?? [],
      rule: rules.map(({ key }) => destinationOf(key)),
      masquerade: masqueraded.flatMap(([, set]) => [...set.elements]),
    };
    return Object.entries(nets).flatMap(([kind, list]) => (list.some((net) => covers(net, address)) ? kind : []));
  };
  const notices = (): string[] =>
    (host.status?.notices ?? []).flatMap(({ kind, message }) => (kind === "AddressRefused" ? message : []));
  return { host, send, protect, routes, captors, notices };
}

const ROUTED = { ProgramClusterRoutes: "Enabled" };
const WIREGUARD = { WireguardEnabled: "true" };
const OWN_KEY = wg.wireguardEndpoint("oak", wg.LOCAL_PUBLIC_KEY);
const local = { dst_node_name: "oak", dst_node_ip: "192.168.0.1" };
const CLAIMS: readonly (readonly [string, (address: string) => ToDataplane[], Record<string, string>?])[] = [
  [
    "another node's VXLAN address",
    (address) => [
      tunnelEndpoint("fir", `${address}, ${MAC_C}, 172.16.0.3`),
      clusterRoute(`${address}/32`, { types: ["REMOTE_TUNNEL"], dst_node_name: "fir", tunnel_type: tunnel("vxlan") }),
    ],
  ],
  ["this node's VXLAN address", (address) => [tunnelEndpoint("oak", `${address}, ${MAC_A}, 192.168.0.1`)]],
  [
    "this node's IPIP address",
    (address) => [clusterRoute(`${address}/32`, { ...local, types: ["LOCAL_TUNNEL"], tunnel_type: tunnel("ipip") })],
  ],
  [
    "this node's WireGuard address",
    (address) => [wg.wireguardEndpoint("oak", wg.LOCAL_PUBLIC_KEY, address)],
    WIREGUARD,
  ],
  ["a VXLAN block", (address) => [clusterRoute(around(address), toElm)]],
  ["an IPIP block", (address) => [clusterRoute(around(address), { ...toElm, ip_pool_type: "IPIP" })], ROUTED],
  ["a plain block", (address) => [clusterRoute(around(address), { ...toElm, ip_pool_type: "NO_ENCAP" })], ROUTED],
  ["a local block", (address) => [clusterRoute(around(address), { ...local, types: ["LOCAL_WORKLOAD"] })]],
  ["a borrowed address", (address) => [clusterRoute(`${address}/32`, { ...toElm, borrowed: true })]],
  [
    "an encrypted block",
    (address) => [
      OWN_KEY,
      wg.host("ash", "192.168.0.3"),
      wg.wireguardEndpoint("ash", wg.ASH),
      wg.block(around(address), "ash"),
    ],
    WIREGUARD,
  ],
  ["a local workload", (address) => [workload("pod", { ipv4_nets: [`${address}/32`], mac: "02:00:00:00:00:01" })]],
  ["a Service CIDR", (address) => [bgp({ service_external_cidrs: [around(address)] })]],
];

for (const [name, claim, settings] of CLAIMS)
  test(`only an address that no server or node has is captured by ${name}`, async () => {
    const { send, protect, captors, notices } = await start(settings);
    await send(...claim(TYPHA));
    const captured = captors(TYPHA);
    assert.notDeepEqual(captured, []);
    const steps = [
      [() => protect(typha()), () => protect([]), "Typha"],
      [() => send(wg.host("yew", TYPHA)), () => send({ msg: "HostMetadataRemove", hostname: "yew" }), "node yew"],
    ] as const;
    for (const [add, remove, user] of steps) {
      await add();
      assert.deepEqual(captors(TYPHA), [], user);
      assert.equal(notices().length, 1);
      assert.ok(notices()[0]?.endsWith(`${TYPHA} (${user})`), notices()[0]);
      await remove();
      assert.deepEqual([captors(TYPHA), notices()], [captured, []]);
    }
  });

test("a node's IPv6 address is protected, and the next address is not", async () => {
  const { send, notices } = await start({ Ipv6Support: "true" });
  await send({ ...wg.host("yew", TYPHA), ipv6_addr: "fd00::9/64" } as ToDataplane);
  await send(workload("pod", { ipv6_nets: ["fd00::8/128"] }));
  assert.deepEqual(notices(), []);
  await send(workload("pod", { ipv6_nets: ["fd00::9/128"] }));
  assert.match(notices().join(), /fd00::9 \(node yew\)$/);
  await send({ ...wg.host("yew", TYPHA), ipv6_addr: "fd00::7/64" } as ToDataplane);
  assert.deepEqual(notices(), []);
});

test("outgoing NAT leaves out the nodes, and a pool without NAT may cover them", async () => {
  const { send, captors, notices } = await start();
  await send(pool("192.168.0.0/24", false));
  assert.deepEqual(notices(), []);
  await send(pool("192.168.0.0/24", true));
  assert.deepEqual([captors("192.168.0.1"), captors("192.168.0.7")], [[], ["masquerade"]]);
});

test("loop prevention covers a server's address that may be a cluster IP", async () => {
  const { send, protect, captors, notices } = await start();
  await protect(typha({ mayBeService: true }));
  await send(bgp({ service_cluster_cidrs: [around(TYPHA)] }));
  assert.deepEqual([captors(TYPHA), notices()], [["rule"], []]);
});

test("a server that is a pod keeps the route to its own node, but not to another or to a tunnel address", async () => {
  const { send, protect, captors } = await start();
  await send(clusterRoute(around(TYPHA), toElm));
  for (const [fields, expected] of [
    [{ node: "elm" }, ["route"]],
    [{ node: "fir" }, []],
    [{ acceptsPodRoutes: true }, ["route"]],
  ] as const) {
    await protect(typha(fields));
    assert.deepEqual(captors(TYPHA), expected);
  }
  await send({ msg: "RouteRemove", dst: around(TYPHA) }, ...must(CLAIMS[0], "a claim")[1](TYPHA));
  assert.deepEqual(captors(TYPHA), []);
});

test("every address without a node keeps its longest-prefix match, whatever the order of updates", async () => {
  const { send, routes } = await start(ROUTED);
  const pick = (count: number): number => Math.floor(testRandom() * count);
  const claims = new Map<string, string>();
  const nodes = new Map<string, string>();
  const best = <T>(entries: readonly (readonly [string, T])[], address: string): T | undefined =>
    entries
      .filter(([net]) => covers(net, address))
      .sort(([a], [b]) => Number(b.split("/")[1]) - Number(a.split("/")[1]))[0]?.[1];
  for (let step = 0; step < 150; step++) {
    const size = 2 ** pick(5);
    const dst = `10.9.0.${pick(16 / size) * size}/${32 - Math.log2(size)}`;
    const [hostname, address, via] = [`n${pick(3)}`, `10.9.0.${pick(16)}`, `192.168.0.${10 + pick(3)}`];
    const fields: Partial<RouteUpdate> = { dst_node_name: via, dst_node_ip: via, ip_pool_type: "IPIP" };
    const changes = [
      () => claims.set(dst, via) && send(clusterRoute(dst, fields)),
      () => claims.delete(dst) && send({ msg: "RouteRemove", dst }),
      () => nodes.set(hostname, address) && send(wg.host(hostname, address)),
      () => nodes.delete(hostname) && send({ msg: "HostMetadataRemove", hostname }),
    ];
    await changes[pick(changes.length)]?.();
    const actual = routes().map((route) => [route.destination, route.via] as const);
    for (let i = 0; i < 16; i++) {
      const probe = `10.9.0.${i}`;
      const expected = [...nodes.values()].includes(probe) ? undefined : best([...claims], probe);
      assert.equal(best(actual, probe), expected, `step ${step}, ${probe}`);
    }
  }
});
