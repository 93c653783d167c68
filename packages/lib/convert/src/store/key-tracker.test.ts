import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import type { ItemKey } from "../item/item.ts";
import { type DatastoreKind, errorAt, type Policy, type Update } from "@bulrush/model";
import { applyState, convert, type ResourceState, createTracker, valuesByPath } from "../testing/harness.ts";
import type { KeyTracker } from "./key-tracker.ts";

/** Represents a stored object whose key is known but whose value could not be parsed. */
const UNPARSABLE = "unparsable";

type State = ResourceState | typeof UNPARSABLE;

function set(keyTracker: KeyTracker, key: ItemKey, state: State): readonly Update[] {
  if (state === UNPARSABLE)
    return keyTracker.set({ ...key, value: undefined, issues: [errorAt([], "Not JSON")] }, "x").updates;
  return applyState(keyTracker, key.kind, key.name, { ...state, namespace: key.namespace }).updates;
}

const POOL = { cidr: "10.0.0.0/16" };
const HOST = { node: "n", interfaceName: "eth0" };

/** Test cases as [kind, name, namespace, valid version, invalid versions]. */
const VERSIONS: readonly (readonly [DatastoreKind, string, string, ResourceState, readonly State[]])[] = [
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

test("any history of valid and invalid writes ends in the same state as a fresh start", () => {
  const histories = fc.constantFrom(...VERSIONS).chain(([kind, name, namespace, good, states]) => {
    const version = fc.oneof(fc.constant(good), fc.constantFrom(...states, undefined));
    const key = fc.constantFrom(name, "other").map((each): ItemKey => ({ kind, name: each, namespace }));
    return fc.tuple(fc.constant(kind), fc.array(fc.tuple(key, version), { minLength: 2, maxLength: 6 }));
  });
  const stateAfter = (kind: DatastoreKind, writes: Iterable<readonly [ItemKey, State | undefined]>) => {
    const tracker = createTracker(kind);
    const updates = [...writes].flatMap(([key, state]) =>
      state ? set(tracker, key, state) : tracker.delete(key, "z"),
    );
    const values = Object.entries(valuesByPath({ updates })).filter(([, value]) => value !== undefined);
    assert.equal(tracker.size, values.length);
    return Object.fromEntries(values);
  };
  fc.assert(
    fc.property(histories, ([kind, writes]) => {
      const final = new Map(writes.map((write) => [write[0].name, write]));
      assert.deepEqual(stateAfter(kind, writes), stateAfter(kind, [...final.values()].reverse()));
    }),
    { numRuns: 300 },
  );
});

const NETS = ["10.0.0.0/8", "192.0.2.1"];
const DENY_TCP = { action: "Deny", protocol: "TCP" };

/** Test cases as [kind, invalid spec, valid spec with the same effect]. */
const FALLBACKS: readonly (readonly [DatastoreKind, unknown, unknown])[] = [
  ["GlobalNetworkSet", { net: NETS }, { nets: NETS }],
  ["GlobalNetworkSet", [{ nets: NETS }], { nets: NETS }],
  ["GlobalNetworkSet", { nets: NETS.join(", ") }, { nets: NETS }],
  ["GlobalNetworkSet", { nets: [" 10.0.0.0/8", "192.0.2.1/33", "not 10.1.0.0/16", null] }, { nets: NETS }],
  ["IPPool", { ...POOL, disableBGPExport: "ture" }, { ...POOL, disableBGPExport: true }],
  ["IPPool", { ...POOL, disableBGPExport: "no" }, POOL],
  ["IPPool", { ...POOL, disableBGPExport: null, natOutgoing: "?" }, POOL],
  ["IPPool", { ...POOL, vxlanMode: "Alwys", natOutgoing: "true" }, { ...POOL, vxlanMode: "Always", natOutgoing: true }],
  ["IPPool", { ...POOL, allowedUses: "Tunnel", assignmentMode: "Auto" }, POOL],
  ["HostEndpoint", { nod: "n", interfacename: "eth0" }, HOST],
  ["HostEndpoint", { node: "n", expectedIPs: "10.0.0.1" }, { node: "n", expectedIPs: ["10.0.0.1"] }],
  ["HostEndpoint", { ...HOST, interfaceName: 5 }, { ...HOST, interfaceName: "*" }],
  ["ClusterInformation", { datastoreReady: "perhaps" }, { datastoreReady: true }],
  ["ClusterInformation", { datastoreReady: "false" }, { datastoreReady: false }],
  ["Tier", { order: 1, defaultAction: "pass" }, { order: 1, defaultAction: "Pass" }],
  [
    "Profile",
    { labelsToApply: { a: "b" }, ingress: [{ ...DENY_TCP, source: 1 }], egress: [{ action: "Alow" }] },
    { labelsToApply: { a: "b" }, ingress: [DENY_TCP], egress: [] },
  ],
];

for (const [kind, invalid, valid] of FALLBACKS) {
  test(`the ${kind} ${JSON.stringify(invalid)} has the effect of ${JSON.stringify(valid)}`, () => {
    const name = kind === "ClusterInformation" ? "default" : "a";
    assert.deepEqual(convert(kind, name, { spec: invalid }), convert(kind, name, { spec: valid }));
  });
}

/** Test cases for kinds that treat an invalid version as a deletion. */
const DELETION_CASES: readonly (readonly [DatastoreKind, string, string, ResourceState, State])[] = [
  [
    "WorkloadEndpoint",
    "n-k8s-p-eth0",
    "ns",
    { spec: { node: "n", interfaceName: "cali1", ipNetworks: ["10.0.0.1/32"] } },
    { spec: { node: "n", interfaceName: "cali1", ipNetworks: ["10.0.0.0/24"] } },
  ],
  ["CalicoNodeStatus", "c", "", { spec: { node: "n" } }, UNPARSABLE],
];

for (const [kind, name, namespace, good, bad] of DELETION_CASES) {
  test(`${kind} is deleted when it becomes invalid`, () => {
    const key = { kind, name, namespace };
    const keyTracker = createTracker(kind);
    assert.deepEqual(
      [...set(keyTracker, key, good), ...set(keyTracker, key, bad)].map(({ type }) => type),
      ["new", "deleted"],
    );
  });
}

test("denies everything in the namespace of a new policy that cannot be parsed", () => {
  const [update] = set(
    createTracker("NetworkPolicy"),
    { kind: "NetworkPolicy", namespace: "ns", name: "p" },
    UNPARSABLE,
  );
  assert.ok(update);
  const { selector, types, inbound_rules } = update.value as Policy;
  assert.equal(selector, "projectcalico.org/namespace == 'ns'");
  assert.deepEqual([types, inbound_rules], [["ingress", "egress"], [{ action: "deny" }]]);
});

test("assigns a duplicate CIDR to the pool with the lower name, and reassigns it when that pool releases it", () => {
  const keyTracker = createTracker("IPPool");
  const describe = ({ type, revision }: Update): string => `${type} ${revision}`;
  const step = (name: string, revision: string, spec = POOL): string[] =>
    applyState(keyTracker, "IPPool", name, { spec, revision }).updates.map(describe);
  assert.deepEqual(step("b", "1"), ["new 1"]);
  assert.deepEqual(step("a", "2"), ["updated 2"]);
  assert.deepEqual(step("c", "3"), []);
  assert.deepEqual(step("a", "4", { cidr: "10.1.0.0/16" }), ["updated 1", "new 4"]);
  keyTracker.startResync();
  assert.deepEqual(step("c", "3"), []);
  assert.deepEqual(keyTracker.finishResync("5").map(describe), ["updated 3", "deleted 5"]);
  assert.equal(keyTracker.size, 1);
});
