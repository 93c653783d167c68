import assert from "node:assert/strict";
import { test } from "node:test";
import { compareStrings } from "@bulrush/base";
import type { Problem } from "@bulrush/convert";
import type { Resource } from "@bulrush/model";
import { recordingLogger } from "@bulrush/testkit";
import type { Item } from "../api/driver.ts";
import { scriptedItem } from "../testing/scripted-driver.ts";
import { harness, errorEvent } from "../testing/syncer-harness.ts";

function policy(revision: string, selector: string, ingress: readonly object[] = [{ action: "Allow" }]): Item {
  return scriptedItem("NetworkPolicy", "p", revision, { selector, ingress }, "ns");
}

test("an invalid policy update is withheld and reported, and the next valid update is sent", async () => {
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
  assert.deepEqual(h.take(), []);
  assert.deepEqual(problems, [["keeping the last good version"]]);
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

test("a ClusterNetworkPolicy keeps its last good version when an update cannot be converted", async () => {
  const SPEC = { tier: "kube-admin", order: 1, types: ["Ingress"], ingress: [{ action: "Deny" }] };
  const key = { kind: "KubernetesClusterNetworkPolicy", namespace: "", name: "p" } as const;
  const value: Resource = {
    apiVersion: "projectcalico.org/v3",
    kind: "GlobalNetworkPolicy",
    metadata: { name: "p" },
    spec: SPEC,
  };
  const bad = [{ severity: "error", path: ["spec", "tier"], message: "Expected Admin or Baseline" }] as const;
  const subject = { kind: "ClusterNetworkPolicy", namespace: "", name: "p" };
  const item = (revision: string, more: Partial<Item>): Item => ({ ...key, revision, value, subject, ...more });
  const h = harness({ type: "felix" });
  h.driver.lists.set(key.kind, [{ pages: [[item("1", {})]], revision: "1" }]);
  h.syncer.start();
  await h.advance(0);
  assert.ok(h.take().includes("new p 1"));
  const stream = h.driver.stream(key.kind);
  // The first update has an unknown tier. The second has a rule that was dropped in conversion.
  stream.emit({ type: "modified", item: item("2", { value: undefined, issues: bad }) });
  stream.emit({
    type: "modified",
    item: item("3", { value: { ...value, spec: { ...SPEC, ingress: [] } }, issues: bad }),
  });
  await h.advance(0);
  assert.deepEqual(h.take(), []);
  assert.deepEqual(
    h.syncer.problems().map(({ effect }) => effect),
    ["keeping the last good version"],
  );
  stream.emit({ type: "deleted", item: key, revision: "4" });
  stream.emit({ type: "added", item: item("5", { value: undefined, issues: bad }) });
  await h.advance(0);
  assert.deepEqual(h.take(), ["deleted p", "new p 5"]);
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

test("an invalid network set keeps its last good version, or its valid entries if it has never been valid", async () => {
  const set = (name: string, revision: string, nets: unknown): Item =>
    scriptedItem("GlobalNetworkSet", name, revision, { nets });
  const h = harness({ type: "felix" });
  h.driver.lists.set("GlobalNetworkSet", [
    { pages: [[set("a", "1", ["10.0.0.0/8"]), set("b", "1", ["10.0.0.0/8", "x"])]], revision: "1" },
  ]);
  h.syncer.start();
  await h.advance(0);
  const first = h.take();
  assert.ok(first.includes("new a 1") && first.includes("new b 1"));
  const effects = (): string[] =>
    h.syncer
      .problems()
      .map(({ name, effect }) => `${name} ${effect}`)
      .sort(compareStrings);
  assert.deepEqual(effects(), ["b field ignored"]);
  const stream = h.driver.stream("GlobalNetworkSet");
  for (const nets of [["10.0.0.0/88"], "10.0.0.0/8", ["1.2.3.4", null]]) {
    stream.emit({ type: "modified", item: set("a", "2", nets) });
    stream.emit({ type: "modified", item: set("b", "2", ["y"]) });
    await h.advance(0);
    assert.ok(!h.take().some((line) => line.includes(" a ")));
    assert.deepEqual(effects(), ["a keeping the last good version", "b field ignored"]);
  }
  stream.emit({ type: "modified", item: set("a", "3", []) });
  await h.advance(0);
  assert.ok(h.take().includes("updated a 3"));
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
  assert.deepEqual(h.take(), ["status resync", "status in-sync"]);
  assert.equal(h.syncer.problems().length, 1);
  h.driver.stream("NetworkPolicy").emit(errorEvent("DATASTORE_EXPIRED"));
  await h.advance(500);
  assert.deepEqual(h.take(), ["status resync", "deleted p", "status in-sync"]);
  assert.deepEqual(h.syncer.problems(), []);
});
