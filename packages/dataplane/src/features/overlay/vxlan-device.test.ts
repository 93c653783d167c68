import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { InterfaceAddress, Link } from "@bulrush/netlink";
import type { VxlanInfo } from "@bulrush/netlink/testing";
import { planVxlanDevice, type VxlanDevice } from "./vxlan-device.ts";

const DESIRED: VxlanDevice = {
  name: "vxlan.calico",
  mac: "66:00:00:00:00:0a",
  mtu: 1450,
  vni: 4096,
  port: 4789,
  local: "192.168.0.1",
  parent: 2,
  address: "10.65.0.0",
};
const INFO: VxlanInfo = {
  vni: 4096,
  port: 4789,
  local: "192.168.0.1",
  parent: 2,
  learning: false,
  l2miss: false,
  gbp: false,
  external: false,
};
const LINK: Link = {
  index: 9,
  name: "vxlan.calico",
  kind: "vxlan",
  mac: DESIRED.mac,
  mtu: 1450,
  up: true,
  running: true,
  flags: 0,
  vxlan: INFO,
};
const ADDRESS: InterfaceAddress = { device: 9, address: "10.65.0.0/32" };

const { vxlan: _none, ...BARE } = LINK;
const { parent: _parent, ...UNBOUND } = INFO;

/** Links that differ from the desired VXLAN device in an attribute that requires recreating it. */
const INCOMPATIBLE_LINKS: readonly (readonly [difference: string, link: Link])[] = [
  ["is of another kind", { ...BARE, kind: "dummy" }],
  ["is in external (collect metadata) mode", { ...LINK, vxlan: { ...INFO, external: true } }],
  ["has another VNI", { ...LINK, vxlan: { ...INFO, vni: 4097 } }],
  ["has another parent", { ...LINK, vxlan: { ...INFO, parent: 3 } }],
  ["has no parent", { ...LINK, vxlan: UNBOUND }],
  ["has another local address", { ...LINK, vxlan: { ...INFO, local: "192.168.0.2" } }],
  ["has a multicast group", { ...LINK, vxlan: { ...INFO, group: "239.1.1.1" } }],
  ["has l2miss enabled", { ...LINK, vxlan: { ...INFO, l2miss: true } }],
  ["has another port", { ...LINK, vxlan: { ...INFO, port: 8472 } }],
  ["has group policy", { ...LINK, vxlan: { ...INFO, gbp: true } }],
  ["has another MAC address", { ...LINK, mac: "66:00:00:00:00:0b" }],
];

describe("planVxlanDevice()", () => {
  it("leaves a matching device unchanged", () => {
    assert.deepEqual(planVxlanDevice(DESIRED, LINK, [ADDRESS], 4), { kind: "adjust", operations: [], index: 9 });
  });

  for (const [difference, link] of INCOMPATIBLE_LINKS)
    it(`recreates a device that ${difference}`, () => {
      const { kind, operations } = planVxlanDevice(DESIRED, link, [ADDRESS], 4);
      assert.deepEqual([kind, operations.map((operation) => operation.kind)], ["create", ["delete-link", "add-vxlan"]]);
    });

  it("changes the MTU and link state of an existing device", () => {
    for (const link of [
      { ...LINK, mtu: 1400 },
      { ...LINK, up: false },
    ])
      assert.deepEqual(planVxlanDevice(DESIRED, link, [ADDRESS], 4).operations, [
        { kind: "change-link", link: 9, change: { mtu: 1450, up: true } },
      ]);
  });

  it("adds the tunnel address and removes other addresses of the same family", () => {
    const other: InterfaceAddress = { device: 9, address: "10.65.0.9/32" };
    const ipv6: InterfaceAddress = { device: 9, address: "fd00::9/128" };
    const elsewhere: InterfaceAddress = { device: 2, address: "192.168.0.1/24" };
    assert.deepEqual(planVxlanDevice(DESIRED, LINK, [other, ipv6, elsewhere], 4).operations, [
      // Add before deleting: the kernel drops a device's routes when its last address is removed.
      { kind: "replace-address", address: { device: 9, address: "10.65.0.0/32", noDad: true } },
      { kind: "delete-address", address: other },
    ]);
  });

  it("keeps the IPv6 link-local address", () => {
    const desired: VxlanDevice = { ...DESIRED, address: "fd65::" };
    const own: InterfaceAddress = { device: 9, address: "fd65::/128" };
    const linkLocal: InterfaceAddress = { device: 9, address: "fe80::6400:ff:fe00:a/64" };
    const other: InterfaceAddress = { device: 9, address: "fd65::1/128" };
    assert.deepEqual(planVxlanDevice(desired, LINK, [linkLocal, own, other], 6).operations, [
      { kind: "delete-address", address: other },
    ]);
  });
});
