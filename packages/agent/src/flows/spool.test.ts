import assert from "node:assert/strict";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import type { UploadedFlow } from "@bulrush/proto/flows";
import { testFlow, testPeer } from "@bulrush/proto/testing";
import { Spool } from "./spool.ts";

/** Adds a connection to a local pod. A name with a namespace is a local pod, and any other an address. */
function add(spool: Spool, from: string, to: string, port: number, answered = 1): void {
  const end = (id: string) => (id.includes("/") ? { address: "10.0.0.9", peer: testPeer(id) } : { address: id });
  const flow = testFlow(testPeer(from), testPeer(to), { direction: "ingress", port, answered });
  spool.add([from, to, port].join(), { ...flow, source: end(from), destination: end(to) });
}

function drain(spool: Spool): UploadedFlow[][] {
  const batches: UploadedFlow[][] = [];
  for (let batch = spool.take(); batch.size > 0; batch = spool.take())
    batches.push(JSON.parse(gunzipSync(batch.data).toString()) as UploadedFlow[]);
  return batches;
}

test("a scan costs and delays no other flow, even of the namespace that is scanned", () => {
  const spool = new Spool(20_000);
  for (let port = 1; port <= 20_000; port++) {
    add(spool, "guest/scanner", "shop/db", port, 0);
    if (port % 100 === 0) add(spool, "shop/web", "shop/db", port);
  }
  assert.ok(spool.bytes <= 20_000 && spool.size <= 8192 && spool.dropped > 0);
  const batches = drain(spool);
  assert.equal(batches[0]?.filter(({ answered }) => answered > 0).length, 200);
  assert.equal(batches.flat().length + spool.dropped, 20_200);
  assert.partialDeepStrictEqual(spool.gaps.list(), [{ kind: "over-limit", namespace: "shop" }]);
});

test("the spool has room for an hour of 100 new outside clients per second", () => {
  const spool = new Spool();
  for (let i = 0; i < 12_000; i++) add(spool, `198.18.${(i * 7) % 251}.${i % 241}`, "shop/web", 80);
  assert.ok((spool.bytes / (12_000 - spool.size)) * 360_000 < 16 * 1024 * 1024);
  assert.deepEqual([drain(spool).flat().length, spool.gaps.list()], [12_000, []]);
});
