/** Tests a directory of 10,000 manifests. A manual clock makes the results independent of machine speed. */
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { ManualClock, tempDirectory } from "@bulrush/testkit";
import type { Item, WatchEvent, WatchStream } from "../../api/driver.ts";
import { openDatastore } from "../../open.ts";

const FILES = 10_000;
const BURST = 1000;
const root = tempDirectory();

function policy(number: number, order: number): string {
  return `apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata:
  name: policy-${number}
  namespace: ns-${number % 50}
spec:
  order: ${order}
  selector: app == 'a${number}'
  ingress:
    - action: Allow
      protocol: TCP
      source: { selector: role == 'client' }
      destination: { ports: [80, 443] }
`;
}

function write(number: number, order: number): void {
  writeFileSync(join(root, `ns-${number % 50}`, `policy-${number}.yaml`), policy(number, order));
}

/** Advances the clock in small steps until the watch has delivered `count` events, and returns the batches. */
async function readBatches(stream: WatchStream, count: number, clock: ManualClock): Promise<WatchEvent[][]> {
  const reads: WatchEvent[][] = [];
  let received = 0;
  let isDone = false;
  const reading = (async () => {
    while (received < count) {
      const events = await stream.next();
      assert.ok(events !== undefined);
      reads.push([...events]);
      received += events.length;
    }
  })().finally(() => (isDone = true));
  while (!isDone) await clock.advance(10);
  await reading;
  return reads;
}

test("a directory of 10,000 policies is read once, and then only changed files are reread", async (t: TestContext) => {
  for (let i = 0; i < 50; i++) mkdirSync(join(root, `ns-${i}`));
  for (let i = 0; i < FILES; i++) write(i, 1);
  const clock = new ManualClock();
  const driver = await openDatastore({ type: "file", directory: root }, { clock });
  t.after(() => driver.close());
  const list = async (): Promise<{ items: Map<string, Item>; revision: string }> => {
    const items = new Map<string, Item>();
    let revision = "";
    for await (const page of driver.list({ kind: "NetworkPolicy", signal: t.signal })) {
      for (const item of page.items) items.set(item.name, item);
      ({ revision } = page);
    }
    return { items, revision };
  };
  const first = await list();
  assert.equal(first.items.size, FILES);
  assert.deepEqual(driver.problems(), []);
  const stream = await driver.watch({ kind: "NetworkPolicy", revision: first.revision, signal: t.signal });

  write(77, 2);
  const [reads] = await readBatches(stream, 1, clock);
  assert.deepEqual(
    reads?.map((event) => "item" in event && event.item?.name),
    ["policy-77"],
  );
  const second = await list();
  // Identical item objects show that the other files were not reloaded.
  for (const [name, item] of second.items)
    assert.equal(item === first.items.get(name), name !== "policy-77", `${name} was read again`);

  for (let i = 0; i < BURST; i++) write(i, 3);
  const burst = await readBatches(stream, BURST, clock);
  // A watch delivers at most 500 events per batch. A directory scan that runs while the files are being written may add
  // one more batch.
  assert.ok(burst.length <= 3, `${burst.length} batches`);
  const third = await list();
  assert.equal([...third.items].filter(([name, item]) => item !== second.items.get(name)).length, BURST);
});
