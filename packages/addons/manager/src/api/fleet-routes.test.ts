import assert from "node:assert/strict";
import { test } from "node:test";
import { withTimeout } from "@bulrush/base";
import { ManualClock } from "@bulrush/testkit";
import { fleetReader } from "./fleet-routes.ts";

function replicas(hung: readonly string[]) {
  const clock = new ManualClock();
  const asked: string[] = [];
  const request = <T>(url: string, _: string, timeoutMs: number) => {
    asked.push(url);
    return withTimeout(clock, timeoutMs, () => new Promise<T>((resolve) => hung.includes(url) || resolve(url as T)));
  };
  return { clock, asked, read: fleetReader({ urls: async () => ["a", "b", "c"], request }, clock) };
}

test("three hung Typhas fail a request within 12 s", async () => {
  const { clock, read } = replicas(["a", "b", "c"]);
  let failure = "";
  read("/").catch((error: Error) => (failure = error.message));
  for (const stepMs of [0, 2000, 10_000]) await clock.advance(stepMs);
  assert.match(failure, /timed out/);
});

test("a hung Typha delays one request by 2 s, and later requests go only to the replica that answered", async () => {
  const { clock, asked, read } = replicas(["a", "b"]);
  const first = read("/");
  for (const stepMs of [0, 2000]) await clock.advance(stepMs);
  assert.deepEqual([await first, await read("/")], ["c", "c"]);
  assert.deepEqual(asked, ["a", "b", "c", "c"]);
});
