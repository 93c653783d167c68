import assert from "node:assert/strict";
import { test } from "node:test";
import { type MemoryWriter, memoryWriter } from "@bulrush/datastore/testing";
import { type Block, CALICO_V3 } from "@bulrush/model";
import { takeOverAddress } from "./take-over-address.ts";

const { signal } = new AbortController();
const ADDRESS = "10.0.0.2";
const SOURCE = { namespace: "vms", pod: "launcher-1", node: "oak", timestamp: "t1" };
const TARGET = { namespace: "vms", pod: "launcher-2", node: "elm", timestamp: "t2" };
const OTHER = { namespace: "default", pod: "web", node: "oak" };

function createWriter(owner: object | undefined, alternate: object | undefined): MemoryWriter {
  const writer = memoryWriter({ type: "file" });
  const pool = { cidr: "10.0.0.0/16", blockSize: 30 };
  writer.put({ apiVersion: CALICO_V3, kind: "IPPool", metadata: { name: "p" }, spec: pool });
  const spec = {
    cidr: "10.0.0.0/30",
    affinity: "host:oak",
    allocations: [null, 0, 1, null],
    unallocated: [0, 3],
    attributes: [
      { handle_id: "pod", secondary: OTHER },
      { handle_id: "vm", ...(owner && { secondary: owner }), ...(alternate && { alternateOwnerAttrs: alternate }) },
    ],
    sequenceNumber: 7,
    deleted: false,
  };
  writer.put({ apiVersion: CALICO_V3, kind: "IPAMBlock", metadata: { name: "10-0-0-0-30" }, spec });
  return writer;
}

const takeOver = (writer: MemoryWriter, address = ADDRESS): Promise<boolean> =>
  takeOverAddress(writer, { address, pod: { namespace: "vms", name: "launcher-2" }, signal });
const block = (writer: MemoryWriter): Block => writer.find("IPAMBlock", "10-0-0-0-30")?.spec as unknown as Block;

test("takeOverAddress() swaps the active and alternate owners and changes nothing else", async () => {
  const writer = createWriter(SOURCE, TARGET);
  const before = block(writer);
  assert.equal(await takeOver(writer), true);
  assert.deepEqual(block(writer), {
    ...before,
    attributes: [before.attributes[0], { handle_id: "vm", secondary: TARGET, alternateOwnerAttrs: SOURCE }],
  });
});

test("takeOverAddress() promotes the alternate owner when there is no active owner", async () => {
  const writer = createWriter(undefined, TARGET);
  assert.equal(await takeOver(writer), true);
  assert.deepEqual(block(writer).attributes[1], { handle_id: "vm", secondary: TARGET });
});

test("takeOverAddress() writes nothing if the pod already owns the address", async () => {
  for (const alternate of [SOURCE, undefined]) {
    const writer = createWriter(TARGET, alternate);
    assert.equal(await takeOver(writer), false);
    assert.deepEqual(
      writer.calls.filter((call) => /^(update|create|delete)/.test(call)),
      [],
    );
  }
});

test("takeOverAddress() rejects an unassigned address or a pod that is not the alternate owner", async () => {
  const writer = createWriter(SOURCE, { ...TARGET, pod: "launcher-3" });
  await assert.rejects(takeOver(writer), { code: "DATASTORE_FAILED" });
  assert.ok(writer.calls.length <= 2, "the failure is not retried");
  await assert.rejects(takeOver(createWriter(SOURCE, undefined)), { code: "DATASTORE_FAILED" });
  await assert.rejects(takeOver(createWriter(SOURCE, { ...TARGET, namespace: "others" })), {
    code: "DATASTORE_FAILED",
  });
  await assert.rejects(takeOver(writer, "10.0.0.3"), { code: "DATASTORE_NOT_FOUND" });
  await assert.rejects(takeOver(writer, "10.0.9.3"), { code: "DATASTORE_NOT_FOUND" });
  await assert.rejects(takeOver(writer, "invalid"), { code: "DATASTORE_NOT_FOUND" });
  assert.deepEqual(block(writer).attributes[1]?.secondary, SOURCE);
});
