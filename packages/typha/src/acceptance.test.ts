import assert from "node:assert/strict";
import { test } from "node:test";
import { seededRandom } from "@bulrush/base";
import type { ServerMessage } from "@bulrush/proto";
import type { Update } from "@bulrush/model";
import { IS_LONG, ManualClock } from "@bulrush/testkit";
import type { Breadcrumb } from "./cache/breadcrumb.ts";
import { SnapshotCache } from "./cache/snapshot-cache.ts";
import { FakeTransport } from "./testing/fake-transport.ts";
import { memoryServer } from "./testing/memory-server.ts";
import { testHello } from "./testing/websocket-client.ts";

const yieldToEventLoop = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

function createUpdate(name: string, revision: number, value: string | undefined): Update {
  const type = value === undefined ? "deleted" : "unknown";
  return {
    key: { type: "GlobalConfig", name },
    path: `/calico/v1/config/${name}`,
    revision: String(revision),
    value,
    type,
  };
}

/** Creates a cache that records messages instead of encoding them. `read` maps a frame back to its messages. */
function createCache(maxBatch: number): {
  readonly cache: SnapshotCache;
  readonly read: (frame: Buffer) => ServerMessage[];
} {
  const messages: ServerMessage[] = [];
  const cache = new SnapshotCache({
    syncer: "felix",
    epoch: "e",
    nowMs: 0,
    maxBatch,
    yieldToEventLoop,
    encodeFrame: (message) => {
      const frame = Buffer.alloc(4);
      frame.writeUInt32BE(messages.push(message) - 1);
      return frame;
    },
  });
  const read = (frame: Buffer): ServerMessage[] =>
    Array.from({ length: frame.length / 4 }, (_, i) => messages[frame.readUInt32BE(i * 4)] as ServerMessage);
  return { cache, read };
}

/**
 * A simulated client that replays the cache's history from the start, `step` update batches (breadcrumbs) at a time.
 */
class Reader {
  readonly step: number;
  readonly state = new Map<string, unknown>();
  maxRevision = 0;
  revisionAtInSync: number | undefined = undefined;
  #position: Breadcrumb;

  constructor(start: Breadcrumb, step: number) {
    this.#position = start;
    this.step = step;
  }

  /** Applies the next breadcrumbs. Returns false on reaching the head of the chain. */
  advance(read: (frame: Buffer) => ServerMessage[]): boolean {
    for (let i = 0; i < this.step; i++) {
      const next = this.#position.next;
      if (next === undefined) return false;
      this.#position = next;
      for (const message of read(next.frame())) this.#apply(message);
      if (next.status === "in-sync") this.revisionAtInSync ??= this.maxRevision;
    }
    return true;
  }

  #apply(message: ServerMessage): void {
    if (message.type !== "delta") return;
    for (const { path, value, revision, updateType } of message.kvs) {
      assert.equal(
        updateType === "new",
        value !== undefined && !this.state.has(path),
        "only an update that creates a key has type new",
      );
      if (value === undefined) this.state.delete(path);
      else this.state.set(path, value);
      this.maxRevision = Math.max(this.maxRevision, Number(revision));
    }
  }
}

for (const count of [123, 12_345, ...(IS_LONG ? [123_456] : [])])
  test(`readers of four speeds converge after ${count} updates and see in-sync only after the last update`, () => {
    const random = seededRandom(count);
    const { cache, read } = createCache(10);
    const readers = [1, 7, 100, Number.POSITIVE_INFINITY].map((step) => new Reader(cache.head, step));
    const expected = new Map<string, unknown>();
    let last = 0;
    for (let revision = 1; revision <= count; ) {
      const updates: Update[] = [];
      for (let i = 0; i < 37 && revision <= count; i++, revision++) {
        const update = createUpdate(
          `n${Math.floor(random() * 500)}`,
          revision,
          random() < 0.2 ? undefined : `v${revision}`,
        );
        if (update.value !== undefined || expected.has(update.path)) last = revision;
        if (update.value === undefined) expected.delete(update.path);
        else expected.set(update.path, update.value);
        updates.push(update);
      }
      cache.publish({ updates, nowMs: revision });
      for (const reader of readers) reader.advance(read);
    }
    cache.publish({ updates: [], status: "in-sync", nowMs: count });
    for (const reader of readers) {
      while (reader.advance(read));
      assert.deepEqual(reader.state, expected);
      assert.equal(reader.revisionAtInSync, last);
    }
  });

