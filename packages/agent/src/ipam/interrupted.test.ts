import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { DatastoreError, type DatastoreWriter } from "@bulrush/datastore";
import { type MemoryWriter, memoryWriter } from "@bulrush/datastore/testing";
import { type Block, CALICO_V3, type NodeResource, type Resource } from "@bulrush/model";
import { assignmentAt, emptyBlock, parseBlock, withOwner } from "./block.ts";
import { reconcileTunnelAddresses } from "./reconcile-node.ts";

const { signal } = new AbortController();
const HANDLE = "ipip-tunnel-addr-n1";
const TUNNEL_OWNER = { handle: HANDLE, attributes: { node: "n1", type: "ipipTunnelAddress" } };

function resource(kind: string, name: string, spec: object): Resource {
  return { apiVersion: CALICO_V3, kind, metadata: { name }, spec };
}

const nodeWithAddress = (address: string): Resource => resource("Node", "n1", { bgp: { ipv4IPIPTunnelAddr: address } });
const pool = (name: string, cidr: string, ipipMode = "Always"): Resource =>
  resource("IPPool", name, { cidr, ipipMode, blockSize: 30 });
const POOL = pool("p", "10.0.0.0/30");
const block = (value: Block): Resource => resource("IPAMBlock", value.cidr.replaceAll(/[./]/g, "-"), value);
const handle = (cidr: string): Resource => resource("IPAMHandle", HANDLE, { handleID: HANDLE, block: { [cidr]: 1 } });

const FIXTURES: Readonly<Record<string, readonly Resource[]>> = {
  "a new node": [resource("Node", "n1", {}), POOL],
  "an address without a handle": [
    nodeWithAddress("10.0.0.0"),
    POOL,
    block(withOwner(emptyBlock("10.0.0.0/30", "n1", 0), 0, { handle: "", attributes: {} })),
  ],
  "an address from an ineligible pool": [
    nodeWithAddress("10.9.0.0"),
    POOL,
    pool("old", "10.9.0.0/30", "Never"),
    block(withOwner(emptyBlock("10.9.0.0/30", "n1", 0), 0, TUNNEL_OWNER)),
    handle("10.9.0.0/30"),
  ],
  "an address that is no longer needed": [
    nodeWithAddress("10.0.0.0"),
    pool("p", "10.0.0.0/30", "Never"),
    block(withOwner(emptyBlock("10.0.0.0/30", "n1", 0), 0, TUNNEL_OWNER)),
    handle("10.0.0.0/30"),
  ],
};

function createWriter(resources: readonly Resource[]): MemoryWriter {
  const writer = memoryWriter({ type: "file" });
  for (const item of resources) writer.put(item);
  return writer;
}

/** Returns a writer that simulates a crash at write number `failAt`. That write takes effect only if `isApplied`. */
function crashingWriter(writer: MemoryWriter, failAt: number, isApplied: boolean): DatastoreWriter {
  let writes = 0;
  const fail = (): Promise<never> =>
    Promise.reject(new DatastoreError("Simulated timeout", { code: "DATASTORE_TIMEOUT" }));
  const write = async <T>(work: () => Promise<T>): Promise<T> => {
    if (++writes < failAt) return work();
    if (writes === failAt && isApplied) await work();
    return fail();
  };
  return {
    ...writer,
    get: (...args) => (writes < failAt ? writer.get(...args) : fail()),
    create: (...args) => write(() => writer.create(...args)),
    update: (...args) => write(() => writer.update(...args)),
    delete: (...args) => write(() => writer.delete(...args)),
  };
}

const reconcile = (writer: DatastoreWriter): Promise<unknown> =>
  reconcileTunnelAddresses(writer, { node: "n1", signal, now: () => 0 });

/** Counts the assigned addresses in all blocks. */
async function countAssigned(writer: MemoryWriter): Promise<number> {
  let count = 0;
  for await (const page of writer.list({ apiVersion: CALICO_V3, kind: "IPAMBlock" }, signal))
    for (const { resource: item } of page) {
      const parsed = parseBlock(item.spec);
      assert.ok(parsed !== undefined);
      count += parsed.block.allocations.filter((_, ordinal) => assignmentAt(parsed, ordinal) !== undefined).length;
    }
  return count;
}

describe("recovers from a crash at any write without leaking or double-counting an address", () => {
  for (const [title, resources] of Object.entries(FIXTURES)) {
    test(title, async () => {
      const baseline = createWriter(resources);
      await reconcile(baseline);
      assert.ok(baseline.calls.length > 0);
      for (let failAt = 1; failAt <= baseline.calls.length; failAt++) {
        for (const isApplied of [false, true]) {
          const writer = createWriter(resources);
          await assert.rejects(reconcile(crashingWriter(writer, failAt, isApplied)), { code: "DATASTORE_TIMEOUT" });
          await reconcile(writer);
          const spec = writer.find("Node", "n1")?.spec as NodeResource["spec"];
          const expected = title === "an address that is no longer needed" ? 0 : 1;
          const message = `after ${baseline.calls[failAt - 1]}, ${isApplied ? "applied" : "not applied"}`;
          assert.equal(spec?.bgp === undefined ? 0 : 1, expected, message);
          assert.equal(await countAssigned(writer), expected, message);
          const handleSpec = (writer.find("IPAMHandle", HANDLE)?.spec ?? { block: {} }) as { block: object };
          assert.deepEqual(Object.values(handleSpec.block), expected === 0 ? [] : [1], message);
        }
      }
    });
  }
});
