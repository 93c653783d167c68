import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualClock } from "@bulrush/testkit";
import { startHandshakeTimer } from "./handshake-timer.ts";

for (const stallMs of [0, 60_000])
  test(`a handshake timer does not count ${stallMs} ms in which the event loop is blocked`, async (t) => {
    const clock = new ManualClock();
    const after = clock.after.bind(clock);
    t.mock.method(clock, "after", (ms: number, callback: () => void) => after(ms + stallMs, callback), { times: 1 });
    const onTimeout = t.mock.fn();
    const timer = startHandshakeTimer(clock, 10_000, onTimeout);
    await clock.advance(stallMs + 9000);
    assert.equal(timer.remainingMs(), 1000);
    assert.equal(onTimeout.mock.callCount(), 0);
    await clock.advance(1000);
    assert.equal(onTimeout.mock.callCount(), 1);
  });
