import assert from "node:assert/strict";
import { test } from "node:test";
import { KeyTracker } from "../store/key-tracker.ts";
import { fieldsOf, valuesByPath, applyState, createTracker } from "../testing/harness.ts";
import { blockAffinityConverter } from "./ipam.ts";

/** Stores `spec`, or deletes the resource if it is undefined. */
function applySpec(
  keyTracker: KeyTracker,
  kind: "IPAMBlock" | "BlockAffinity",
  name: string,
  spec: object | undefined,
): unknown {
  return Object.entries(valuesByPath(applyState(keyTracker, kind, name, spec && { spec })));
}

const BLOCK = "/calico/ipam/v2/assignment/ipv4/block/10.0.0.0-26";
const SPEC = {
  cidr: "10.0.0.0/26",
  affinity: "host:n1",
  allocations: [0, null],
  unallocated: [1],
  attributes: [{ handle_id: "h", secondary: { node: "n1" } }],
  sequenceNumber: 7,
  deleted: false,
};

const VALUE = { cidr: "10.0.0.0/26", affinity: "host:n1", allocations: [], unallocated: [], attributes: [] };

test("IPAMBlock: keeps only the addresses that other nodes have borrowed", () => {
  const of = (node: string | undefined, pod: string) => ({ handle_id: pod, secondary: { ...(node && { node }), pod } });
  const attributes = [of("n1", "own"), of("n3", "a"), of("n2", "b"), of("n3", "c"), of(undefined, "reserved")];
  const allocations = [0, null, 3, 2, 4, 1, 0, null];
  const convert = (affinity: string | null): unknown =>
    applySpec(createTracker("IPAMBlock"), "IPAMBlock", "b", { ...SPEC, affinity, allocations, attributes });
  const nodes = (...names: string[]) => names.map((node) => ({ secondary: { node } }));
  assert.deepEqual(convert("host:n1"), [
    [BLOCK, { ...VALUE, allocations: [null, null, 0, 1, null, 0], attributes: nodes("n3", "n2") }],
  ]);
  // Without an affinity, every address with a node needs a route of its own.
  assert.deepEqual(convert(null), [
    [
      BLOCK,
      {
        cidr: VALUE.cidr,
        unallocated: [],
        allocations: [0, null, 1, 2, null, 1, 0],
        attributes: nodes("n1", "n3", "n2"),
      },
    ],
  ]);
});

test("IPAMBlock: omits the owner's allocations and deletes the key when the resource is deleted", () => {
  const keyTracker = createTracker("IPAMBlock");
  assert.deepEqual(applySpec(keyTracker, "IPAMBlock", "10-0-0-0-26", SPEC), [[BLOCK, VALUE]]);
  assert.deepEqual(applySpec(keyTracker, "IPAMBlock", "10-0-0-0-26", undefined), [[BLOCK, undefined]]);
});

test("IPAMBlock: derives the key from the CIDR in the spec, not from the name", () => {
  const keyTracker = createTracker("IPAMBlock");
  assert.deepEqual(applySpec(keyTracker, "IPAMBlock", "odd", SPEC), [[BLOCK, VALUE]]);
  const moved = { ...SPEC, cidr: "10.0.1.0/26" };
  assert.deepEqual(applySpec(keyTracker, "IPAMBlock", "odd", moved), [
    [BLOCK, undefined],
    ["/calico/ipam/v2/assignment/ipv4/block/10.0.1.0-26", { ...VALUE, cidr: moved.cidr }],
  ]);
});

test("IPAMBlock: reports and ignores an invalid block", () => {
  for (const [name, spec] of [
    ["10-0-0-0-26", "x"],
    ["10-0-0-0-26", { ...SPEC, allocations: [5] }],
    ["odd", { affinity: "host:n1" }],
  ] as const) {
    const keyTracker = createTracker("IPAMBlock");
    const { updates, issues } = applyState(keyTracker, "IPAMBlock", name, { spec });
    assert.ok(updates.every(({ value }) => value === undefined));
    assert.ok(issues.some(({ severity }) => severity === "error"));
  }
});

const HOST = "/calico/ipam/v2/host/n1/ipv4/block/10.0.0.0-26";
const AFFINITY = { cidr: "10.0.0.0/26", node: "n1", state: "confirmed", deleted: "false" };

test("BlockAffinity: emits the state and deletes the key when the resource is deleted", () => {
  const keyTracker = createTracker("BlockAffinity");
  assert.deepEqual(applySpec(keyTracker, "BlockAffinity", "n1-10-0-0-0-26", AFFINITY), [
    [HOST, { state: "confirmed" }],
  ]);
  assert.deepEqual(applySpec(keyTracker, "BlockAffinity", "n1-10-0-0-0-26", undefined), [[HOST, undefined]]);
  assert.deepEqual(applySpec(keyTracker, "BlockAffinity", "n1-10-0-0-0-26", undefined), []);
});

test("BlockAffinity: accepts a boolean or string deleted field, and virtual affinities", () => {
  for (const deleted of [true, "true"]) {
    const spec = { ...AFFINITY, state: "pendingDeletion", deleted };
    const want = [[HOST, { state: "pendingDeletion", deleted: true }]];
    assert.deepEqual(applySpec(createTracker("BlockAffinity"), "BlockAffinity", "a", spec), want);
  }
  assert.deepEqual(
    applySpec(createTracker("BlockAffinity"), "BlockAffinity", "a", { ...AFFINITY, type: "virtual", node: "lb" }),
    [["/calico/ipam/v2/virtual/lb/ipv4/block/10.0.0.0-26", { state: "confirmed" }]],
  );
});

test("BlockAffinity: filters out the affinities of other nodes if a node name is set", () => {
  const keyTracker = new KeyTracker(blockAffinityConverter("n1"));
  assert.deepEqual(applySpec(keyTracker, "BlockAffinity", "b", { ...AFFINITY, node: "n2" }), []);
  assert.deepEqual(applyState(keyTracker, "BlockAffinity", "b", { spec: { ...AFFINITY, node: "n2" } }).issues, []);
  assert.deepEqual(applySpec(keyTracker, "BlockAffinity", "b", AFFINITY), [[HOST, { state: "confirmed" }]]);
  assert.deepEqual(applySpec(keyTracker, "BlockAffinity", "b", { ...AFFINITY, node: "n2" }), [[HOST, undefined]]);
});

test("BlockAffinity: reports an invalid CIDR", () => {
  const { updates, issues } = applyState(createTracker("BlockAffinity"), "BlockAffinity", "a", {
    spec: { ...AFFINITY, cidr: "ten" },
  });
  assert.deepEqual([updates, fieldsOf(issues)], [[], ["spec.cidr"]]);
});
