import assert from "node:assert/strict";
import { test } from "node:test";
import { formatAddress, parseAddress } from "@bulrush/ip";
import {
  addressAtOrdinal,
  emptyBlock,
  nextSequence,
  ordinalOf,
  parseBlock,
  withOwner,
  withoutOwner,
  expireCooldowns,
} from "./block.ts";

const NOW_MS = Date.parse("2026-01-01T00:00:00Z");
const OWNER = { handle: "a", attributes: { node: "n1" } };

test("a new block has no allocations and starts its sequence number at the time in nanoseconds", () => {
  assert.deepEqual(emptyBlock("10.0.0.0/30", "n1", 5), {
    cidr: "10.0.0.0/30",
    affinity: "host:n1",
    allocations: [null, null, null, null],
    unallocated: [0, 1, 2, 3],
    attributes: [],
    sequenceNumber: 5_000_000,
    sequenceNumberForAllocation: {},
    deleted: false,
  });
});

test("assigning records a sequence number; releasing removes it and appends the ordinal to the free list", () => {
  const assigned = withOwner(emptyBlock("10.0.0.0/30", "n1", 0), 0, OWNER);
  assert.deepEqual(assigned, {
    ...emptyBlock("10.0.0.0/30", "n1", 0),
    allocations: [0, null, null, null],
    unallocated: [1, 2, 3],
    attributes: [{ handle_id: "a", secondary: { node: "n1" } }],
    sequenceNumber: 1,
    sequenceNumberForAllocation: { "0": 1 },
  });
  assert.deepEqual(withoutOwner(assigned, [0], 0, 0), {
    ...emptyBlock("10.0.0.0/30", "n1", 0),
    unallocated: [1, 2, 3, 0],
    sequenceNumber: 2,
  });
});

test("reassigning an address preserves the attributes of other addresses", () => {
  const block = withOwner(withOwner(emptyBlock("10.0.0.0/30", "n1", 0), 0, OWNER), 1, { ...OWNER, handle: "b" });
  const { allocations, attributes } = withOwner(block, 0, { ...OWNER, handle: "c" });
  assert.deepEqual(
    allocations.map((index) => (index === null ? null : attributes[index]?.handle_id)),
    ["c", "b", null, null],
  );
  assert.equal(attributes.length, 2);
});

test("a released address stays unavailable until its cooldown expires", () => {
  const coolingDown = withoutOwner(withOwner(emptyBlock("10.0.0.0/30", "n1", 0), 0, OWNER), [0], 60, NOW_MS);
  assert.deepEqual(coolingDown.attributes, [{ releasedAt: "2026-01-01T00:00:00.000Z" }]);
  assert.deepEqual(coolingDown.unallocated, [1, 2, 3]);
  assert.equal(expireCooldowns(coolingDown, 60, NOW_MS + 59_999), coolingDown);
  const expired = expireCooldowns(coolingDown, 60, NOW_MS + 60_000);
  assert.deepEqual([expired.allocations[0], expired.unallocated, expired.attributes], [null, [1, 2, 3, 0], []]);
});

test("nextSequence() exceeds every integer that rounds to its argument", () => {
  assert.equal(nextSequence(7), 8);
  // This timestamp is between 2^60 and 2^61, where doubles are 256 apart.
  const now = 1_767_225_600_000_000_000;
  assert.equal(nextSequence(now) - now, 256);
  assert.ok(BigInt(nextSequence(Number(1_767_225_600_000_000_127n))) > 1_767_225_600_000_000_127n);
});

test("parseBlock() rejects deleted, malformed and inconsistent blocks", () => {
  const block = withOwner(emptyBlock("10.0.0.0/30", "n1", 0), 0, OWNER);
  assert.notEqual(parseBlock(block), undefined);
  for (const invalid of [
    undefined,
    { ...block, deleted: true },
    { ...block, cidr: "x" },
    { ...block, allocations: [0] },
    { ...block, allocations: [1, null, null, null] },
    { ...block, unallocated: [0, 1, 2, 3] },
    { ...block, attributes: null },
  ])
    assert.equal(parseBlock(invalid), undefined);
});

for (const [cidr, address, ordinal] of [
  ["10.0.0.192/26", "10.0.0.255", 63],
  ["fd00::ff:ffc0/122", "fd00::ff:ffff", 63],
  ["255.255.255.0/24", "255.255.255.255", 255],
] as const) {
  test(`${address} is ordinal ${ordinal} of ${cidr}`, () => {
    const block = parseBlock(emptyBlock(cidr, "n1", 0));
    const parsed = parseAddress(address);
    assert.ok(block && parsed);
    assert.equal(ordinalOf(block, parsed), ordinal);
    assert.equal(formatAddress(addressAtOrdinal(block, ordinal)), address);
  });
}
