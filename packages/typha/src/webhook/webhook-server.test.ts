import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { request } from "node:https";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { type TestContext, test } from "node:test";
import { convertResources, DEFAULT_BUDGET } from "@bulrush/convert";
import { applyDefaults, type Resource } from "@bulrush/model";
import { testRecord } from "@bulrush/proto/testing";
import { createMetrics, silentLogger } from "@bulrush/service";
import { CertificateAuthority, ManualClock, tempDirectory, waitFor } from "@bulrush/testkit";
import { loadTyphaConfig } from "../config/load-typha-config.ts";
import { testPipeline } from "../testing/pipeline.ts";
import { serveWebhook } from "./webhook-server.ts";

const { ca, certFile, keyFile } = new CertificateAuthority().issue({ ips: ["127.0.0.1"] });
const BUDGET = { ...DEFAULT_BUDGET, rules: 10 };
const MIB = 1024 * 1024;

const policy = (name: string, rules: number, spec: object = {}): Resource =>
  applyDefaults({
    apiVersion: "projectcalico.org/v3",
    kind: "NetworkPolicy",
    metadata: { name, namespace: "shop" },
    spec: { ingress: Array.from({ length: rules }, () => ({ action: "Allow", protocol: "TCP" })), ...spec },
  });
const reviewOf = (object: Resource): string =>
  JSON.stringify({ request: { uid: "1", userInfo: { username: "admin" }, object } });
/** Writes whose answers depend on the stored objects: by the namespace's budget, and by the absence of a tier. */
const PROBES = [policy("large", 5), policy("tiered", 1, { tier: "missing" })].map(reviewOf);

/** Starts a webhook without a token file, for a cluster whose one policy has six rules. */
async function start(t: TestContext) {
  const tokenFile = join(tempDirectory(), "token");
  const { cache } = testPipeline();
  const { updates, ledger } = convertResources([policy("stored", 6)], { budget: BUDGET });
  const flowQueries: string[] = [];
  const files = { WebhookCertFile: certFile, WebhookKeyFile: keyFile, WebhookTokenFile: tokenFile };
  const server = serveWebhook({
    config: { ...loadTyphaConfig({ env: {} }).values, ...files, ServerHost: "127.0.0.1", WebhookPort: 0 },
    pipeline: { cache, ledger },
    flows: {
      canRead: async () => true,
      async query(_, { caller }) {
        flowQueries.push(caller);
        return testRecord([]);
      },
    },
    budget: BUDGET,
    clock: new ManualClock(0),
    logger: silentLogger,
    metrics: createMetrics(),
  });
  t.after(() => server.close());
  cache.publish({ updates, nowMs: 0 });
  const { port } = await server.listening;
  /** Sends the headers of a request. A negative length selects chunked encoding. */
  const open = (path: string, length: number) => {
    const headers = { "content-type": "application/json", ...(length >= 0 && { "content-length": length }) };
    const sent = request({ host: "127.0.0.1", port, path, method: "POST", ca, agent: false, headers });
    sent.on("error", () => {}).flushHeaders();
    return sent;
  };
  const answerTo = async (sent: ReturnType<typeof open>) => {
    const [response] = (await once(sent, "response")) as [IncomingMessage];
    const body = JSON.parse(await text(response)) as { response?: { allowed: boolean; warnings: string[] } };
    return { code: response.statusCode, ...body.response };
  };
  const post = (path: string, body: string) => answerTo(open(path, body.length).end(body));
  return { tokenFile, flowQueries, open, answerTo, post };
}

test("only a caller with the token gets answers that depend on the cluster", async (t) => {
  const { tokenFile, flowQueries, post } = await start(t);
  // Without a file, and then with a file that has no token.
  for (const path of ["/validate", "/validate/", "/validate/undefined"]) {
    for (const probe of PROBES)
      assert.deepEqual(await post(path, probe), { code: 200, uid: "1", allowed: true, warnings: [] }, path);
    writeFileSync(tokenFile, "\n");
  }
  assert.equal((await post("/validate", reviewOf(policy("invalid", 1, { selector: "!" })))).allowed, false);

  writeFileSync(tokenFile, "secret\n");
  for (const suffix of ["", "/", "/secre", "/secret2", "/Secret", "/secret/", "/x/secret", "secret", "?/secret"])
    assert.deepEqual(await post(`/validate${suffix}`, PROBES[1] ?? ""), { code: 403 }, suffix);
  assert.deepEqual(flowQueries, []);

  const [large, tiered] = await Promise.all(PROBES.map((probe) => post("/validate/secret?timeout=2s", probe)));
  assert.equal(large?.allowed, false);
  assert.match(tiered?.warnings?.join() ?? "", /Tier "missing" does not exist/);
  assert.deepEqual(flowQueries, ["admin"], "only the admitted write is replayed");

  writeFileSync(tokenFile, "rotated");
  assert.deepEqual(await post("/validate/secret", "{}"), { code: 403 });
  assert.deepEqual(await post("/validate/rotated", "{}"), { code: 400 });
});

test("answers nobody if the token file cannot be read", async (t) => {
  const { tokenFile, post } = await start(t);
  mkdirSync(tokenFile);
  assert.deepEqual(await post("/validate", PROBES[0] ?? ""), { code: 500 });
});

test("refuses a large request before reading it, if the caller is anonymous or the buffer is full", async (t) => {
  const { tokenFile, open, answerTo, post } = await start(t);
  const padded = (length: number): string => reviewOf(policy("p", 1)).padEnd(length);
  assert.equal((await post("/validate", padded(128 * 1024))).code, 200);
  for (const length of [128 * 1024 + 1, -1]) assert.equal((await answerTo(open("/validate", length))).code, 503);

  writeFileSync(tokenFile, "t");
  const codeFor = async (length: number) => (await post("/validate/t", padded(length))).code;
  assert.equal(await codeFor(256 * 1024), 200);
  // Whichever of these arrives last does not fit. The others leave 16 bytes.
  const stalled = Array.from({ length: 5 }, () => open("/validate/t", 4 * MIB - 4));
  assert.equal((await Promise.any(stalled.map(answerTo))).code, 503);
  assert.equal((await answerTo(open("/validate/t", 64 * 1024 + 1))).code, 503);
  assert.equal(await codeFor(64 * 1024), 200);
  for (const each of stalled) each.destroy();
  await waitFor("the buffer is free", async () => (await codeFor(64 * 1024 + 1)) === 200);
});
