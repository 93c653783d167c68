import assert from "node:assert/strict";
import { test } from "node:test";
import type { DatastoreKind } from "@bulrush/model";
import { ManualClock, recordingLogger } from "@bulrush/testkit";
import fc from "fast-check";
import {
  BURST_COST,
  COST_PER_SECOND,
  FairQueue,
  MAX_THROTTLED_BYTES,
  MAX_THROTTLE_MS,
  DELIVERY_INTERVAL_MS,
} from "./fair-queue.ts";

/** The cost that a namespace regains between two delivers. */
const TICK_COST = (COST_PER_SECOND * DELIVERY_INTERVAL_MS) / 1000;

interface Write {
  readonly namespace?: string;
  readonly kind?: DatastoreKind;
  readonly name: string;
  readonly isDeletion?: boolean;
  readonly cost?: number;
  readonly bytes?: number;
}

function fixture() {
  const clock = new ManualClock(0);
  const logger = recordingLogger();
  const queue = new FairQueue(clock, logger);
  const applied: (Write & { readonly revision: number })[] = [];
  let revision = 0;
  const write = (event: Write): number => {
    const {
      namespace = "guest",
      kind = "NetworkPolicy",
      name,
      isDeletion = false,
      cost = TICK_COST,
      bytes = 0,
    } = event;
    const own = ++revision;
    const deliver = (): number => applied.push({ ...event, revision: own }) && cost;
    const key = { kind, namespace, name };
    queue.submit(namespace, deliver, () => ({ key, revision: String(own), isDeletion, bytes, deliver }));
    return own;
  };
  /** Uses up the burst of `guest`, which then has credit for one event of the default cost per deliver. */
  const exhaust = (): void => {
    write({ name: "burst", cost: BURST_COST + 1 });
    applied.length = 0;
  };
  const take = (): string[] => applied.splice(0).map(({ name, isDeletion }) => (isDeletion ? `-${name}` : name));
  return { clock, logger, queue, applied, write, exhaust, take };
}

test("FairQueue lets a key that keeps changing neither starve nor be starved", async () => {
  const { clock, write, exhaust, take } = fixture();
  exhaust();
  for (const name of ["a", "hot", "b"]) write({ name });
  for (let i = 0; i < 4; i++) {
    write({ name: "hot" });
    await clock.advance(DELIVERY_INTERVAL_MS);
  }
  assert.deepEqual(take(), ["a", "hot", "b", "hot"]);
});

test("FairQueue lets the kinds of a namespace take turns", async () => {
  const { clock, write, exhaust, take } = fixture();
  exhaust();
  for (const name of ["set-1", "set-2", "set-3"]) write({ kind: "NetworkSet", name });
  write({ name: "policy" });
  await clock.advance(1000);
  assert.deepEqual(take(), ["set-1", "policy", "set-2", "set-3"]);
});

test("FairQueue deletes a policy only after it has applied the replacement", async () => {
  const { clock, write, exhaust, take } = fixture();
  exhaust();
  for (const name of ["old", "new"]) write({ name });
  write({ name: "old", isDeletion: true });
  await clock.advance(1000);
  assert.deepEqual(take(), ["new", "-old"]);
});

test("FairQueue skips the deletion of a recreated key, and does not move the key back again", async () => {
  const { clock, write, exhaust, take } = fixture();
  exhaust();
  write({ name: "a", isDeletion: true });
  write({ name: "b" });
  for (const isDeletion of [false, true, false]) write({ name: "a", isDeletion });
  await clock.advance(1000);
  assert.deepEqual(take(), ["a", "b"]);
});

test("FairQueue delivers the namespace that has the most when it runs out of memory", () => {
  const { write, exhaust, take } = fixture();
  write({ namespace: "shop", name: "burst", cost: BURST_COST + 1 });
  exhaust();
  write({ namespace: "shop", name: "small", bytes: 1000 });
  for (const name of ["a", "a", "a", "b", "c"]) write({ name, bytes: MAX_THROTTLED_BYTES / 4 });
  assert.deepEqual(take(), []);
  write({ name: "d", bytes: MAX_THROTTLED_BYTES / 4 });
  assert.deepEqual(take(), ["a"]);
});

test("FairQueue spreads a backlog evenly over the deadline, and names the namespace in one log line", async () => {
  const { clock, logger, write, exhaust, take } = fixture();
  exhaust();
  const batches = MAX_THROTTLE_MS / DELIVERY_INTERVAL_MS;
  for (let i = 0; i < 10 * batches; i++) write({ name: `p${i}`, cost: BURST_COST });
  for (let i = 0; i < batches; i++) {
    await clock.advance(DELIVERY_INTERVAL_MS);
    const { length } = take();
    assert.ok(Math.abs(length - 10) <= 1, `${length} events in batch ${i}`);
  }
  assert.partialDeepStrictEqual(logger.records, [{ fields: { namespace: "guest", heldUpdates: 10 * batches } }]);
  assert.equal(logger.records.length, 1);
  await clock.advance((1000 * BURST_COST) / COST_PER_SECOND);
  write({ name: "later" });
  assert.deepEqual(take(), ["later"], "the debt is at most that of one event");
});

test("FairQueue applies each object of a sustained flood about once in the deadline", async () => {
  const { clock, applied, write, exhaust } = fixture();
  exhaust();
  const [objects, holds] = [50, 10];
  while (clock.nowMs() < holds * MAX_THROTTLE_MS) {
    for (let i = 0; i < objects; i++)
      write({ name: `p${i}`, cost: 4 * BURST_COST, isDeletion: clock.nowMs() % 750 === 0 });
    await clock.advance(DELIVERY_INTERVAL_MS);
  }
  assert.ok(applied.length <= 1.5 * objects * holds, `${applied.length} events`);
});

