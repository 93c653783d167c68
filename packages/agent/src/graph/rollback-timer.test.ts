import assert from "node:assert/strict";
import { test } from "node:test";
import { policy, update } from "@bulrush/calc/testing";
import type { Policy, Update } from "@bulrush/model";
import { ManualClock } from "@bulrush/testkit";
import { firstDeadlineMs, RollbackTimer } from "./rollback-timer.ts";

const PREVIOUS = policy("", { order: 1 }).value as Policy;

/** Returns a policy of order 2, which returns to order 1 at the deadline if it has one. */
function change(name: string, deadlineMs?: number, isCreation = false): Update {
  const rollback = deadlineMs && { rollback: { deadlineMs, ...(!isCreation && { previous: PREVIOUS }) } };
  const { key, value } = policy(name, { order: 2, ...rollback });
  return update(key, value);
}

const describe = ({ path, value }: Update): string =>
  `${path.split("/").at(-1)}=${(value as Policy | undefined)?.order ?? "deleted"}`;

/** `reverted` has the time and the result of each rollback. `wall.offsetMs` sets the wall clock. */
function start() {
  const clock = new ManualClock(0);
  const wall = { offsetMs: 0 };
  const reverted: string[] = [];
  const timer: RollbackTimer = new RollbackTimer(
    {
      nowMs: () => clock.nowMs() + wall.offsetMs,
      monotonicMs: () => clock.nowMs(),
      after: (ms, run) => clock.after(ms, run),
    },
    () => reverted.push(...timer.takeDue().map((due) => `${clock.nowMs()} ${describe(due)}`)),
  );
  const resolve = (...updates: Update[]): string[] => timer.resolve(updates).map(describe);
  return { clock, wall, reverted, timer, resolve };
}

test("reverts each change once, at the millisecond of its own deadline, and then stops", async () => {
  const { clock, reverted, timer, resolve } = start();
  const changes = [change("plain"), change("p10", 2501), change("p1", 2500), change("new", 300, true)];
  assert.deepEqual(resolve(...changes), ["plain=2", "p10=2", "p1=2", "new=2"]);
  assert.equal(timer.hasPending, true);
  await clock.advance(10_000);
  assert.deepEqual(reverted, ["300 new=deleted", "2500 p1=1", "2501 p10=1"]);
  assert.deepEqual([timer.hasPending, clock.pending], [false, 0]);
});

test("a change that arrives at its deadline never takes effect", async () => {
  const { clock, resolve } = start();
  await clock.advance(500);
  assert.deepEqual(resolve(change("late", 500), change("new", 500, true), change("timely", 501)), [
    "late=1",
    "new=deleted",
    "timely=2",
  ]);
});

test("a confirmation, a deletion or a new deadline cancels the rollback of only that policy", async () => {
  const { clock, reverted, resolve } = start();
  resolve(...["confirmed", "confirmed2", "deleted", "extended"].map((name) => change(name, 500)));
  resolve(change("other"), change("confirmed"));
  resolve(update(change("deleted").key, undefined));
  resolve(change("extended", 700));
  assert.equal(clock.pending, 1);
  await clock.advance(1000);
  assert.deepEqual(reverted, ["500 confirmed2=1", "700 extended=1"]);
});

test("notices within a second that the wall clock has jumped past a deadline", async () => {
  const { clock, wall, reverted, resolve } = start();
  resolve(change("p", 3_600_000));
  wall.offsetMs = 3_600_000;
  await clock.advance(1000);
  assert.deepEqual(reverted, ["1000 p=1"]);
});

test("reverts nothing after clear()", () => {
  const { clock, timer, resolve } = start();
  resolve(change("p", 500));
  timer.clear();
  assert.deepEqual([timer.hasPending, clock.pending], [false, 0]);
});

test("firstDeadlineMs() skips the deadlines up to a time", () => {
  const updates = [change("plain"), change("b", 6), change("a", 5), change("c", 7)];
  assert.deepEqual(
    [undefined, 4, 5, 7].map((afterMs) => firstDeadlineMs(updates, afterMs)),
    [5, 5, 6, Infinity],
  );
});
