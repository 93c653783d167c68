import assert from "node:assert/strict";
import { test } from "node:test";
import type { ItemKey } from "../item/item.ts";
import { type DatastoreKind, errorAt, type Policy, type Update } from "@bulrush/model";
import { run, type Stored, tracker } from "../testing/harness.ts";
import type { KeyTracker } from "./key-tracker.ts";

/** An item of which the driver could read only the key. */
const UNPARSABLE = "unparsable";

type State = Stored | typeof UNPARSABLE;

function set(on: KeyTracker, key: ItemKey, state: State): readonly Update[] {
  if (state === UNPARSABLE) return on.set({ ...key, value: undefined, issues: [errorAt([], "Not JSON")] }, "x").updates;
  return run(on, key.kind, key.name, { ...state, namespace: key.namespace }).updates;
}

const POOL = { cidr: "10.0.0.0/16" };
const HOST = { node: "n", interfaceName: "eth0" };

/** Kind, name, namespace, what is right, and what is wrong with it then. */
const KEPT: readonly (readonly [DatastoreKind, string, string, Stored, readonly State[]])[] = [
  [
    "NetworkSet",
    "s",
    "ns",
    { spec: { nets: ["10.0.0.0/8"] } },
    [
      UNPARSABLE,
      { spec: { nets: ["x"] } },
      { spec: { nets: 7 } },
      { spec: { net: ["10.0.0.0/8"] } },
      { spec: "10.0.0.0/8" },
    ],
  ],
  ["GlobalNetworkSet", "s", "", { spec: { nets: ["10.0.0.0/8"] } }, [UNPARSABLE, { spec: { nets: [null] } }]],
  [
    "IPPool",
    "p",
    "",
    { spec: POOL },
    [
      UNPARSABLE,
      { spec: "all" },
      { spec: {} },
      { spec: { ...POOL, ipipMode: "constructor" } },
      { spec: { ...POOL, vxlanMode: 5 } },
      { spec: { ...POOL, disabled: "yes" } },
      { spec: { ...POOL, natOutgoing: 1 } },
      { spec: { ...POOL, allowedUses: "Tunnel" } },
      { spec: { ...POOL, assignmentMode: "Auto" } },
    ],
  ],
  [
    "HostEndpoint",
    "h",
    "",
    { spec: { ...HOST, expectedIPs: ["10.0.0.1"], ports: [{ name: "ssh", protocol: "TCP", port: 22 }] } },
    [
      UNPARSABLE,
      { spec: { ...HOST, expectedIPs: ["here"] } },
      { spec: { ...HOST, expectedIPs: "10.0.0.1" } },
      { spec: { ...HOST, expectedIPs: ["10.0.0.1"], ports: [{ name: "ssh", protocol: "TCP", port: 0 }] } },
      { spec: {} },
      { spec: { node: "n", interface: "eth0" } },
      { spec: { node: "n", expectedIPs: ["here"] } },
      { spec: { ...HOST, interfaceName: 5 } },
      { spec: { ...HOST, interfaceName: "x".repeat(16) } },
    ],
  ],
  [
    "Profile",
    "p",
    "",
    { spec: { labelsToApply: { a: "b" } } },
    [UNPARSABLE, { spec: { ingress: [{ action: "Permit" }] } }],
  ],
  ["FelixConfiguration", "default", "", { spec: { logSeverityScreen: "Info" } }, [UNPARSABLE, { spec: 5 }]],
  ["FelixConfiguration", "node.n", "", { spec: { ipipMTU: 1400 } }, [UNPARSABLE]],
  [
    "FelixConfiguration",
    "rack-1",
    "",
    { spec: { nodeSelector: "has(a)" } },
    [UNPARSABLE, { spec: { nodeSelector: "(" } }],
  ],
  [
    "ClusterInformation",
    "default",
    "",
    { spec: { datastoreReady: true } },
    [UNPARSABLE, { spec: [] }, { spec: { datastoreReady: "yes" } }],
  ],
  ["NetworkPolicy", "p", "ns", { spec: { selector: "has(a)" } }, [UNPARSABLE, { spec: { selector: "(" } }]],
  ["Tier", "t", "", { spec: { order: 1 } }, [UNPARSABLE, { spec: { order: "1" } }]],
];

for (const [kind, name, namespace, good, states] of KEPT) {
  for (const bad of states) {
    test(`${kind} ${name} stays as it was while it is ${JSON.stringify(bad)}`, () => {
      const key = { kind, name, namespace };
      const on = tracker(kind);
      const { length } = set(on, key, good);
      assert.ok(length > 0);
      assert.deepEqual(set(on, key, bad), []);
      on.startResync();
      assert.deepEqual([...set(on, key, bad), ...on.finishResync("y")], []);
      assert.equal(on.size, length);
      assert.equal(on.delete(key, "z").length, length);
      assert.equal(on.size, 0);
    });
  }
}

/** Kinds of which an unreadable version is none. */
const REMOVED: readonly (readonly [DatastoreKind, string, string, Stored, State])[] = [
  [
    "WorkloadEndpoint",
    "n-k8s-p-eth0",
    "ns",
    { spec: { node: "n", interfaceName: "cali1", ipNetworks: ["10.0.0.1/32"] } },
    { spec: { node: "n", interfaceName: "cali1", ipNetworks: ["10.0.0.0/24"] } },
  ],
  ["BGPPeer", "b", "", { spec: { peerIP: "10.0.0.1" } }, { spec: { peerIP: "x" } }],
  ["CalicoNodeStatus", "c", "", { spec: { node: "n" } }, UNPARSABLE],
];

for (const [kind, name, namespace, good, bad] of REMOVED) {
  test(`${kind} is none while it cannot be read`, () => {
    const key = { kind, name, namespace };
    const on = tracker(kind);
    assert.deepEqual(
      [...set(on, key, good), ...set(on, key, bad)].map(({ type }) => type),
      ["new", "deleted"],
    );
  });
}

test("denies everything in the namespace of a new policy that cannot be parsed", () => {
  const [update] = set(tracker("NetworkPolicy"), { kind: "NetworkPolicy", namespace: "ns", name: "p" }, UNPARSABLE);
  assert.ok(update);
  const { selector, types, inbound_rules } = update.value as Policy;
  assert.equal(selector, "projectcalico.org/namespace == 'ns'");
  assert.deepEqual([types, inbound_rules], [["ingress", "egress"], [{ action: "deny" }]]);
});

test("gives a contested CIDR to the pool with the lower name, and hands it over when that pool leaves", () => {
  const on = tracker("IPPool");
  const describe = ({ type, revision }: Update): string => `${type} ${revision}`;
  const step = (name: string, revision: string, spec = POOL): string[] =>
    run(on, "IPPool", name, { spec, revision }).updates.map(describe);
  assert.deepEqual(step("b", "1"), ["new 1"]);
  assert.deepEqual(step("a", "2"), ["updated 2"]);
  assert.deepEqual(step("c", "3"), []);
  assert.deepEqual(step("a", "4", { cidr: "10.1.0.0/16" }), ["updated 1", "new 4"]);
  on.startResync();
  assert.deepEqual(step("c", "3"), []);
  assert.deepEqual(on.finishResync("5").map(describe), ["updated 3", "deleted 5"]);
  assert.equal(on.size, 1);
});