const KEYS = IS_LONG ? 200_000 : 10_000;

test(`early and late clients converge after ${KEYS} keys are created and half are deleted`, async () => {
  const clock = new ManualClock(1000);
  const { cache, server } = memoryServer(clock);
  const clients: FakeTransport[] = [];
  const join = (): void => {
    const client = new FakeTransport(`10.0.0.1:${clients.length}`);
    clients.push(client);
    server.accept(client);
    client.send(testHello(`node-${clients.length}`));
  };
  const publish = async (revision: number, value: string | undefined, indices: readonly number[]): Promise<void> => {
    for (let offset = 0; offset < indices.length; offset += 500) {
      const updates = indices.slice(offset, offset + 500).map((i) => createUpdate(`n${i}`, revision, value));
      cache.publish({ updates, nowMs: revision });
      await yieldToEventLoop();
    }
  };
  for (let i = 0; i < 4; i++) join();
  // Many names are prefixes of other names: n1, n10, n100.
  const all = Array.from({ length: KEYS }, (_, i) => i);
  await publish(1, "1", all.slice(0, KEYS / 2));
  for (let i = 0; i < 3; i++) join();
  await publish(2, "1", all.slice(KEYS / 2));
  const deleted = all.filter((i) => i % 2 === 1);
  await publish(3, undefined, deleted.slice(0, deleted.length / 2));
  for (let i = 0; i < 3; i++) join();
  await publish(4, undefined, deleted.slice(deleted.length / 2));
  cache.publish({ updates: [], status: "in-sync", nowMs: 5 });
  const isDone = ({ messages }: FakeTransport): boolean => {
    const last = messages.at(-1);
    return last?.type === "status" && last.status === "in-sync";
  };
  while (!clients.every(isDone)) await yieldToEventLoop();
  const expected = new Set(all.filter((i) => i % 2 === 0).map((i) => `/calico/v1/config/n${i}`));
  for (const { messages } of clients) {
    const state = new Set<string>();
    for (const message of messages)
      if ("kvs" in message)
        for (const { path, value } of message.kvs) {
          if (value === undefined) assert.ok(state.delete(path), `${path} was deleted before it was created`);
          else state.add(path);
        }
    assert.deepEqual(state, expected);
  }
  server.close();
});

test("100 clients that connect at different times receive all 1,000 keys and each key's updates in order", async () => {
  const clock = new ManualClock(1000);
  const { cache, server } = memoryServer(clock);
  const clients: FakeTransport[] = [];
  for (let round = 0; round < 100; round++) {
    const updates = Array.from({ length: 10 }, (_, i) => createUpdate(`n${round * 10 + i}`, round, "1"));
    // Update every key that the previous round created.
    const changes =
      round === 0 ? [] : Array.from({ length: 10 }, (_, i) => createUpdate(`n${round * 10 - 10 + i}`, round, "2"));
    cache.publish({ updates: [...updates, ...changes], nowMs: round });
    const client = new FakeTransport(`10.0.0.1:${round}`);
    clients.push(client);
    server.accept(client);
    client.send(testHello(`node-${round}`));
    await yieldToEventLoop();
  }
  cache.publish({ updates: [], status: "in-sync", nowMs: 100 });
  const isDone = ({ messages }: FakeTransport): boolean => {
    const last = messages.at(-1);
    return last?.type === "status" && last.status === "in-sync";
  };
  while (!clients.every(isDone)) await yieldToEventLoop();
  for (const { messages } of clients) {
    const seen = new Map<string, unknown[]>();
    for (const message of messages)
      if ("kvs" in message)
        for (const { path, value } of message.kvs) seen.set(path, [...(seen.get(path) ?? []), value]);
    assert.equal(seen.size, 1000);
    for (const [path, values] of seen) {
      const isLast = Number(/n(\d+)$/.exec(path)?.[1]) >= 990;
      const allValues = isLast ? ["1"] : ["1", "2"];
      assert.deepEqual(values, allValues.slice(-values.length), path);
    }
  }
  server.close();
});
