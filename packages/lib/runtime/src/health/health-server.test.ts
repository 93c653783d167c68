import assert from "node:assert/strict";
import dns from "node:dns";
import { createServer } from "node:net";
import { test } from "node:test";
import { systemClock } from "@bulrush/base";
import { ManualClock, recordingLogger } from "@bulrush/testkit";
import { HealthAggregator } from "./aggregator.ts";
import { serveHealth } from "./health-server.ts";

test("serveHealth() returns 204 without reporters, and otherwise 200 or 503 with the health table", async () => {
  const health = new HealthAggregator(new ManualClock());
  const server = serveHealth({ health, host: "localhost", port: 0, clock: systemClock(), logger: recordingLogger() });
  const { port } = await server.listening;
  const get = async (path: string): Promise<[number, string]> => {
    const response = await fetch(`http://localhost:${port}${path}`);
    return [response.status, await response.text()];
  };
  try {
    assert.deepEqual(await get("/readiness"), [204, ""]);
    const reporter = health.register("cache");
    reporter.report({ ready: false, detail: "resync" });
    const [status, body] = await get("/readiness");
    assert.equal(status, 503);
    assert.match(body, /cache .* NOT READY +resync/);
    assert.equal((await get("/liveness?verbose"))[0], 200);
    reporter.report({ ready: true });
    assert.equal((await get("/readiness"))[0], 200);
    assert.equal((await get("/"))[0], 404);
    const posted = await fetch(`http://localhost:${port}/liveness`, { method: "POST" });
    assert.equal(posted.status, 405);
  } finally {
    await server.close();
  }
});

test("serveHealth() binds localhost without a DNS lookup", async (t) => {
  const { mock } = t.mock.method(dns, "lookup");
  const clock = systemClock();
  const health = new HealthAggregator(clock);
  const server = serveHealth({ health, host: "localhost", port: 0, clock, logger: recordingLogger() });
  const { address } = await server.listening;
  await server.close();
  assert.equal(address, "127.0.0.1");
  assert.ok(!mock.calls.some(({ arguments: [name] }) => name === "localhost"));
});

test("serveHealth() retries every second and warns once when the port is in use", async () => {
  // Parallel tests bind 127.0.0.1 and could take the port once it is released.
  const host = "127.83.12.8";
  const blocker = createServer();
  await new Promise<void>((resolve) => blocker.listen(0, host, resolve));
  const { port } = blocker.address() as { port: number };
  const clock = new ManualClock();
  const logger = recordingLogger();
  const server = serveHealth({ health: new HealthAggregator(clock), host, port, clock, logger });
  const waitForRetryTimer = async (): Promise<void> => {
    while (clock.pending === 0) await new Promise((resolve) => setImmediate(resolve));
  };
  await waitForRetryTimer();
  await clock.advance(1000);
  await waitForRetryTimer();
  await new Promise<void>((resolve) => blocker.close(() => resolve()));
  await clock.advance(1000);
  assert.equal((await server.listening).port, port);
  assert.equal(logger.records.filter((record) => record.level === "warn").length, 1);
  await server.close();
});
