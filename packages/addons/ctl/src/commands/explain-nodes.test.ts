/** Checks how the commands treat the tunnel and gateway addresses of nodes. The lab tests compare them with packets. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { runCli } from "../testing/run-cli.ts";

const CALICO = "projectcalico.org/";
const FLANNEL = "flannel.alpha.coreos.com/backend-type";

/** Returns the annotations of node `n`, which is 1 or 2. */
type Annotations = (n: number) => Record<string, string>;

const subnet =
  (bits: number): Annotations =>
  (n) => ({ [`${CALICO}IPv4Address`]: `192.0.2.${n}/${bits}` });
const builtIn =
  (bits: number): Annotations =>
  (n) => ({ ...subnet(bits)(n), [`${CALICO}IPv4VXLANTunnelAddr`]: `10.244.${n}.0` });
const calico: Annotations = (n) => ({
  ...subnet(24)(n),
  [`${CALICO}IPv4VXLANTunnelAddr`]: `10.244.${n}.101`,
  [`${CALICO}IPv4IPIPTunnelAddr`]: `10.244.${n}.102`,
  [`${CALICO}IPv4WireguardInterfaceAddr`]: `10.244.${n}.103`,
});
const wireguard =
  (...nodes: number[]): Annotations =>
  (n) => ({
    ...calico(n),
    ...(nodes.includes(n) && { [`${CALICO}WireguardPublicKey`]: `${"AB"[n - 1]?.repeat(42)}A=` }),
  });
const flannel =
  (backend: string): Annotations =>
  () => ({ [FLANNEL]: backend });

function pool(spec: object): object {
  return {
    apiVersion: `${CALICO}v3`,
    kind: "IPPool",
    metadata: { name: "p" },
    spec: { cidr: "10.244.0.0/16", ...spec },
  };
}

/** Returns the nodes n1 and n2 with the pods p1 and p2, which admit only the nodes' subnet. */
function cluster(annotations: Annotations, ...others: object[]): string {
  const nodes = [1, 2].flatMap((n) => [
    {
      apiVersion: "v1",
      kind: "Node",
      metadata: { name: `n${n}`, annotations: annotations(n) },
      spec: { podCIDRs: [`10.244.${n}.0/24`, `fd44:${n}::/64`] },
      status: { addresses: [{ type: "InternalIP", address: `192.0.2.${n}` }] },
    },
    {
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name: `p${n}`, namespace: "default" },
      spec: { nodeName: `n${n}`, containers: [{ name: "c" }] },
      status: { podIP: `10.244.${n}.9`, podIPs: [{ ip: `10.244.${n}.9` }, { ip: `fd44:${n}::9` }] },
    },
  ]);
  const policy = {
    apiVersion: "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata: { name: "nodes", namespace: "default" },
    spec: { podSelector: {}, ingress: [{ from: [{ ipBlock: { cidr: "192.0.2.0/24" } }] }] },
  };
  const namespace = { apiVersion: "v1", kind: "Namespace", metadata: { name: "default" } };
  return [namespace, ...nodes, policy, ...others].map((resource) => JSON.stringify(resource)).join("\n---\n");
}

async function explain(manifests: string, from: string, to: string, port = "80"): Promise<string> {
  const { out, err } = await runCli(["explain", "-f", "-", "--from", from, "--to", to, "--port", port], manifests);
  return out + err;
}