test("FairQueue bounds the time of a batch, and shares it among namespaces and kinds that are overdue", async (t) => {
  const { clock, applied, write } = fixture();
  const EVENT_MS = 60;
  const namespaces = ["a", "b", "c", "d", "e", "f"];
  for (const namespace of namespaces) {
    for (let i = 0; i < 100; i++) write({ namespace, kind: "NetworkSet", name: `slow-${i}`, cost: 4 * BURST_COST });
    for (let i = 0; i < 100; i++) write({ namespace, name: `quick-${i}` });
  }
  applied.length = 0;
  const count = (prefix: string): number => applied.filter(({ name }) => name.startsWith(prefix)).length;
  const monotonicMs = clock.monotonicMs.bind(clock);
  t.mock.method(clock, "monotonicMs", () => monotonicMs() + MAX_THROTTLE_MS + EVENT_MS * count("slow"));
  for (let batch = 1; batch <= 4; batch++) {
    await clock.advance(DELIVERY_INTERVAL_MS);
    assert.ok(EVENT_MS * count("slow") <= batch * DELIVERY_INTERVAL_MS, `${count("slow")} events`);
  }
  assert.equal(count("quick"), 100 * namespaces.length);
});

test("FairQueue throttles no event beyond the deadline, for random floods of several namespaces and kinds", async () => {
  const flood = fc.record({
    namespace: fc.constantFrom("guest", "other"),
    kind: fc.constantFrom<DatastoreKind>("NetworkPolicy", "KubernetesEndpointSlice", "WorkloadEndpoint"),
    objects: fc.integer({ min: 1, max: 100 }),
    isDeletion: fc.boolean(),
    cost: fc.constantFrom(100, 4 * BURST_COST),
    pauseMs: fc.nat(2000),
  });
  await fc.assert(
    fc.asyncProperty(fc.array(flood, { minLength: 20, maxLength: 30 }), async (floods) => {
      const { clock, queue, write } = fixture();
      for (const { objects, pauseMs, ...event } of floods) {
        for (let i = 0; i < objects; i++) write({ ...event, name: `o${i}` });
        await clock.advance(pauseMs);
        for (const { ageMs } of queue.backlogs())
          assert.ok(ageMs <= MAX_THROTTLE_MS + DELIVERY_INTERVAL_MS, `${ageMs} ms`);
      }
    }),
    { numRuns: 20 },
  );
});

test("FairQueue keeps to the rate while that meets the deadlines", async () => {
  const { clock, write, exhaust, take } = fixture();
  exhaust();
  for (let batch = 0; batch < 100; batch++) {
    for (let i = 0; i < 20; i++) write({ name: `p${i}` });
    await clock.advance(DELIVERY_INTERVAL_MS);
    assert.equal(take().length, 1);
  }
});

test("FairQueue limits the rate, loses nothing and reports every throttled revision, for random writes", async () => {
  const MAX_COST = 200_000;
  const step = fc.record({
    namespace: fc.constantFrom("guest", "other"),
    kind: fc.constantFrom<DatastoreKind>("NetworkPolicy", "NetworkSet"),
    name: fc.constantFrom("a", "b", "c", "d"),
    isDeletion: fc.boolean(),
    cost: fc.constantFrom(100, 100_000, MAX_COST),
    pauseMs: fc.constantFrom(0, 0, 0, 0, 0, 100, 700),
  });
  const idOf = ({ namespace, kind, name }: Write): string => `${namespace}/${kind}/${name}`;
  await fc.assert(
    fc.asyncProperty(fc.array(step, { minLength: 20, maxLength: 60 }), async (steps) => {
      const { clock, queue, applied, write } = fixture();
      const written: (Write & { readonly revision: number })[] = [];
      const outstanding = () =>
        written.filter((w) => !applied.some((a) => idOf(a) === idOf(w) && a.revision >= w.revision));
      for (const { pauseMs, ...event } of steps) {
        written.push({ ...event, revision: write(event) });
        if (pauseMs > 0) await clock.advance(pauseMs);
        assert.equal(write({ namespace: "shop", name: "x", cost: 1000 }), applied.at(-1)?.revision, "shop waited");

        const expected = Map.groupBy(outstanding(), ({ namespace, kind }) => `${namespace}/${kind}`)
          .entries()
          .map(([lane, writes]) => `${lane} ${writes[0]?.revision} ${new Set(writes.map(idOf)).size}`);
        const reported = queue.backlogs().map((b) => `${b.namespace}/${b.kind} ${b.revision} ${b.events}`);
        assert.deepEqual(reported.sort(), [...expected].sort());
        const spent = applied.reduce((sum, { namespace, cost = 0 }) => sum + (namespace === "guest" ? cost : 0), 0);
        const byRate = BURST_COST + MAX_COST + (COST_PER_SECOND * clock.nowMs()) / 1000;
        const byDeadlines = (8 * MAX_COST * clock.nowMs()) / MAX_THROTTLE_MS;
        assert.ok(spent <= byRate + byDeadlines);
      }
      // A namespace has at most eight keys, and the debt of one more event.
      await clock.advance((9 * MAX_COST * 1000) / COST_PER_SECOND);
      assert.deepEqual(outstanding(), []);
      for (const revisions of Map.groupBy(applied, idOf).values())
        assert.deepEqual(
          revisions,
          revisions.toSorted((a, b) => a.revision - b.revision),
        );
      assert.equal(clock.pending, 0);
    }),
    { numRuns: 60 },
  );
});
