import assert from "node:assert/strict";
import { test } from "node:test";
import { applyDefaults, canonicalSpelling, type NetworkPolicyResource, type Resource } from "@bulrush/model";
import { toItem } from "../boundary/datastore.ts";

test("reads addresses and CIDRs as ParseIPSloppy and ParseCIDRSloppy do", () => {
  // The expected values are the output of k8s.io/utils/net.
  const accepted = {
    "010.0.00.009": "10.0.0.9",
    "0000000255.1.1.1": "255.1.1.1",
    "203.000.113.000/24": "203.0.113.0/24",
    "10.0.0.0/008": "10.0.0.0/8",
    "::ffff:203.0.113.0/120": "203.0.113.0/24",
    "::FFFF:cb00:7100/120": "203.0.113.0/24",
    "::ffff:010.1.2.3": "10.1.2.3",
    "0:0:0:0:0:ffff:1.2.3.4/128": "1.2.3.4/32",
    "::ffff:0:0/96": "0.0.0.0/0",
    "::ffff:1.2.3.4/95": "::fffe:0:0/95",
    "::ffff:1.2.3.4/24": "::/24",
    "2001:0DB8:00000::0001": "2001:db8::1",
    "2001:db8::/0032": "2001:db8::/32",
    "64:ff9b::001.2.3.4": "64:ff9b::102:304",
  };
  for (const [text, expected] of Object.entries(accepted)) assert.equal(canonicalSpelling(text), expected, text);
  const refused =
    "0256.0.0.1 01.2.3 0x10.0.0.1 1.2.3.4/033 ::ffff:1.2.3.4/129 01.2.3.4/ 01.2.3.4/8/8 010000::1 fe80::01%a";
  for (const text of refused.split(" ")) assert.equal(canonicalSpelling(text), text);
});

function read(apiVersion: string, kind: string, fields: object) {
  const metadata = { name: "a", namespace: "shop" };
  return toItem(applyDefaults({ apiVersion, kind, metadata, ...fields } as Resource), { usePodCIDR: true });
}

/** Objects that use every legacy field. `spell` receives the canonical text of an address or CIDR. */
const objects = (spell: (text: string) => string): Parameters<typeof read>[] => {
  const ip = spell("10.1.2.3");
  const podCIDR = spell("10.1.2.0/24");
  const peers = [{ ipBlock: { cidr: spell("10.1.0.0/16"), except: [podCIDR] } }];
  const policy = { spec: { podSelector: {}, ingress: [{ from: peers }], egress: [{ to: peers }] } };
  const containers = [{ name: "c", ports: [{ name: "p", containerPort: 1, hostPort: 1, hostIP: ip }] }];
  const service = { clusterIP: ip, clusterIPs: [ip], externalIPs: [ip], loadBalancerIP: ip };
  return [
    ["networking.k8s.io/v1", "NetworkPolicy", policy],
    ["projectcalico.org/v3", "StagedKubernetesNetworkPolicy", policy],
    ["v1", "Pod", { spec: { nodeName: "n", containers }, status: { podIP: ip, podIPs: [{ ip }] } }],
    [
      "v1",
      "Node",
      { spec: { podCIDR, podCIDRs: [podCIDR] }, status: { addresses: [{ type: "InternalIP", address: ip }] } },
    ],
    ["v1", "Service", { spec: service, status: { loadBalancer: { ingress: [{ ip }] } } }],
    ["discovery.k8s.io/v1", "EndpointSlice", { addressType: "IPv4", endpoints: [{ addresses: [ip] }] }],
  ];
};

for (const [title, spell] of Object.entries({
  "leading zeros": (text: string) => text.replaceAll(/\d+/g, "0$&"),
  "IPv4-mapped addresses": (text: string) => `::ffff:${text.replace("/24", "/120").replace("/16", "/112")}`,
}))
  test(`converts objects with ${title} like their canonical form`, () => {
    const expected = objects((text) => text).map((object) => read(...object));
    for (const item of expected) assert.deepEqual([item?.value !== undefined, item?.issues], [true, []], item?.kind);
    assert.deepEqual(
      objects(spell).map((object) => read(...object)),
      expected,
    );
  });

test("ignores the host bits of a pod CIDR", () => {
  const node = (podCIDR: string) => read("v1", "Node", { spec: { podCIDR } });
  assert.deepEqual(node("10.1.2.77/24"), node("10.1.2.0/24"));
});

test("matches nothing for an ipBlock that its exception covers, and keeps the rule's other peers", () => {
  const empty = { ipBlock: { cidr: "10.0.0.0/24", except: ["::ffff:10.0.0.0/104"] } };
  const ingress = [{ from: [empty] }, { from: [empty, { ipBlock: { cidr: "10.9.0.0/16" } }] }];
  const policy = read("networking.k8s.io/v1", "NetworkPolicy", { spec: { podSelector: {}, ingress } })?.value;
  assert.deepEqual((policy as NetworkPolicyResource).spec?.ingress, [
    { action: "Allow", source: { nets: ["10.9.0.0/16"] }, destination: {} },
  ]);
});
