import assert from "node:assert/strict";
import { test } from "node:test";
import { type NetworkSet, parseKey } from "@bulrush/model";
import { applyState, createTracker } from "../testing/harness.ts";

test("a GlobalNetworkSet over 15 MiB is sent in parts before its previous version is deleted", () => {
  const hex = (n: number): string => (0x1000 + n).toString(16);
  const nets = Array.from(
    { length: 330_000 },
    (_, i) => `fd00:${"aaaa:".repeat(5)}${hex(i >> 12)}:${hex(i & 0xfff)}/128`,
  );
  const tracker = createTracker("GlobalNetworkSet");
  const labels = { blocked: "true" };
  applyState(tracker, "GlobalNetworkSet", "feed", { labels, spec: { nets: nets.slice(0, 1) } });
  const { updates, issues } = applyState(tracker, "GlobalNetworkSet", "feed", { labels, spec: { nets } });
  assert.deepEqual(issues, []);
  assert.equal(updates.at(-1)?.type, "deleted");
  for (const { key, path } of updates) assert.deepEqual(parseKey(path), key);
  const parts = updates.slice(0, -1).map(({ value }) => value as NetworkSet);
  assert.ok(parts.every((part) => part.labels?.get("blocked") === "true"));
  assert.equal(new Set(parts.flatMap((part) => part.nets)).symmetricDifference(new Set(nets)).size, 0);
});
