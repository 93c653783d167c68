import assert from "node:assert/strict";
import { test } from "node:test";
import { applyDefaults, type NodeResource, type Update } from "@bulrush/model";
import { convertResources } from "../store/convert-resources.ts";
import { withOwnedAddresses } from "./address-ownership.ts";
import { filterClaims, type AddressUse } from "./claims.ts";

/** A type without optional fields. */
type Complete<T> = T extends object ? { readonly [K in keyof T]-?: Complete<NonNullable<T[K]>> } : T;

const keyOf = (letter: string): string => `${letter.repeat(42)}A=`;

/** A new field of a Node does not compile until it is here. If it holds an address, it must also be in `USES`. */
const FIELDS: Complete<Pick<NodeResource, "spec" | "status">> = {
  spec: {
    addresses: [
      { type: "InternalIP", address: "192.0.2.1" },
      { type: "InternalIP", address: "2001:db8::1" },
      { type: "ExternalIP", address: "192.0.2.2" },
    ],
    bgp: {
      asNumber: "64512",
      ipv4Address: "192.0.2.3/24",
      ipv6Address: "2001:db8::3/64",
      ipv4IPIPTunnelAddr: "10.0.1.4",
      routeReflectorClusterID: "224.0.0.1",
    },
    interfaces: [{ name: "eth0", addresses: ["192.0.2.9"] }],
    orchRefs: [{ nodeName: "n1", orchestrator: "k8s" }],
    ipv4VXLANTunnelAddr: "10.0.1.5",
    ipv6VXLANTunnelAddr: "fd00:1::5",
    vxlanTunnelMACAddr: "66:00:00:00:00:0a",
    vxlanTunnelMACAddrV6: "66:00:00:00:00:0b",
    wireguard: { interfaceIPv4Address: "10.0.1.6", interfaceIPv6Address: "fd00:1::6" },
  },
  status: {
    podCIDRs: ["10.0.2.0/24", "fd00:2::/64"],
    podNetworkAddresses: ["10.0.2.1", "fd00:2::1"],
    hasStartupTaint: true,
    wireguardPublicKey: keyOf("B"),
    wireguardPublicKeyV6: keyOf("C"),
  },
};

/** The use of each claim in `FIELDS`. */
const USES: Readonly<Record<string, AddressUse>> = {
  "192.0.2.1/32": "node",
  "2001:db8::1/128": "node",
  "192.0.2.2/32": "node-secondary",
  "192.0.2.3/32": "node-annotation",
  "2001:db8::3/128": "node-annotation",
  "10.0.1.4/32": "tunnel",
  "10.0.1.5/32": "tunnel",
  "fd00:1::5/128": "tunnel",
  "10.0.1.6/32": "tunnel",
  "fd00:1::6/128": "tunnel",
  "66:00:00:00:00:0a": "mac",
  "66:00:00:00:00:0b": "mac",
  "10.0.2.0/24": "pod-cidr",
  "fd00:2::/64": "pod-cidr",
  "10.0.2.1/32": "gateway",
  "fd00:2::1/128": "gateway",
  [keyOf("B")]: "wireguard-key",
  [keyOf("C")]: "wireguard-key",
};

const NODE = { apiVersion: "projectcalico.org/v3", kind: "Node", metadata: { name: "n1" }, ...FIELDS };

/** Returns whether a value has the address of a claim, with any prefix length. Raw annotations do not count. */
function mentions(value: unknown, claim: string): boolean {
  const json = JSON.stringify(value, (field, each) => (field === "metadata" ? 0 : each));
  return ['"', "/"].some((end) => json.includes(`"${claim.split("/")[0]}${end}`));
}

test("each address of a Node is a claim, and leaves every key that repeats it if it is refused", () => {
  const { updates, problems } = convertResources([applyDefaults(NODE)]);
  assert.deepEqual(problems, []);
  for (const [refused, expectedUse] of Object.entries(USES)) {
    const uses = new Set<AddressUse>();
    const values = updates.map((update) => filterClaims(update, (use, claim) => claim !== refused || !uses.add(use)));
    assert.deepEqual([...uses], [expectedUse], refused);
    assert.deepEqual(
      Object.keys(USES).filter((claim) => !mentions(values, claim)),
      [refused],
    );
  }
});

test("no annotation of a Kubernetes Node takes the address of another node's pod, in either IP family", () => {
  const node = (name: string, index: number, annotations = {}) => ({
    apiVersion: "v1",
    kind: "Node",
    metadata: { name, annotations },
    spec: { podCIDRs: [`10.0.${index}.0/24`, `fd00:${index}::/64`] },
  });
  const victim = {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name: "web", namespace: "shop" },
    spec: { nodeName: "n10", containers: [{ name: "main" }] },
    status: { phase: "Running", podIPs: [{ ip: "10.0.10.5" }, { ip: "fd00:10::5" }] },
  };
  const ofN1 = ({ key }: Update): boolean => ("hostname" in key ? key.hostname : "name" in key && key.name) === "n1";
  for (const [family, prefix] of [
    ["IPv4", (index: number) => `10.0.${index}.`],
    ["IPv6", (index: number) => `fd00:${index}::`],
  ] as const)
    for (const field of [
      "Address",
      "VXLANTunnelAddr",
      "WireguardInterfaceAddr",
      ...(family === "IPv4" ? ["IPIPTunnelAddr"] : []),
    ]) {
      const keeps = (address: string): boolean => {
        const resources = [
          node("n1", 1, { [`projectcalico.org/${family}${field}`]: address }),
          node("n10", 10),
          victim,
        ];
        const { updates } = withOwnedAddresses(convertResources(resources.map(applyDefaults)).updates);
        return mentions(
          updates.filter(ofN1).map(({ value }) => value),
          address,
        );
      };
      const addresses = [`${prefix(1)}5`, `${prefix(10)}5`, `${prefix(10)}6`];
      assert.deepEqual(addresses.map(keeps), [true, false, false], family + field);
    }
});
