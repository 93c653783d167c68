import assert from "node:assert/strict";
import { statSync } from "node:fs";
import { createServer, type IncomingMessage, request } from "node:http";
import { join } from "node:path";
import { describe, it } from "node:test";
import type { DriftReport, HostReport } from "@bulrush/dataplane";
import { HealthAggregator } from "@bulrush/runtime";
import { ManualClock, recordingLogger, tempDirectory, waitFor } from "@bulrush/testkit";
import type { HostExplanation } from "../report/explain-on-host.ts";
import { type AdminSocketOptions, serveAdminSocket } from "./admin-socket.ts";

const REPORT: DriftReport = {
  ready: true,
  pending: false,
  differences: [{ kind: "set", name: "ip s", state: "changed", detail: "1 element missing" }],
  omitted: 0,
  problems: [],
  repairs: [],
};

const directory = tempDirectory();
let serial = 0;

interface TestServer {
  readonly path: string;
  readonly clock: ManualClock;
  readonly close: () => Promise<void>;
}

/** Starts an admin server and resolves once its socket file exists. */
async function serve(options: Partial<AdminSocketOptions> = {}): Promise<TestServer> {
  const path = options.path ?? join(directory, String(serial++), "agent.sock");
  const clock = new ManualClock();
  const close = serveAdminSocket({
    path,
    clock,
    logger: recordingLogger(),
    health: new HealthAggregator(clock),
    inspect: () => Promise.resolve(REPORT),
    report: () => undefined,
    graph: () => undefined,
    rejected: () => [],
    standalone: () => undefined,
    explain: () => undefined,
    resolutions: () => undefined,
    ...options,
  });
  await waitFor(() => socketExists(path));
  return { path, clock, close };
}

function socketExists(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false })?.isSocket() === true;
}

function get(socketPath: string, path: string, method = "GET"): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    request({ socketPath, path, method, agent: false }, resolve).on("error", reject).end();
  });
}

async function readBody(response: IncomingMessage): Promise<string> {
  let text = "";
  for await (const chunk of response.setEncoding("utf8") as AsyncIterable<string>) text += chunk;
  return text;
}

describe("serveAdminSocket()", { timeout: 120_000 }, () => {
  it("serves the drift report on a socket that only its owner can access", async () => {
    const { close, path } = await serve();
    const response = await get(path, "/api/v1/drift");
    assert.deepEqual([response.statusCode, JSON.parse(await readBody(response))], [200, REPORT]);
    assert.equal(statSync(path).mode & 0o777, 0o600);
    await close();
    assert.equal(socketExists(path), false);
  });

  it("serves the health components", async () => {
    const health = new HealthAggregator(new ManualClock());
    health.register("CNI").report({ ready: false, detail: "why" });
    const { close, path } = await serve({ health });
    const [{ name, ready, detail }] = JSON.parse(await readBody(await get(path, "/api/v1/health"))).components;
    assert.deepEqual([name, ready, detail], ["CNI", false, "why"]);
    await close();
  });

  it("serves the endpoint report", async () => {
    const report: HostReport = { phase: "in-sync", reason: "In sync", problems: [], endpoints: [] };
    const { close, path } = await serve({ report: () => report });
    const response = await get(path, "/api/v1/endpoints");
    assert.deepEqual([response.statusCode, JSON.parse(await readBody(response))], [200, report]);
    await close();
  });

  it("lists the policies that failed closed", async () => {
    const rejected = [{ kind: "NetworkPolicy", namespace: "guest", name: "big", reason: "Too many IP sets" }] as const;
    const { close, path } = await serve({ rejected: () => [...rejected] });
    const response = await get(path, "/api/v1/rejected");
    assert.deepEqual([response.statusCode, JSON.parse(await readBody(response))], [200, { rejected }]);
    await close();
  });

  it("explains the requested flow, returning 400 for an invalid flow and 500 for an exception", async () => {
    const requests: unknown[] = [];
    let results: (() => HostExplanation)[] = [
      () => ({ verdict: { verdict: "deny", ipVersion: 4 } }),
      () => ({ problem: "Unknown pod" }),
      () => assert.fail("a bug"),
    ];
    const { close, path } = await serve({
      explain(flow) {
        requests.push(flow);
        const [next, ...rest] = results;
        results = rest;
        return next?.();
      },
    });
    const responses: unknown[] = [];
    for (const query of ["from=a%2Fb&to=10.0.0.1&port=80", "from=a%2Fb&protocol=icmp&icmpType=8", ""]) {
      const response = await get(path, `/api/v1/explain?${query}`);
      responses.push([response.statusCode, (await readBody(response)).trimEnd()]);
    }
    assert.deepEqual(responses, [
      [200, '{"verdict":"deny","ipVersion":4}'],
      [400, "Unknown pod"],
      [500, "a bug"],
    ]);
    assert.deepEqual(requests, [
      { from: "a/b", to: "10.0.0.1", protocol: "tcp", port: "80" },
      { from: "a/b", to: "", protocol: "icmp", icmpType: "8" },
      { from: "", to: "", protocol: "tcp" },
    ]);
    await close();
  });

  it("returns an error status for an unavailable report or an invalid request", async () => {
    const { close, path } = await serve({ inspect: () => undefined });
    const cases: [string, string, number, RegExp][] = [
      ["GET", "/api/v1/drift", 503, /has not started/],
      ["GET", "/api/v1/endpoints", 503, /has not started/],
      ["GET", "/api/v1/explain?from=a/b&to=10.0.0.1&port=80", 503, /has not started/],
      ["GET", "/else", 404, /\/api\/v1\/drift/],
      ["POST", "/api/v1/drift", 405, /Only GET/],
      ["GET", "//", 400, /Invalid request path/],
      ["GET", "/api/v1/drift", 503, /has not started/],
    ];
    for (const [method, target, status, text] of cases) {
      const response = await get(path, target, method);
      assert.equal(response.statusCode, status);
      assert.match(await readBody(response), text);
    }
    await close();
  });

  it("returns 500 when kernel inspection fails, and keeps serving", async () => {
    let fails = true;
    const logger = recordingLogger();
    const inspect = () => (fails ? Promise.reject(new Error("List rules failed: EINTR")) : Promise.resolve(REPORT));
    const { close, path } = await serve({ inspect, logger });
    const failed = await get(path, "/api/v1/drift");
    assert.deepEqual([failed.statusCode, await readBody(failed)], [500, "List rules failed: EINTR\n"]);
    assert.ok(logger.records.some(({ message }) => message === "Failed to handle HTTP request"));
    fails = false;
    assert.equal((await get(path, "/api/v1/drift")).statusCode, 200);
    await close();
  });

  it("waits for another listener to release the socket path", async () => {
    const path = join(directory, "shared.sock");
    const otherServer = createServer();
    await new Promise<void>((resolve) => void otherServer.listen(path, resolve));
    const logger = recordingLogger();
    const { clock, close } = await serve({ path, logger });
    await waitFor(() => logger.records.some(({ message }) => /Failed to listen/.test(message)));
    await new Promise((resolve) => void otherServer.close(resolve));
    await clock.advance(10_000);
    await waitFor(() => socketExists(path));
    assert.equal((await get(path, "/api/v1/drift")).statusCode, 200);
    await close();
  });
});
