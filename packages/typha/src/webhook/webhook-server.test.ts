import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import type { ClientRequest, IncomingMessage } from "node:http";
import { request } from "node:https";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { type TestContext, test } from "node:test";
import { convertResources, DEFAULT_BUDGET } from "@bulrush/convert";
import { applyDefaults, type Resource } from "@bulrush/model";
import type { AdmissionDecision } from "@bulrush/server-runtime";
import { createMetrics, silentLogger } from "@bulrush/runtime";
import { CertificateAuthority, ManualClock, tempDirectory } from "@bulrush/testkit";
import { loadTyphaConfig } from "../config/load-typha-config.ts";
import { TierMembers } from "../pipeline/tier-members.ts";
import { serveRefusals } from "./webhook-server.ts";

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
const reviewOf = (object: Resource, namespace = "shop"): string =>
  JSON.stringify({ request: { uid: "1", namespace, object } });
/** A write whose answer depends on the stored objects, through the namespace's budget. */
const PROBE = reviewOf(policy("large", 5));
const ALLOWED = { code: 200, uid: "1", allowed: true, warnings: [] };

/** Starts a webhook without a token file, for a cluster whose one policy has six rules. */
async function start(t: TestContext) {
  const [tokenFile, clock] = [join(tempDirectory(), "token"), new ManualClock(0)];
  const files = { WebhookCertFile: certFile, WebhookKeyFile: keyFile, WebhookTokenFile: tokenFile };
  const server = serveRefusals({
    config: { ...loadTyphaConfig({ env: {} }).values, ...files, ServerHost: "127.0.0.1", WebhookPort: 0 },
    pipeline: {
      ledger: convertResources([policy("stored", 6)], { budget: BUDGET }).ledger,
      isLocked: false,
      tiers: new TierMembers(),
      throttledPaths: () => new Set(),
    },
    budget: BUDGET,
    clock,
    logger: silentLogger,
    metrics: createMetrics(),
  });
  t.after(() => server.close());
  const { port } = await server.listening;
  const open = (path: string): ClientRequest =>
    request({ host: "127.0.0.1", port, path, method: "POST", ca, agent: false }).on("error", () => {});
  const answerTo = async (sent: ClientRequest) => {
    const [response] = (await once(sent, "response")) as [IncomingMessage];
    return { code: response.statusCode, ...((await json(response)) as { response?: AdmissionDecision }).response };
  };
  const post = (path: string, body: string) => answerTo(open(path).end(body));
  return { tokenFile, clock, open, answerTo, post };
}

test("only a caller with the token gets answers that depend on the cluster", async (t) => {
  const { tokenFile, post } = await start(t);
  // Without a file, and then with a file that has no token.
  for (const path of ["/validate", "/validate/", "/validate/undefined"]) {
    assert.deepEqual(await post(path, PROBE), ALLOWED, path);
    writeFileSync(tokenFile, "\n");
  }
  assert.equal((await post("/validate", reviewOf(policy("invalid", 1, { selector: "!" })))).allowed, false);

  writeFileSync(tokenFile, "secret\n");
  for (const suffix of ["", "/", "/secre", "/secret2", "/Secret", "/secret/", "/x/secret", "secret", "?/secret"])
    assert.deepEqual(await post(`/validate${suffix}`, PROBE), { code: 403 }, suffix);
  assert.match((await post("/validate/secret?timeout=2s", PROBE)).status?.message ?? "", /11 of 10 rules/);

  writeFileSync(tokenFile, "rotated");
  assert.deepEqual(await post("/validate/secret", "{}"), { code: 403 });
  for (const body of ["", "{", "{}"]) assert.deepEqual(await post("/validate/rotated", body), { code: 400 });
});

test("serves others while a request has sent only the start of its body", async (t) => {
  const { open, answerTo, post } = await start(t);
  const slow = open("/validate");
  const answer = answerTo(slow);
  await new Promise((resolve) => slow.write(PROBE.slice(0, 5), resolve));
  assert.deepEqual(await post("/validate", PROBE), ALLOWED);
  slow.end(PROBE.slice(5));
  assert.deepEqual(await answer, ALLOWED);
});

test("answers nobody if the token file cannot be read", async (t) => {
  const { tokenFile, post } = await start(t);
  mkdirSync(tokenFile);
  assert.deepEqual(await post("/validate", PROBE), { code: 500 });
});

test("neither padding nor nesting gets an invalid object admitted", async (t) => {
  const { tokenFile, post } = await start(t);
  writeFileSync(tokenFile, "t");
  const invalid = reviewOf(policy("p", 1, { selector: "!", extra: "HERE" }));
  assert.deepEqual(await post("/validate/t", reviewOf(policy("p", 1)).padEnd(7 * MIB)), ALLOWED);
  const tooLarge = await post("/validate/t", invalid.padEnd(7 * MIB + 1));
  assert.partialDeepStrictEqual(tooLarge, { code: 200, uid: "1", allowed: false, status: { code: 413 } });
  const nested = invalid.replace('"HERE"', "[".repeat(100_000) + "]".repeat(100_000));
  assert.partialDeepStrictEqual(await post("/validate/t", nested), { code: 200, uid: "1", allowed: false });
});

test("refuses a review that its own namespace made late, and admits one that others made late", async (t) => {
  const { tokenFile, clock, open, answerTo, post } = await start(t);
  writeFileSync(tokenFile, "t");
  const valid = (namespace: string): string => reviewOf(policy("p", 1), namespace);
  /** Sends more than the sockets can buffer, and no end. Resolves once the review has a thread, which it then keeps. */
  async function occupy(namespace: string): Promise<{ readonly answer: ReturnType<typeof answerTo> }> {
    const sent = open("/validate/t?timeout=30s");
    const answer = answerTo(sent);
    await new Promise((resolve) => sent.write(valid(namespace).padEnd(7 * MIB), resolve));
    return { answer };
  }
  /** Lets time pass until a review with a short timeout has its answer. */
  async function late(namespace: string): ReturnType<typeof answerTo> {
    const sent = open("/validate/t?timeout=1s");
    // The server asks for the body once it has the request.
    sent.setHeader("expect", "100-continue").flushHeaders();
    await once(sent, "continue");
    const answer = answerTo(sent.end(valid(namespace)));
    await post("/validate/wrong", "");
    await clock.advance(500);
    return answer;
  }
  const first = await occupy("guest");
  assert.deepEqual(await post("/validate/t", valid("shop")), ALLOWED);
  assert.partialDeepStrictEqual(await late("guest"), { uid: "1", allowed: false, status: { code: 429 } });
  const second = await occupy("guest2");
  assert.deepEqual(await late("shop"), { code: 503 });
  await clock.advance(30_000);
  for (const { answer } of [first, second]) assert.equal((await answer).allowed, false);
});
