import assert from "node:assert/strict";
import { test } from "node:test";
import { formatKey, type Key, type Update } from "@bulrush/model";
import { encodeSharedFrame } from "../cache/frames.ts";
import { SnapshotCache } from "../cache/snapshot-cache.ts";
import { PolicyVersions } from "./policy-versions.ts";

const keyOf = (name: string): Key => ({ type: "Policy", kind: "GlobalNetworkPolicy", namespace: "", name });
const PATH = formatKey(keyOf("web"));

function policy(revision: string, order: number, rejection?: string, name = "web"): Update {
  const [key, value] = [
    keyOf(name),
    { tier: "default", selector: "all()", order, types: [], inbound_rules: [], outbound_rules: [] },
  ];
  return { key, path: formatKey(key), value, revision, type: "updated", ...(rejection && { rejection }) };
}

function create() {
  const encodeFrame = encodeSharedFrame;
  const cache = new SnapshotCache({
    syncer: "felix",
    epoch: "e",
    nowMs: 0,
    encodeFrame,
    yieldToEventLoop: async () => {},
  });
  const versions = new PolicyVersions(cache);
  return {
    publish: (...updates: Update[]): void => {
      cache.publish({ updates, nowMs: 0 });
      versions.onPublished(updates);
    },
    view: (cursor?: string) => versions.view({ policies: [PATH], cursor, wantsNodes: false }),
  };
}

test("advances a policy's revision with every update, and its sequence number only with its value", () => {
  const { publish, view } = create();
  publish(policy("10", 1));
  publish(policy("11", 1), policy("12", 1, undefined, "other"));
  assert.partialDeepStrictEqual(view().policies[PATH], { revision: "11", sequence: 1 });
  publish(policy("13", 2));
  assert.partialDeepStrictEqual(view().policies[PATH], { revision: "13", sequence: 3 });
  publish({ ...policy("14", 2), value: undefined, type: "deleted" });
  assert.deepEqual(view().policies, {});
});

test("lists the policies whose rejection changed since a cursor, or null if it cannot", () => {
  const { publish, view } = create();
  const { cursor } = view();
  publish(policy("10", 1));
  assert.deepEqual(view(cursor).changed, []);
  publish(policy("10", 2, "over budget"));
  assert.deepEqual([view(cursor).changed, view("another-epoch/0").changed], [[PATH], null]);
  publish(...Array.from({ length: 1000 }, (_, i) => policy("11", 1, "invalid", `p${i}`)));
  assert.deepEqual([view(cursor).changed, view(view().cursor).changed], [null, []]);
});
