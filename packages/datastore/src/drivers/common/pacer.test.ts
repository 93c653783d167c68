import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualClock } from "@bulrush/testkit";
import { DatastoreError, type DatastoreErrorCode } from "../../api/errors.ts";
import { Pacer } from "./pacer.ts";

function failure(code: DatastoreErrorCode, data: Record<string, unknown> = {}): DatastoreError {
  return new DatastoreError(code, { code, data });
}

/** Returns the duration of `pacer.wait` in milliseconds, at a resolution of 50 ms. */
async function measureWait(pacer: Pacer, clock: ManualClock): Promise<number> {
  const startMs = clock.monotonicMs();
  let isDone = false;
  const waiting = pacer.wait(new AbortController().signal).then(() => {
    isDone = true;
  });
  await clock.advance(0);
  while (!isDone) await clock.advance(50);
  await waiting;
  return clock.monotonicMs() - startMs;
}

test("Pacer backs off exponentially up to a limit and resets after a success", async () => {
  const clock = new ManualClock();
  const pacer = new Pacer(clock, () => 0);
  pacer.succeeded();
  assert.equal(await measureWait(pacer, clock), 0);
  const waits: number[] = [];
  for (let i = 0; i < 6; i++) {
    pacer.failed(failure("DATASTORE_CONNECTION_REFUSED"));
    waits.push(await measureWait(pacer, clock));
  }
  assert.deepEqual(waits, [1000, 2000, 4000, 8000, 10_000, 10_000]);
  pacer.succeeded();
  assert.equal(await measureWait(pacer, clock), 0);
  pacer.failed(failure("DATASTORE_FAILED"));
  assert.equal(await measureWait(pacer, clock), 1000);
});

test("before the first success, Pacer backs off only from a server that answers", async () => {
  for (const [data, expected] of [
    [{}, [1000, 1000, 1000]],
    [{ status: 503 }, [1000, 2000, 4000]],
  ] as const) {
    const clock = new ManualClock();
    const pacer = new Pacer(clock, () => 0);
    for (const waitMs of expected) {
      pacer.failed(failure("DATASTORE_CONNECTION_REFUSED", data));
      assert.equal(await measureWait(pacer, clock), waitMs);
    }
  }
});

test("Pacer applies jitter to the delay", async () => {
  const clock = new ManualClock();
  const pacer = new Pacer(clock, () => 0.75);
  pacer.failed(failure("DATASTORE_CONNECTION_REFUSED"));
  assert.equal(await measureWait(pacer, clock), 250);
});

test("Pacer honors Retry-After for up to one minute", async () => {
  const clock = new ManualClock();
  const pacer = new Pacer(clock, () => 1);
  pacer.failed(failure("DATASTORE_TOO_MANY_REQUESTS", { retryAfterMs: 5000 }));
  assert.equal(await measureWait(pacer, clock), 5000);
  pacer.failed(failure("DATASTORE_TOO_MANY_REQUESTS", { retryAfterMs: 3_600_000 }));
  assert.equal(await measureWait(pacer, clock), 60_000);
});

test("Pacer does not back off after an expired or not-found error", async () => {
  const clock = new ManualClock();
  const pacer = new Pacer(clock, () => 0);
  for (const code of ["DATASTORE_EXPIRED", "DATASTORE_NOT_FOUND"] as const) {
    pacer.failed(failure(code));
    assert.equal(await measureWait(pacer, clock), 0);
  }
});
