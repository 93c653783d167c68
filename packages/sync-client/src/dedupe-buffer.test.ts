import assert from "node:assert/strict";
import { test } from "node:test";
import type { SyncStatus } from "@bulrush/model";
import type { KV } from "@bulrush/proto";
import fc from "fast-check";
import { type BufferedStep, DedupeBuffer } from "./dedupe-buffer.ts";

function kv(path: string, value: unknown, revision = "r"): KV {
  return { path, value, revision, updateType: value === undefined ? "deleted" : "unknown" };
}

/** Drains the buffer into short strings: `+a=1` (new), `~a=2` (updated), `-a` (deleted), `#3` (mark) or a status. */
function drain(buffer: DedupeBuffer, maxUpdates = 100): string[] {
  const out: string[] = [];
  for (let step = buffer.take(maxUpdates); step !== undefined; step = buffer.take(maxUpdates))
    out.push(...describe(step));
  return out;
}

function describe(step: BufferedStep): string[] {
  if (step.type === "updates")
    return step.updates.map(({ path, value, type }) =>
      type === "deleted" ? `-${path}` : `${type === "new" ? "+" : "~"}${path}=${String(value)}`,
    );
  return [...(step.status === undefined ? [] : [step.status]), ...(step.mark === undefined ? [] : [`#${step.mark}`])];
}

/** Returns a buffer that has delivered a=1, b=2 and the in-sync status. */
function createSyncedBuffer(): DedupeBuffer {
  const buffer = new DedupeBuffer();
  buffer.startSnapshot();
  buffer.onKVs([kv("a", 1), kv("b", 2)]);
  buffer.onMark(1);
  buffer.onStatus("in-sync");
  assert.deepEqual(drain(buffer), ["resync", "+a=1", "+b=2", "in-sync", "#1"]);
  return buffer;
}

type Action = (buffer: DedupeBuffer) => void;
const set =
  (...pairs: readonly (readonly [string, unknown])[]): Action =>
  (buffer) =>
    buffer.onKVs(pairs.map(([path, value]) => kv(path, value)));
const status =
  (value: SyncStatus): Action =>
  (buffer) =>
    buffer.onStatus(value);
const mark =
  (value: number): Action =>
  (buffer) =>
    buffer.onMark(value);
const snapshot: Action = (buffer) => buffer.startSnapshot();
const DELETED = undefined;

const CASES: readonly (readonly [string, readonly Action[], readonly string[]])[] = [
  ["reports a changed value as updated", [set(["a", 5])], ["~a=5"]],
  ["reports an added key as new", [set(["c", 3])], ["+c=3"]],
  ["reports a removed key as deleted", [set(["a", DELETED])], ["-a"]],
  ["suppresses an unchanged value", [set(["a", 1])], []],
  ["replaces a queued value without changing its position", [set(["a", 5], ["b", 6]), set(["a", 7])], ["~a=7", "~b=6"]],
  ["suppresses a change that is reverted before delivery", [set(["a", 5]), set(["a", 1])], []],
  ["suppresses a key that is created and deleted before delivery", [set(["c", 3]), set(["c", DELETED])], []],
  ["reports a recreated key as updated", [set(["a", DELETED]), set(["a", 5])], ["~a=5"]],
  ["suppresses a key that is recreated with the same value", [set(["a", DELETED]), set(["a", 1])], []],
  ["ignores the deletion of an unknown key", [set(["c", DELETED])], []],
  ["requeues a canceled key at the end", [set(["c", 3], ["d", 4], ["c", DELETED], ["c", 5])], ["+d=4", "+c=5"]],
  [
    "delivers a status after the preceding KVs",
    [set(["a", 5]), status("resync"), set(["b", 6])],
    ["~a=5", "resync", "~b=6"],
  ],
  ["suppresses an unchanged status", [status("in-sync")], []],
  ["suppresses adjacent statuses that cancel out", [set(["a", 5]), status("resync"), status("in-sync")], ["~a=5"]],
  [
    "delivers only the last of several adjacent statuses",
    [status("resync"), status("in-sync"), status("resync")],
    ["resync"],
  ],
  ["merges adjacent marks", [set(["a", 5]), mark(2), mark(3)], ["~a=5", "#3"]],
  ["delivers each mark after its KVs", [set(["a", 5]), mark(2), set(["b", 6]), mark(3)], ["~a=5", "#2", "~b=6", "#3"]],
  ["delivers a mark even if its KVs were suppressed", [set(["a", 1]), mark(2)], ["#2"]],
  [
    "merges marks when the KVs between them are canceled",
    [mark(2), set(["c", 3]), mark(3), set(["c", DELETED])],
    ["#3"],
  ],
  [
    "keeps a status when it merges with a later mark",
    [status("resync"), set(["c", 3]), mark(3), set(["c", DELETED])],
    ["resync", "#3"],
  ],
  ["keeps an updated KV ahead of later marks", [set(["a", 5]), mark(2), set(["a", 6]), mark(3)], ["~a=6", "#3"]],
  ["suppresses an identical snapshot", [snapshot, set(["b", 2], ["a", 1]), mark(2), status("in-sync")], ["#2"]],
  [
    "delivers only the differences in a new snapshot",
    [snapshot, set(["b", 3], ["c", 4]), mark(2), status("in-sync")],
    ["resync", "~b=3", "+c=4", "-a", "in-sync", "#2"],
  ],
  [
    "keeps keys missing from a snapshot until in-sync",
    [snapshot, set(["b", 2]), mark(2), status("resync")],
    ["resync", "#2"],
  ],
  [
    "keeps a key that arrives in a delta before in-sync",
    [snapshot, mark(2), set(["a", 1]), status("in-sync")],
    ["resync", "#2", "-b", "in-sync"],
  ],
  [
    "keeps a key that is recreated before in-sync",
    [snapshot, set(["a", DELETED], ["b", 2]), mark(2), set(["a", 1]), status("in-sync")],
    ["#2"],
  ],
  [
    "delivers deletions immediately after in-sync",
    [snapshot, set(["a", 1], ["b", 2]), status("in-sync"), set(["a", DELETED])],
    ["-a"],
  ],
  [
    "uses only the last snapshot before in-sync to find deleted keys",
    [snapshot, set(["a", 1]), snapshot, set(["b", 2]), status("in-sync")],
    ["resync", "-a", "in-sync"],
  ],
  [
    "discards undelivered changes from an interrupted snapshot",
    [snapshot, set(["c", 3], ["a", 9]), snapshot, set(["a", 1], ["b", 2]), status("in-sync")],
    [],
  ],
  [
    "deletes nothing on a repeated in-sync",
    [snapshot, set(["a", 1], ["b", 2]), status("in-sync"), status("in-sync")],
    [],
  ],
];

