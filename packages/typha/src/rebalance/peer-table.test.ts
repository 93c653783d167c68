import assert from "node:assert/strict";
import { test } from "node:test";
import { PeerTable } from "./peer-table.ts";
import type { ServerLoad } from "@bulrush/proto/admin";

function load(instance: string, streams: number, overrides: Partial<ServerLoad> = {}): ServerLoad {
  return { instance, streams, types: {}, nodeTypes: {}, limit: 400, acceptsClients: true, ...overrides };
}

const toObject = (types: ReadonlyMap<string, number> | undefined): unknown => types && Object.fromEntries(types);

function tableOf(...ids: readonly string[]): PeerTable {
  const table = new PeerTable("own");
  table.setEndpoints(ids.map((id) => ({ id, addresses: [`${id}:1`] })));
  return table;
}

test("PeerTable recognizes and excludes the local replica", () => {
  const table = tableOf("a", "b");
  assert.equal(table.list(0).length, 2);
  table.recordLoad("a", "a:1", load("own", 7), 0);
  table.recordLoad("b", "b:1", load("other", 9), 0);
  assert.deepEqual(
    table.list(0).map(({ load }) => load?.streams),
    [9],
  );
  table.setEndpoints(["a", "b", "c"].map((id) => ({ id, addresses: [`${id}:1`] })));
  assert.deepEqual(
    table.pollTargets().map(({ id }) => id),
    ["b", "c"],
  );
});

test("PeerTable adds redirected clients to a peer's load until its next response", () => {
  const table = tableOf("b");
  table.recordLoad("b", "b:1", load("other", 9), 0);
  table.recordSent("b:1");
  table.recordSent("b:1");
  assert.equal(table.available(4000)[0]?.streams, 11);
  table.recordLoad("b", "b:1", load("other", 10), 5000);
  assert.equal(table.available(5000)[0]?.streams, 10);
});

test("PeerTable counts redirected clients by type", () => {
  const table = tableOf("b");
  table.recordLoad("b", "b:1", load("other", 9, { types: { felix: 6, bgp: 3 } }), 0);
  for (const type of ["bgp", "node-status", undefined]) table.recordSent("b:1", type);
  const [b] = table.available(1);
  assert.deepEqual([b?.streams, toObject(b?.types)], [12, { felix: 6, bgp: 4, "node-status": 1 }]);
  table.recordLoad("b", "b:1", load("other", 10, { types: { felix: 10 } }), 2);
  assert.deepEqual(toObject(table.available(2)[0]?.types), { felix: 10 });
});

test("PeerTable omits peers that are unresponsive, not accepting clients or stale", () => {
  const table = tableOf("b");
  table.recordLoad("b", "b:1", load("other", 9), 0);
  assert.equal(table.available(25_000).length, 1);
  assert.equal(table.available(25_001).length, 0);
  table.recordLoad("b", "b:1", load("other", 9, { acceptsClients: false }), 30_000);
  assert.equal(table.available(30_000).length, 0);
  assert.equal(table.list(30_000)[0]?.load?.streams, 9);
  table.markUnreachable("b");
  assert.equal(table.list(30_000)[0]?.load, undefined);
});

test("PeerTable tries the last working address first", () => {
  const table = new PeerTable("own");
  const endpoint = { id: "b", addresses: ["b:1", "[b]:1"] };
  table.setEndpoints([endpoint]);
  table.recordLoad("b", "[b]:1", load("other", 9), 0);
  table.setEndpoints([endpoint]);
  assert.deepEqual(table.pollTargets(), [{ id: "b", addresses: ["[b]:1", "b:1"] }]);
  assert.equal(table.available(0)[0]?.address, "[b]:1");
  assert.equal(table.idOf("[b]:1"), "b");
});
