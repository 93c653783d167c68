import assert from "node:assert/strict";
import { once } from "node:events";
import { get, type IncomingMessage } from "node:http";
import { test } from "node:test";
import { startTestManager } from "@bulrush/manager/testing";
import { adminClient } from "../fleet/admin-http.ts";
import { startConsoleProxy } from "./console-proxy.ts";

test("the console proxy serves the API only with the session key and a loopback Host", async (t) => {
  const url = `http://127.0.0.1:${(await startTestManager(t).apiListening)?.port}`;
  const manager = adminClient({ url, baseUrl: url, options: { agent: false }, getToken: async () => "" });
  const { server, signInUrl } = await startConsoleProxy(manager, 0);
  t.after(() => server.close());
  const { hash, hostname, port } = new URL(signInUrl);
  const authorization = `Bearer ${hash.slice(1)}`;
  const statusOf = async (path: string, headers: Record<string, string>): Promise<number | undefined> => {
    const [response] = (await once(get({ hostname, port, path, headers, agent: false }), "response")) as [
      IncomingMessage,
    ];
    return response.resume().statusCode;
  };
  assert.equal(hostname, "127.0.0.1");
  assert.equal(await statusOf("/api/v1/status", { authorization }), 200);
  assert.equal(await statusOf("/api/v1/status", { authorization, host: "attacker.example" }), 403);
  const spellings = [
    "/api/v1/status",
    "/%61pi/v1/status",
    "/x/../api/v1/status",
    "/api/v1/status?a.js",
    "/api/v1/snapshot/a.js",
  ];
  for (const path of spellings) assert.equal(await statusOf(path, { authorization: "Bearer guess" }), 401, path);

  for (const [path, key, body, status] of [
    ["flows", authorization, '{"verdict": "deny"}', 200],
    ["flows", authorization, '{"verdict": "maybe"}', 400],
    ["flows", authorization, "{", 400],
    ["flows", "Bearer guess", "{}", 401],
    ["compare", authorization, "{}", 405],
  ] as const) {
    const init = { method: "POST", headers: { authorization: key }, body };
    const response = await fetch(`http://${hostname}:${port}/api/v1/${path}`, init);
    assert.equal(response.status, status, await response.text());
  }
});
