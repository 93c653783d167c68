import assert from "node:assert/strict";
import { test } from "node:test";
import { testFlow, testPeer } from "@bulrush/proto/testing";
import { FlowMerger } from "./flow-merger.ts";

const [WEB, DB] = [testPeer("shop/web"), testPeer("bank/db")];

test("a flood of newer flows displaces those of no other node or namespace, and is reported", () => {
  const merger = new FlowMerger({ limit: 100 }, 9000);
  for (let port = 0; port < 500; port++) {
    const fields = { port, node: "hostile", lastMs: 2000 + port };
    merger.addFlow(testFlow(WEB, DB, fields));
    merger.addFlow(testFlow(testPeer(`invented-${port}/x`), DB, { ...fields, unverified: true }));
  }
  for (const flow of [testFlow(WEB, DB), testFlow(WEB, WEB), testFlow(DB, WEB)]) merger.addFlow(flow);
  const { flows, gaps } = merger.finish();
  assert.equal(flows.length, 100);
  assert.deepEqual(
    flows.slice(-3).map(({ port, count }) => `${port} ${count}`),
    ["80 2", "80 1", "80 1"],
  );
  assert.deepEqual(
    new Set(gaps.map(({ kind, namespace }) => `${kind} ${namespace}`)),
    new Set(["truncated shop", "truncated undefined"]),
  );
});

test("large flows count several times against the limit", () => {
  const merger = new FlowMerger({ limit: 100 }, 9000);
  for (let port = 0; port < 100; port++) merger.addFlow(testFlow(WEB, DB, { port }), 200 * 1024);
  assert.equal(merger.finish().flows.length, 2);
});

test("many gaps of one kind are summarized", () => {
  const merger = new FlowMerger({}, 9000);
  for (let i = 0; i < 5000; i++) merger.addGap({ kind: "no-answer", node: `node-${i}`, message: "Down" });
  assert.deepEqual(
    merger
      .finish()
      .gaps.slice(20)
      .map(({ message }) => message),
    ["At least 4980 more gaps, such as: Down"],
  );
});
