import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualClock } from "@bulrush/testkit";
import type { Output } from "./io.ts";
import { withProgress } from "./progress.ts";

for (const terminal of [true, false])
  test(`reports slow work until it ends, only on a terminal (terminal: ${terminal})`, async () => {
    const [clock, work, lines] = [new ManualClock(), Promise.withResolvers<number>(), [] as string[]];
    const err: Output = {
      terminal,
      write: async (text) => void lines.push(text),
      flush: async () => {},
      style: (_, text) => text,
    };
    const result = withProgress(err, clock, () => "Reading", work.promise);
    await clock.advance(5000);
    work.resolve(1);
    assert.equal(await result, 1);
    await clock.advance(5000);
    assert.deepEqual(lines, terminal ? ["[2 s] Reading\n", "[4 s] Reading\n"] : []);
  });
