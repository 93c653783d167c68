import assert from "node:assert/strict";
import { test } from "node:test";
import type { Problem } from "@bulrush/convert";
import { recordingLogger } from "@bulrush/testkit";
import type { Item } from "../api/driver.ts";
import { scriptedItem } from "../testing/scripted-driver.ts";
import { harness, errorEvent } from "../testing/syncer-harness.ts";

function policy(revision: string, selector: string, ingress: readonly object[] = [{ action: "Allow" }]): Item {
  return scriptedItem("NetworkPolicy", "p", revision, { selector, ingress }, "ns");
}

test("an invalid policy update is sent as its fallback and reported, and the next valid update is sent", async () => {
  const problems: string[][] = [];
  const logger = recordingLogger();
  const onProblems = (list: readonly Problem[]) => problems.push(list.map((p) => p.effect ?? ""));
  const h = harness({ type: "felix", logger, onProblems });
  h.driver.lists.set("NetworkPolicy", [{ pages: [[policy("1", "a == 'b'")]], revision: "1" }]);
  h.syncer.start();
  await h.advance(0);
  assert.ok(h.take().includes("new p 1"));
  const stream = h.driver.stream("NetworkPolicy");
  stream.emit({ type: "modified", item: policy("2", "a ==") });
  await h.advance(0);
  assert.deepEqual(h.take(), ["updated p 2"]);
  assert.deepEqual(problems, [["failing closed"]]);
  assert.deepEqual(
    h.syncer.problems().map(({ kind, namespace, name, path }) => [kind, namespace, name, path?.join(".")]),
    [["NetworkPolicy", "ns", "p", "spec.selector"]],
  );
  stream.emit({ type: "modified", item: policy("3", "a == 'c'") });
  await h.advance(0);
  assert.deepEqual(h.take(), ["updated p 3"]);
  assert.deepEqual(h.syncer.problems(), []);
  assert.deepEqual(
    logger.records.map(({ level, message }) => [level, message]),
    [
      ["error", "Invalid resource in the datastore"],
      ["info", "Invalid resource was fixed or deleted"],
    ],
  );
});

test("each version of a policy that has never been valid is sent as its fail-closed fallback", async () => {
  const h = harness({ type: "felix" });
  h.driver.lists.set("NetworkPolicy", [{ pages: [[policy("1", "a ==")]], revision: "1" }]);
  h.syncer.start();
  await h.advance(0);
  assert.ok(h.take().includes("new p 1"));
  const stream = h.driver.stream("NetworkPolicy");
  stream.emit({ type: "modified", item: policy("2", "a ==", [{ action: "Deny" }]) });
  await h.advance(0);
  assert.deepEqual(h.take(), ["updated p 2"]);
  stream.emit({ type: "deleted", item: policy("2", ""), revision: "3" });
  await h.advance(0);
  assert.deepEqual(h.take(), ["deleted p"]);
  assert.deepEqual(h.syncer.problems(), []);
});

test("a resync does not delete a policy whose current version is invalid", async () => {
  const h = harness({ type: "felix" });
  h.driver.lists.set("NetworkPolicy", [
    { pages: [[policy("1", "a == 'b'")]], revision: "1" },
    { pages: [[policy("2", "a ==")]], revision: "2" },
    { pages: [[]], revision: "3" },
  ]);
  h.syncer.start();
  await h.advance(0);
  h.take();
  h.driver.stream("NetworkPolicy").emit(errorEvent("DATASTORE_EXPIRED"));
  await h.advance(500);
  assert.deepEqual(h.take(), ["status resync", "updated p 2", "status in-sync"]);
  assert.equal(h.syncer.problems().length, 1);
  h.driver.stream("NetworkPolicy").emit(errorEvent("DATASTORE_EXPIRED"));
  await h.advance(500);
  assert.deepEqual(h.take(), ["status resync", "deleted p", "status in-sync"]);
  assert.deepEqual(h.syncer.problems(), []);
});
