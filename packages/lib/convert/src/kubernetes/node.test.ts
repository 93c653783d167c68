import assert from "node:assert/strict";
import { test } from "node:test";
import type { KubernetesNodeResource } from "@bulrush/model";
import { convertKubernetesNode } from "./node.ts";
import { nodeAnnotations } from "./node-annotations.ts";

const KEY = "YSBwdWJsaWMga2V5IGZvciBCdWxydXNoJ3MgdGVzdHM=";

function node(annotations: Readonly<Record<string, string>>, rest: Partial<KubernetesNodeResource> = {}) {
  const prefixed = Object.entries(annotations).map(([name, value]) => [`projectcalico.org/${name}`, value]);
  return {
    apiVersion: "v1",
    kind: "Node",
    metadata: { name: "n", labels: { zone: "a" }, annotations: Object.fromEntries(prefixed) },
    ...rest,
  } satisfies KubernetesNodeResource;
}

test("convertKubernetesNode() reads the annotations", () => {
  const { resource, issues } = convertKubernetesNode(
    node(
      {
        IPv4Address: "1.2.3.4/24",
        IPv6Address: "fd00::4/64",
        ASNumber: "1.1",
        IPv4IPIPTunnelAddr: "10.0.0.1",
        IPv4VXLANTunnelAddr: "10.0.0.2",
        VXLANTunnelMACAddr: "66:00:00:00:00:01",
        IPv4WireguardInterfaceAddr: "10.0.0.3",
        WireguardPublicKey: KEY,
      },
      {
        spec: { podCIDR: "10.1.2.0/24" },
        status: {
          addresses: [
            { type: "InternalIP", address: "1.2.3.4" },
            { type: "Hostname", address: "n" },
          ],
        },
      },
    ),
    { usePodCIDR: false },
  );
  assert.deepEqual(issues, []);
  assert.deepEqual(resource.spec, {
    bgp: { ipv4Address: "1.2.3.4/24", ipv6Address: "fd00::4/64", asNumber: "65537", ipv4IPIPTunnelAddr: "10.0.0.1" },
    ipv4VXLANTunnelAddr: "10.0.0.2",
    vxlanTunnelMACAddr: "66:00:00:00:00:01",
    wireguard: { interfaceIPv4Address: "10.0.0.3" },
    orchRefs: [{ nodeName: "n", orchestrator: "k8s" }],
    addresses: [
      { address: "1.2.3.4/24", type: "CalicoNodeIP" },
      { address: "fd00::4/64", type: "CalicoNodeIP" },
      { address: "1.2.3.4", type: "InternalIP" },
    ],
  });
  assert.deepEqual(resource.status, {
    wireguardPublicKey: KEY,
    podCIDRs: ["10.1.2.0/24"],
    podNetworkAddresses: ["10.1.2.0", "10.1.2.1"],
  });
});

test("convertKubernetesNode() lists the network address and the first host address of each pod CIDR", () => {
  for (const [podCIDRs, expected] of [
    [
      ["fd00:1::/64", "200.1.2.64/26"],
      ["fd00:1::", "fd00:1::1", "200.1.2.64", "200.1.2.65"],
    ],
    [["10.1.2.77/24"], ["10.1.2.0", "10.1.2.1"]],
    [["10.1.2.3/32"], ["10.1.2.3"]],
    [[], undefined],
  ] as const) {
    const { resource } = convertKubernetesNode(node({}, { spec: { podCIDRs } }), {});
    assert.deepEqual(resource.status?.podNetworkAddresses, expected);
  }
});

test("convertKubernetesNode() derives tunnel addresses from the pod CIDR if usePodCIDR is set", () => {
  const spec = { podCIDRs: ["fd00:1::/64", "10.1.2.0/24"] };
  const { resource } = convertKubernetesNode(node({ WireguardPublicKey: KEY }, { spec }), { usePodCIDR: true });
  assert.equal(resource.spec?.bgp?.ipv4IPIPTunnelAddr, "10.1.2.1");
  assert.equal(resource.spec.wireguard?.interfaceIPv4Address, "10.1.2.1");
  const keyless = convertKubernetesNode(node({}, { spec }), { usePodCIDR: true });
  assert.equal(keyless.resource.spec?.wireguard, undefined);
});

test("convertKubernetesNode() prefers the pod CIDR address to a stale annotation", () => {
  const staleAnnotations = {
    IPv4IPIPTunnelAddr: "10.9.9.9",
    IPv4WireguardInterfaceAddr: "10.9.9.8",
    WireguardPublicKey: KEY,
  };
  const spec = { podCIDRs: ["10.1.2.0/24"] };
  const { resource } = convertKubernetesNode(node(staleAnnotations, { spec }), { usePodCIDR: true });
  assert.equal(resource.spec?.bgp?.ipv4IPIPTunnelAddr, "10.1.2.1");
  assert.equal(resource.spec.wireguard?.interfaceIPv4Address, "10.1.2.1");
});

test("convertKubernetesNode() keeps the first 1,024 addresses of a status, and warns about the others", () => {
  const addresses = Array.from({ length: 1025 }, (_, i) => ({
    type: "InternalIP",
    address: `10.0.${i >> 8}.${i & 255}`,
  }));
  const { resource, issues } = convertKubernetesNode(node({}, { status: { addresses } }), {});
  assert.deepEqual(resource.spec?.addresses, addresses.slice(0, 1024));
  assert.deepEqual(
    issues.map(({ severity, path }) => [severity, path]),
    [["warning", ["status", "addresses"]]],
  );
});

test("host interfaces round-trip through the Interfaces annotation", () => {
  const Interfaces = '[{"name":"eth0","addresses":["10.0.0.1","fd00::1"]}]';
  const { resource, issues } = convertKubernetesNode(node({ Interfaces }), { usePodCIDR: false });
  assert.deepEqual(issues, []);
  assert.deepEqual(resource.spec?.interfaces, [{ name: "eth0", addresses: ["10.0.0.1", "fd00::1"] }]);
  assert.equal(nodeAnnotations(resource, {})["projectcalico.org/Interfaces"], Interfaces);
  for (const bad of ["{", "{}", "[5]", '[{"name":5}]', '[{"name":"a","addresses":[5]}]']) {
    const result = convertKubernetesNode(node({ Interfaces: bad }), { usePodCIDR: false });
    assert.deepEqual([result.resource.spec?.interfaces, result.issues.length], [undefined, 1], bad);
  }
});

test("convertKubernetesNode() ignores invalid annotations with a warning", () => {
  const { resource, issues } = convertKubernetesNode(
    node({
      IPv4Address: "fd00::1/64",
      ASNumber: "x",
      RouteReflectorClusterID: "192.0.2.256",
      labels: "{",
      WireguardPublicKey: "k",
    }),
    { usePodCIDR: false },
  );
  assert.equal(resource.spec?.bgp, undefined);
  assert.equal(issues.length, 5);
  assert.ok(issues.every((issue) => issue.severity === "warning"));
});

test("convertKubernetesNode() prefers Kubernetes labels to Calico labels", () => {
  const { resource } = convertKubernetesNode(node({ labels: '{"zone":"b","rack":"7"}' }), { usePodCIDR: false });
  assert.deepEqual(resource.metadata.labels, { zone: "a", rack: "7" });
});
