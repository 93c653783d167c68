import assert from "node:assert/strict";
import { it } from "node:test";
import type { RouteOperation } from "@bulrush/netlink";
import { deviceDrift } from "./device-drift.ts";

const CREATE: RouteOperation = { kind: "add-link", plain: { name: "tunl0", kind: "ipip", mtu: 1480, up: true } };
const DELETE: RouteOperation = { kind: "delete-link", link: 7 };
const ADDRESS = { device: 7, address: "10.65.0.1/32" } as const;
const NEIGHBOR = { device: 7, address: "10.65.1.0", mac: "66:00:00:00:00:0b" } as const;

const CASES: readonly (readonly [title: string, operations: readonly RouteOperation[], items: readonly string[]])[] = [
  ["nothing for an empty plan", [], []],
  ["a missing device", [CREATE], ["device tunl0 missing: "]],
  ["a device that must be recreated", [DELETE, CREATE], ["device tunl0 changed: wrong device type or parameters"]],
  ["an unexpected device", [DELETE], ["device tunl0 unknown: "]],
  [
    "changed link settings and addresses",
    [
      { kind: "change-link", link: 7, change: { mtu: 1480 } },
      { kind: "delete-address", address: ADDRESS },
      { kind: "replace-address", address: ADDRESS },
    ],
    ["device tunl0 changed: MTU or state, address unknown, address missing"],
  ],
  [
    "neighbor and FDB entries",
    [
      { kind: "delete-neighbor", neighbor: NEIGHBOR },
      { kind: "replace-neighbor", neighbor: { ...NEIGHBOR, address: "192.168.0.2", forwarding: true } },
    ],
    ["neighbor 10.65.1.0 on tunl0 unknown: ", "neighbor 66:00:00:00:00:0b on tunl0 changed: expected 192.168.0.2"],
  ],
];

for (const [title, operations, items] of CASES)
  it(`deviceDrift() reports ${title}`, () => {
    const actual = deviceDrift("tunl0", operations).map(
      ({ detail, kind, name, state: change }) => `${kind} ${name} ${change}: ${detail}`,
    );
    assert.deepEqual(actual, items);
  });