for (const [name, actions, expected] of CASES)
  test(`DedupeBuffer ${name}`, () => {
    const buffer = createSyncedBuffer();
    for (const action of actions) action(buffer);
    const actual = drain(buffer);
    // The buffer never delivers a queued "resync" status that a later "in-sync" status has replaced.
    assert.deepEqual(actual, expected);
    assert.equal(buffer.size, 0);
    assert.equal(buffer.backlog, 0);
  });

test("DedupeBuffer stays in wait-for-ready while empty and reports resync before the first KV", () => {
  const buffer = new DedupeBuffer();
  buffer.startSnapshot();
  buffer.onStatus("wait-for-ready");
  assert.deepEqual(drain(buffer), []);
  buffer.onKVs([kv("a", 1)]);
  assert.deepEqual(drain(buffer), ["resync", "+a=1"]);
});

test("take() respects the batch size and treats returned updates as delivered", () => {
  const buffer = createSyncedBuffer();
  buffer.onKVs([kv("a", 5), kv("b", 6), kv("c", 7)]);
  assert.deepEqual(describe(buffer.take(2) as BufferedStep), ["~a=5", "~b=6"]);
  buffer.onKVs([kv("a", 1), kv("c", 8)]);
  assert.deepEqual(drain(buffer), ["+c=8", "~a=1"]);
});

test("a synthesized deletion has an empty revision, and other updates keep theirs", () => {
  const buffer = createSyncedBuffer();
  buffer.startSnapshot();
  buffer.onKVs([kv("a", 5, "r5")]);
  buffer.onStatus("in-sync");
  const updates = [];
  for (let step = buffer.take(9); step !== undefined; step = buffer.take(9))
    if (step.type === "updates") updates.push(...step.updates.map(({ path, revision }) => [path, revision]));
  assert.deepEqual(updates, [
    ["a", "r5"],
    ["b", ""],
  ]);
  assert.equal(buffer.synthesizedDeletes, 1);
});

test("the queue size is bounded by the pending KV count while the consumer is blocked", () => {
  const buffer = createSyncedBuffer();
  for (let i = 2; i < 10_000; i++) {
    buffer.onKVs([kv("c", i)]);
    buffer.onMark(i);
    if (i % 3 === 0) buffer.onStatus(i % 2 === 0 ? "resync" : "in-sync");
    buffer.onKVs([kv("c", undefined), kv(`d${i % 5}`, i)]);
    assert.ok(buffer.size <= 2 * buffer.backlog + 1, `${buffer.size} for ${buffer.backlog}`);
  }
});

