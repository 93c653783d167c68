import assert from "node:assert/strict";
import { test } from "node:test";
import type { SyncStatus, Update } from "@bulrush/model";
import { NodeCounter } from "./node-counter.ts";

function node(name: string, type: Update["type"], value: object | undefined = {}): Update {
  const key = { type: "Resource", kind: "Node", namespace: "", name } as const;
  return { key, path: `/nodes/${name}`, value: value as Update["value"], revision: "1", type };
}

test("NodeCounter counts valid and invalid nodes from the first in-sync on, including during a resync", () => {
  const counter = new NodeCounter();
  const passed: (number | SyncStatus)[] = [];
  const callbacks = counter.wrap({
    onUpdates: (updates) => void passed.push(updates.length),
    onStatusUpdated: (status) => void passed.push(status),
  });
  const setting: Update = {
    key: { type: "GlobalConfig", name: "x" } as Update["key"],
    path: "/x",
    value: "1" as Update["value"],
    revision: "1",
    type: "new",
  };
  void callbacks.onStatusUpdated("resync");
  void callbacks.onUpdates([node("a", "new"), setting, node("b", "new", undefined)]);
  assert.equal(counter.count, undefined);
  void callbacks.onStatusUpdated("in-sync");
  assert.equal(counter.count, 2);
  void callbacks.onUpdates([node("a", "updated"), node("b", "deleted", undefined), node("c", "new")]);
  void callbacks.onStatusUpdated("resync");
  assert.equal(counter.count, 2);
  void callbacks.onUpdates([node("c", "deleted", undefined), node("c", "deleted", undefined)]);
  assert.equal(counter.count, 1);
  assert.deepEqual(passed, ["resync", 3, "in-sync", 3, "resync", 2]);
});

test("NodeCounter lists a node until it loses the startup taint or is deleted", () => {
  const counter = new NodeCounter("has(agent)");
  const callbacks = counter.wrap({ onUpdates: () => {}, onStatusUpdated: () => {} });
  const tainted = { status: { hasStartupTaint: true } };
  void callbacks.onUpdates([node("b", "new", tainted), node("a", "new", tainted), node("c", "new")]);
  assert.deepEqual(counter.taintedNodes(), ["a", "b"]);
  void callbacks.onUpdates([node("a", "updated"), { ...node("b", "deleted"), value: undefined }]);
  assert.equal(counter.taintedNodes(), undefined);
});
