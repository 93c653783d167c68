import assert from "node:assert/strict";
import { test } from "node:test";
import { KeyTracker } from "../store/key-tracker.ts";
import { fieldsOf, kvs, run, tracker } from "../testing/harness.ts";
import { blockAffinityConverter } from "./ipam.ts";

/** Stores `spec`, or deletes the resource if it is undefined. */
function sent(on: KeyTracker, kind: "IPAMBlock" | "BlockAffinity", name: string, spec: object | undefined): unknown {
  return Object.entries(kvs(run(on, kind, name, spec && { spec })));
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

test("IPAMBlock: sends the spec as it is, and takes it back by name", () => {
  const on = tracker("IPAMBlock");
  assert.deepEqual(sent(on, "IPAMBlock", "10-0-0-0-26", SPEC), [[BLOCK, SPEC]]);
  assert.deepEqual(sent(on, "IPAMBlock", "10-0-0-0-26", undefined), [[BLOCK, undefined]]);
});

test("IPAMBlock: goes by the network in the spec, whatever the name says", () => {
  const on = tracker("IPAMBlock");
  assert.deepEqual(sent(on, "IPAMBlock", "odd", SPEC), [[BLOCK, SPEC]]);
  const moved = { ...SPEC, cidr: "10.0.1.0/26" };
  assert.deepEqual(sent(on, "IPAMBlock", "odd", moved), [
    [BLOCK, undefined],
    ["/calico/ipam/v2/assignment/ipv4/block/10.0.1.0-26", moved],
  ]);
});

test("IPAMBlock: names a block that cannot be read, which then is none", () => {
  for (const [name, spec] of [
    ["10-0-0-0-26", "x"],
    ["10-0-0-0-26", { ...SPEC, allocations: [5] }],
    ["odd", { affinity: "host:n1" }],
  ] as const) {
    const on = tracker("IPAMBlock");
    const { updates, issues } = run(on, "IPAMBlock", name, { spec });
    assert.ok(updates.every(({ value }) => value === undefined));
    assert.ok(issues.some(({ severity }) => severity === "error"));
  }
});

const HOST = "/calico/ipam/v2/host/n1/ipv4/block/10.0.0.0-26";
const AFFINITY = { cidr: "10.0.0.0/26", node: "n1", state: "confirmed", deleted: "false" };

test("BlockAffinity: sends the state, and takes it back by what it remembers of the name", () => {
  const on = tracker("BlockAffinity");
  assert.deepEqual(sent(on, "BlockAffinity", "n1-10-0-0-0-26", AFFINITY), [[HOST, { state: "confirmed" }]]);
  assert.deepEqual(sent(on, "BlockAffinity", "n1-10-0-0-0-26", undefined), [[HOST, undefined]]);
  assert.deepEqual(sent(on, "BlockAffinity", "n1-10-0-0-0-26", undefined), []);
});

test("BlockAffinity: knows the two ways to say deleted, and what belongs to no host", () => {
  for (const deleted of [true, "true"]) {
    const spec = { ...AFFINITY, state: "pendingDeletion", deleted };
    const want = [[HOST, { state: "pendingDeletion", deleted: true }]];
    assert.deepEqual(sent(tracker("BlockAffinity"), "BlockAffinity", "a", spec), want);
  }
  assert.deepEqual(sent(tracker("BlockAffinity"), "BlockAffinity", "a", { ...AFFINITY, type: "virtual", node: "lb" }), [
    ["/calico/ipam/v2/virtual/lb/ipv4/block/10.0.0.0-26", { state: "confirmed" }],
  ]);
});

test("BlockAffinity: for one node, leaves out those of others, also where a watch brings them", () => {
  const on = new KeyTracker(blockAffinityConverter("n1"));
  assert.deepEqual(sent(on, "BlockAffinity", "b", { ...AFFINITY, node: "n2" }), []);
  assert.deepEqual(run(on, "BlockAffinity", "b", { spec: { ...AFFINITY, node: "n2" } }).issues, []);
  assert.deepEqual(sent(on, "BlockAffinity", "b", AFFINITY), [[HOST, { state: "confirmed" }]]);
  assert.deepEqual(sent(on, "BlockAffinity", "b", { ...AFFINITY, node: "n2" }), [[HOST, undefined]]);
});

test("BlockAffinity: names what cannot be read", () => {
  const { updates, issues } = run(tracker("BlockAffinity"), "BlockAffinity", "a", {
    spec: { ...AFFINITY, cidr: "ten" },
  });
  assert.deepEqual([updates, fieldsOf(issues)], [[], ["spec.cidr"]]);
});