/** An operation in a randomly generated test sequence. */
type Op =
  | { readonly op: "kvs"; readonly kvs: readonly (readonly [number, number])[] }
  | { readonly op: "status"; readonly status: SyncStatus }
  | { readonly op: "mark" }
  | { readonly op: "snapshot" }
  | { readonly op: "take"; readonly max: number };

const VALUES = 4;
const op: fc.Arbitrary<Op> = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.record({
      op: fc.constant("kvs" as const),
      kvs: fc.array(fc.tuple(fc.nat(6), fc.nat(VALUES - 1)), { maxLength: 5 }),
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      op: fc.constant("status" as const),
      status: fc.constantFrom<SyncStatus>("resync", "in-sync", "in-sync"),
    }),
  },
  { weight: 2, arbitrary: fc.constant({ op: "mark" as const }) },
  { weight: 1, arbitrary: fc.constant({ op: "snapshot" as const }) },
  { weight: 3, arbitrary: fc.record({ op: fc.constant("take" as const), max: fc.integer({ min: 1, max: 4 }) }) },
);

/** A simple model that computes the consumer's expected state. */
class Oracle {
  /** The expected value of every key after each step. */
  readonly history: Map<string, number>[] = [new Map()];
  readonly markedAt = new Map<number, number>();
  #unseen: Set<string> | undefined;

  get expected(): Map<string, number> {
    return this.history.at(-1) as Map<string, number>;
  }

  snapshot(): void {
    this.#unseen = new Set(this.expected.keys());
  }

  kvs(kvs: readonly KV[]): void {
    for (const { path, value } of kvs) {
      const next = new Map(this.expected);
      if (value !== undefined) {
        this.#unseen?.delete(path);
        next.set(path, value as number);
      } else next.delete(path);
      this.history.push(next);
    }
  }

