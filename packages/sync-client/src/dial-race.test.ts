import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualClock } from "@bulrush/testkit";
import { DialRace } from "./dial-race.ts";
import type { ServerAddress } from "./server-address.ts";

interface FakeAttempt {
  readonly host: string;
  connectedForMs: number | undefined;
  isClosed: boolean;
  won(): void;
  failed(error: Error): void;
}

interface DialFailure {
  readonly address: ServerAddress;
  readonly error: Error;
}

interface Fixture {
  readonly clock: ManualClock;
  readonly race: DialRace;
  readonly attempts: FakeAttempt[];
  readonly result: () => readonly DialFailure[] | undefined;
}

/** Starts staggered connection attempts to the given hosts. The first host is dialed immediately. */
function startRace(...hosts: readonly string[]): Fixture {
  const clock = new ManualClock();
  const attempts: FakeAttempt[] = [];
  const remaining = hosts.map((host): ServerAddress => ({ host, port: 1 }));
  const first = remaining.shift() as ServerAddress;
  let result: readonly DialFailure[] | undefined;
  const failures: DialFailure[] = [];
  const dialRace = new DialRace(first, {
    clock,
    onFailure: (address, error) => {
      failures.push({ address, error });
      return 0;
    },
    next: (racing) => {
      assert.ok(racing.length > 0);
      return remaining.shift();
    },
    dial: (address, outcome) => {
      const attempt: FakeAttempt = { host: address.host, connectedForMs: undefined, isClosed: false, ...outcome };
      attempts.push(attempt);
      return { address, connectedForMs: () => attempt.connectedForMs, close: () => void (attempt.isClosed = true) };
    },
  });
  void dialRace.ended.then(() => (result = failures));
  return { clock, race: dialRace, attempts, result: () => result };
}

test("DialRace starts one attempt per second, up to three, and the first welcome wins", async () => {
  const { clock, attempts, result } = startRace("a", "b", "c", "d");
  await clock.advance(999);
  assert.equal(attempts.length, 1);
  await clock.advance(10_000);
  assert.deepEqual(
    attempts.map(({ host }) => host),
    ["a", "b", "c"],
  );
  attempts[1]?.won();
  await clock.advance(0);
  assert.deepEqual(result(), []);
  assert.deepEqual(
    attempts.map(({ isClosed }) => isClosed),
    [true, false, true],
  );
  assert.equal(clock.pending, 0);
});

test("DialRace waits for a connected server, and dials another when its welcome is overdue", async () => {
  const { clock, attempts } = startRace("a", "b");
  const [first] = attempts;
  assert.ok(first);
  first.connectedForMs = 0;
  await clock.advance(4000);
  assert.equal(attempts.length, 1);
  first.connectedForMs = 5000;
  await clock.advance(1000);
  assert.equal(attempts.length, 2);
});

test("DialRace replaces failed attempts and fails once no attempt is in progress", async () => {
  const { clock, attempts, result } = startRace("a", "b", "c", "d");
  await clock.advance(2000);
  attempts[0]?.failed(new Error("a is full"));
  await clock.advance(1000);
  assert.deepEqual(
    attempts.map(({ host }) => host),
    ["a", "b", "c", "d"],
  );
  for (const attempt of attempts.slice(1)) attempt.failed(new Error(`${attempt.host} is full`));
  await clock.advance(0);
  assert.deepEqual(
    result()?.map(({ address, error }) => `${address.host}: ${error.message}`),
    ["a: a is full", "b: b is full", "c: c is full", "d: d is full"],
  );
  assert.equal(clock.pending, 0);
});

test("stop() closes all attempts and ignores later outcomes", async () => {
  const { clock, race: dialRace, attempts, result } = startRace("a", "b", "c");
  const error = new Error("c is full");
  await clock.advance(2000);
  attempts[2]?.failed(error);
  dialRace.stop();
  attempts[0]?.won();
  await clock.advance(5000);
  assert.equal(result()?.[0]?.error, error);
  assert.deepEqual(
    attempts.map(({ isClosed }) => isClosed),
    [true, true, false],
  );
  assert.equal(clock.pending, 0);
});

test("DialRace dials a fourth server when three have hung for 30 s, and keeps their attempts", async () => {
  const { clock, attempts } = startRace("a", "b", "c", "d");
  await clock.advance(30_000);
  assert.deepEqual(
    attempts.map(({ isClosed }) => isClosed),
    [false, false, false, false],
  );
});
