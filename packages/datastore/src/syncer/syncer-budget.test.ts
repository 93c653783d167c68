import assert from "node:assert/strict";
import { test } from "node:test";
import { DEFAULT_BUDGET } from "@bulrush/convert";
import type { NetworkSet } from "@bulrush/model";
import { scriptedItem } from "../testing/scripted-driver.ts";
import { errorEvent, harness, nameOf } from "../testing/syncer-harness.ts";

const nets = (count: number) => Array.from({ length: count }, (_, i) => `10.0.${100 + i}.0/24`);
const set = (name: string, count: number) => scriptedItem("NetworkSet", name, "1", { nets: nets(count) }, "shop");

async function start(limits: object, items: ReturnType<typeof set>[]) {
  const h = harness({ type: "felix", budget: { ...DEFAULT_BUDGET, ...limits } });
  h.driver.lists.set("NetworkSet", [{ pages: [items], revision: "1" }]);
  h.syncer.start();
  await h.advance(0);
  const sizeOf = (name: string) => {
    const value = h.batches.flat().findLast((update) => nameOf(update).endsWith(name))?.value;
    return (value as NetworkSet | undefined)?.nets?.length;
  };
  return { h, sizeOf };
}

test("a policy displaces a larger NetworkSet from the budget, which returns when the policy is deleted", async () => {
  const { h, sizeOf } = await start({ addresses: 10 }, [set("feed", 8)]);
  const ingress = [{ action: "Allow", source: { nets: nets(3) } }];
  const item = scriptedItem("NetworkPolicy", "web", "2", { ingress }, "shop");
  h.driver.stream("NetworkPolicy").emit({ type: "added", item });
  await h.advance(0);
  assert.deepEqual([sizeOf("feed"), h.syncer.ledger.usageOf("shop").addresses], [0, 11]);
  assert.equal(h.syncer.problems()[0]?.name, "feed");
  h.driver.stream("NetworkPolicy").emit({ type: "deleted", item, revision: "3" });
  await h.advance(0);
  assert.deepEqual([sizeOf("feed"), h.syncer.problems()], [8, []]);
});

test("an object that was too far over the budget to be retained is read again when it fits", async () => {
  const others = Array.from({ length: 20 }, (_, i) => set(`other-${i}`, 5));
  const last = set("last", 6);
  const { h, sizeOf } = await start({ bytes: 150 }, [...others, last]);
  assert.equal(sizeOf("last"), 0);
  h.driver.lists.set("NetworkSet", [{ pages: [[last]], revision: "2" }]);
  h.driver.stream("NetworkSet").emit(...others.map((item) => ({ type: "deleted" as const, item, revision: "2" })));
  await h.advance(2000);
  assert.deepEqual([sizeOf("last"), h.syncer.problems()], [6, []]);
});

test("a deleted object that a relist displaces from the budget leaves no problem behind", async () => {
  const { h, sizeOf } = await start({ addresses: 10 }, [set("old", 8)]);
  h.driver.lists.set("NetworkSet", [{ pages: [[set("new", 7)]], revision: "2" }]);
  h.driver.stream("NetworkSet").emit(errorEvent("DATASTORE_EXPIRED"));
  await h.advance(2000);
  assert.deepEqual([sizeOf("old"), sizeOf("new"), h.syncer.problems()], [undefined, 7, []]);
});