  inSync(): void {
    const next = new Map(this.expected);
    for (const path of this.#unseen ?? []) next.delete(path);
    this.#unseen = undefined;
    this.history.push(next);
  }

  mark(mark: number): void {
    this.markedAt.set(mark, this.history.length - 1);
  }
}

test("DedupeBuffer converges to the latest state and delivers only real changes for any operation sequence", () => {
  fc.assert(
    fc.property(fc.array(op, { maxLength: 60 }), (ops) => {
      const buffer = new DedupeBuffer();
      const oracle = new Oracle();
      const consumer = new Map<string, number>();
      let consumerStatus: SyncStatus = "wait-for-ready";
      let lastMark = 0;
      let nextMark = 1;
      const take = (max: number): boolean => {
        const step = buffer.take(max);
        if (step === undefined) return false;
        if (step.type === "updates") {
          assert.ok(step.updates.length > 0 && (step.updates.length <= max || buffer.backlog === 0));
          assert.notEqual(consumerStatus, "wait-for-ready");
          for (const { path, value, type } of step.updates) {
            assert.notEqual(consumer.get(path), value, `${path} delivered without a change`);
            const existed = consumer.has(path);
            assert.equal(type, value === undefined ? "deleted" : existed ? "updated" : "new");
            if (value === undefined) consumer.delete(path);
            else consumer.set(path, value as number);
          }
          return true;
        }
        if (step.status !== undefined) {
          assert.notEqual(step.status, consumerStatus);
          consumerStatus = step.status;
        }
        if (step.mark === undefined) return true;
        assert.ok(step.mark > lastMark);
        lastMark = step.mark;
        // When the buffer delivers a progress marker, the consumer must have every update that was queued before the
        // marker, or a newer value for the same key.
        const since = oracle.history.slice(oracle.markedAt.get(step.mark) as number);
        for (let key = 0; key <= 6; key++)
          assert.ok(since.some((state) => state.get(`k${key}`) === consumer.get(`k${key}`)));
        return true;
      };
      for (const action of ops) {
        if (action.op === "kvs") {
          const kvs = action.kvs.map(([key, value]) => kv(`k${key}`, value === 0 ? undefined : value));
          buffer.onKVs(kvs);
          oracle.kvs(kvs);
        } else if (action.op === "status") {
          buffer.onStatus(action.status);
          if (action.status === "in-sync") oracle.inSync();
        } else if (action.op === "mark") {
          oracle.mark(nextMark);
          buffer.onMark(nextMark++);
        } else if (action.op === "snapshot") {
          buffer.startSnapshot();
          oracle.snapshot();
        } else take(action.max);
        assert.ok(buffer.size <= 2 * buffer.backlog + 1);
      }
      // A status ends the snapshot, if one is in progress.
      buffer.onStatus("resync");
      while (take(3));
      assert.deepEqual(consumer, oracle.expected);
      assert.equal(lastMark, nextMark - 1);
      assert.equal(buffer.size, 0);
    }),
    { numRuns: 2000 },
  );
});

test("hasKeys is true while any key is delivered or pending", () => {
  const path = fc.integer({ min: 0, max: 30 }).map((n) => `/calico/v1/config/k${n}`);
  const action = fc.oneof(
    fc.record({ type: fc.constant("set" as const), path, value: fc.integer({ min: 0, max: 2 }) }),
    fc.record({ type: fc.constant("remove" as const), path }),
    fc.record({ type: fc.constant("take" as const), count: fc.integer({ min: 1, max: 5 }) }),
  );
  fc.assert(
    fc.property(fc.array(action, { maxLength: 80 }), (actions) => {
      const buffer = new DedupeBuffer();
      buffer.startSnapshot();
      buffer.onStatus("in-sync");
      const state = new Map<string, unknown>();
      for (const operation of actions) {
        if (operation.type === "take") buffer.take(operation.count);
        else if (operation.type === "set") {
          buffer.onKVs([kv(operation.path, operation.value)]);
          state.set(operation.path, operation.value);
        } else {
          buffer.onKVs([kv(operation.path, undefined)]);
          state.delete(operation.path);
        }
        assert.ok(buffer.hasKeys || state.size === 0);
        if (buffer.backlog === 0) assert.equal(buffer.hasKeys, state.size > 0);
      }
    }),
  );
});

test("delays the first in-sync when a later deletion has overtaken it in the queue", () => {
  const buffer = new DedupeBuffer();
  buffer.startSnapshot();
  buffer.onKVs([kv("pod", 1), kv("old-deny", 1)]);
  buffer.onStatus("in-sync");
  // The server adds new-deny before it deletes old-deny, so the pod always has a deny policy.
  buffer.onKVs([kv("new-deny", 1), kv("old-deny", DELETED)]);
  assert.deepEqual(drain(buffer), ["resync", "+pod=1", "+new-deny=1", "in-sync"]);
});

/** Takes steps with a batch size of 1 until none is available, and returns one string per step. */
function steps(buffer: DedupeBuffer): string[] {
  const out: string[] = [];
  for (let step = buffer.take(1); step !== undefined; step = buffer.take(1)) out.push(describe(step).join(" "));
  return out;
}

test("delivers a reordered queue as one batch, and later updates in batches of the requested size", () => {
  const buffer = createSyncedBuffer();
  for (const action of [set(["pod", 1]), mark(2), set(["policy", 1], ["pod", 2]), mark(3)]) action(buffer);
  assert.deepEqual(steps(buffer), ["+pod=2 +policy=1", "#3"]);
  buffer.onKVs([kv("c", 1), kv("d", 1)]);
  assert.deepEqual(steps(buffer), ["+c=1", "+d=1"]);
});

test("holds a snapshot for a consumer with restored state, then delivers it with its deletions as one batch", () => {
  const buffer = new DedupeBuffer();
  buffer.restore("a", 1);
  for (const action of [snapshot, set(["b", 1], ["c", 1]), mark(1)]) action(buffer);
  assert.deepEqual(steps(buffer), ["resync"]);
  buffer.onStatus("in-sync");
  assert.deepEqual(steps(buffer), ["+b=1 +c=1 -a", "in-sync #1"]);
});

test("delivers the deletions of keys that are missing from a snapshot as one batch", () => {
  const buffer = createSyncedBuffer();
  for (const action of [snapshot, status("resync")]) action(buffer);
  assert.deepEqual(steps(buffer), ["resync"]);
  buffer.onStatus("in-sync");
  assert.deepEqual(steps(buffer), ["-a -b", "in-sync"]);
});

test("does not hold the first snapshot of a consumer without state", () => {
  const buffer = new DedupeBuffer();
  for (const action of [snapshot, set(["a", 1], ["b", 1])]) action(buffer);
  assert.deepEqual(steps(buffer), ["resync", "+a=1", "+b=1"]);
});

test("delivers marks although the queue is reordered before every step", () => {
  const buffer = createSyncedBuffer();
  const delivered = [2, 3, 4, 5].map((n) => {
    for (const action of [set(["a", -n], ["a", n]), mark(n)]) action(buffer);
    return describe(buffer.take(1) as BufferedStep).join(" ");
  });
  assert.deepEqual(delivered, ["~a=2", "#2", "~a=4", "#4"]);
});