const PRIMARY = "address 192.0.2.1";
const VXLAN = pool({ vxlanMode: "Always" });
const SOURCES: readonly (readonly [title: string, manifests: string, source: string, doubt?: RegExp])[] = [
  ["a routed network", cluster(() => ({})), PRIMARY],
  ["an unencapsulated pool", cluster(calico, pool({})), PRIMARY],
  ["VXLAN", cluster(calico, VXLAN), "VXLAN tunnel address 10.244.1.101"],
  ["IPIP", cluster(calico, pool({ ipipMode: "Always" })), "IPIP tunnel address 10.244.1.102"],
  ["IPIP CrossSubnet within the subnet", cluster(calico, pool({ ipipMode: "CrossSubnet" })), PRIMARY],
  ["WireGuard", cluster(wireguard(1, 2), VXLAN), "WireGuard tunnel address 10.244.1.103"],
  ["WireGuard on only one node", cluster(wireguard(1), VXLAN), "VXLAN tunnel address 10.244.1.101"],
  [
    "a Node without its tunnel address",
    cluster(subnet(24), VXLAN),
    PRIMARY,
    /is deny if the node has a tunnel address/,
  ],
  ["the built-in network between subnets", cluster(builtIn(32)), "VXLAN tunnel address 10.244.1.0"],
  [
    "the built-in network in a subnet",
    cluster(builtIn(24)),
    "VXLAN tunnel address 10.244.1.0",
    /is allow if .*CrossSubnet/,
  ],
  ["flannel VXLAN", cluster(flannel("vxlan")), "flannel tunnel address 10.244.1.0", /is allow if .*DirectRouting/],
  ["flannel host-gw", cluster(flannel("host-gw")), PRIMARY],
  ["an unknown flannel backend", cluster(flannel("extension")), PRIMARY, /is deny if flannel's backend uses a tunnel/],
];

for (const [title, manifests, source, doubt] of SOURCES)
  test(`explain shows the source of a node's traffic to a remote pod with ${title}`, async () => {
    const text = await explain(manifests, "node:n1", "default/p2");
    assert.deepEqual(text.split("\n").slice(0, 2), [
      `${source === PRIMARY ? "allow" : "deny"}  node:n1 -> default/p2  TCP 80`,
      `source: node n1, ${source}`,
    ]);
    if (doubt === undefined) assert.doesNotMatch(text, /not known/);
    else assert.match(text, doubt);
  });

test("explain allows a node to reach its own pod, from the pod's gateway", async () => {
  const manifests = cluster(flannel("vxlan"));
  assert.match(
    await explain(manifests, "node:n1", "default/p1"),
    /^allow.*\nsource: node n1, gateway address 10.244.1.1\n/,
  );
  assert.match(
    await explain(manifests, "node:n1", "fd44:1::9"),
    /^allow.*\nsource: node n1, gateway address fd44:1::1\n/,
  );
});

const DENY_NODES = {
  apiVersion: "policy.networking.k8s.io/v1beta1",
  kind: "ClusterNetworkPolicy",
  metadata: { name: "p" },
  spec: { tier: "Admin", priority: 1, subject: { namespaces: {} }, egress: [{ action: "Deny", to: [{ nodes: {} }] }] },
};

test("explain names the node at each of its addresses, and matches them with a nodes peer", async () => {
  const manifests = cluster(calico, DENY_NODES);
  for (const address of [
    "10.244.2.0",
    "10.244.2.1",
    "fd44:2::",
    "fd44:2::1",
    "10.244.2.101",
    "10.244.2.102",
    "10.244.2.103",
  ]) {
    assert.match(
      await explain(manifests, "default/p1", address),
      new RegExp(`^deny.*\ndestination: node n2, address ${address}\n`),
    );
    assert.match(await explain(manifests, address, "default/p1"), /\nsource: node n2, /);
  }
  for (const address of ["10.244.2.2", "10.244.2.10", "fd44:2::2"])
    assert.match(await explain(manifests, "default/p1", address), /^allow/, address);
});

test("explain notes that a nodes peer may match an address that no Node lists, except for DNS", async () => {
  const doubt = /the egress verdict is deny if 172.17.0.1 is on an interface of the pod's own node/;
  assert.match(await explain(cluster(calico, DENY_NODES), "default/p1", "172.17.0.1"), doubt);
  assert.doesNotMatch(await explain(cluster(calico, DENY_NODES), "default/p1", "172.17.0.1", "53"), doubt);
  assert.doesNotMatch(await explain(cluster(calico), "default/p1", "172.17.0.1"), doubt);
});

test("connectivity gives a host-network pod the source address of its node's route", async () => {
  const exporter = {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name: "exporter", namespace: "default" },
    spec: { nodeName: "n1", hostNetwork: true, containers: [{ name: "c" }] },
    status: { podIP: "192.0.2.1" },
  };
  const admitTunnel = {
    apiVersion: "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata: { name: "tunnel", namespace: "default" },
    spec: { podSelector: {}, ingress: [{ from: [{ ipBlock: { cidr: "10.244.1.0/32" } }], ports: [{ port: 443 }] }] },
  };
  const argv = ["connectivity", "-f", "-", "--from", "default/exporter", "--to", "default/p2"];
  assert.match(
    (await runCli(argv, cluster(flannel("host-gw"), exporter, admitTunnel))).out,
    /default\/p2 +all traffic/,
  );
  assert.match((await runCli(argv, cluster(flannel("vxlan"), exporter, admitTunnel))).out, /default\/p2 +TCP 443/);
});
