import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo, ListenOptions } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, type TestContext, test } from "node:test";
import { readYamlDocument } from "@bulrush/kube/yaml";
import { testFlow, testPeer, testRecord } from "@bulrush/proto/testing";
import { tempDirectory, waitFor } from "@bulrush/testkit";
import { COMMANDS } from "../commands/table.ts";
import { runCli, TESTDATA } from "../testing/run-cli.ts";
import { policyManifest, runTypha } from "../testing/running-typha.ts";

const TEXT = "café\u001b[2J\u009b2J\r\b\u202e\u061c\nFORGED";
const root = mkdtempSync(join(tmpdir(), "untrusted-text-"));
after(() => rmSync(root, { recursive: true }));

/** Writes JSON with ASCII escapes, which every YAML reader takes for the same characters. */
function save(name: string, value: unknown): string {
  const path = join(root, name);
  const escape = (char: string) => `\\u${char.charCodeAt(0).toString(16).padStart(4, "0")}`;
  writeFileSync(path, JSON.stringify(value).replaceAll(/[^ -~]/g, escape));
  return path;
}

const SHOP = `${TESTDATA}/shop`;
const selector = `note != '${TEXT}'`;
const policy = (name: string) => ({
  apiVersion: "projectcalico.org/v3",
  kind: "GlobalNetworkPolicy",
  metadata: { name, annotations: { note: TEXT } },
  spec: {
    order: 0,
    selector,
    ingress: [
      { action: "Allow", source: { selector: `note == '${TEXT}'` } },
      { action: "Deny", source: { selector } },
    ],
  },
});
mkdirSync(join(root, "valid"));
const extra = save(`valid/${TEXT}.yaml`, policy("extra"));
mkdirSync(join(root, "store"));
save("store/extra.json", policy("extra"));
const valid = ["-f", SHOP, "-f", join(root, "valid")];
const invalid = ["-f", save(`${TEXT}.yaml`, policy(TEXT))];
const flow = { from: "shop/web", to: "shop/db", port: 5432 };
const tests = save("tests.yaml", { tests: [{ name: TEXT, ...flow, expect: "allow", by: TEXT }] });
const explain = ["--from", flow.from, "--to", flow.to, "--port", "5432"];

const host = ["--hostname", "oak"];
const decision = { verdict: "deny", tier: TEXT, policy: TEXT, rule: 0, by: TEXT } as const;
const peer = { ...testPeer(`shop/${TEXT}`), labels: { app: TEXT } };
const record = testRecord([
  testFlow(peer, testPeer("shop/db"), { node: TEXT, domain: TEXT }),
  testFlow(testPeer("shop/web"), peer, { node: TEXT, decision, answered: 0 }),
]);
const recorded = ["--flows", save("record.json", record)];

async function listen(t: TestContext, options: ListenOptions, listener: RequestListener) {
  const server = createServer(listener).listen(options);
  t.after(() => server.close().closeAllConnections());
  await once(server, "listening");
  return server.address() as AddressInfo;
}

/** Returns the options for an agent that has one answer to every request. */
async function agent(t: TestContext, answer: unknown): Promise<string[]> {
  const path = join(tempDirectory(), "agent.sock");
  await listen(t, { path }, (_, response) => response.end(JSON.stringify(answer)));
  return ["--socket", path];
}

const FREE_TEXT =
  /^(name|hostname|node|typha|info|version|programVersion|subject|message|remedy|reason|problem|object|error|address)$/;

/** Returns the options for a real Typha and its agents, with the text in every field that is not an enumeration. */
async function typha(t: TestContext): Promise<string[]> {
  const running = await runTypha(t, { "a.json": policyManifest("a", 1), "invalid.json": JSON.stringify(policy("-")) });
  const client = running.connectAgent("oak", true);
  await waitFor(() => client.state().status === "in-sync");
  const taint = (key: string, value: unknown) =>
    FREE_TEXT.test(key) && typeof value === "string" ? value + TEXT : value;
  const { port } = await listen(t, { host: "127.0.0.1", port: 0 }, async (request, response) => {
    const body = Buffer.concat(await request.toArray());
    const post = request.method === "POST" && { method: "POST", body, headers: { "content-type": "application/json" } };
    const reply = await fetch(running.admin + request.url, post || {});
    response.writeHead(reply.status).end(JSON.stringify(await reply.json(), taint));
  });
  return ["--admin", `http://127.0.0.1:${port}`];
}

/** Returns the options for a manager that has the record. */
async function manager(t: TestContext): Promise<string[]> {
  const { port } = await listen(t, { host: "127.0.0.1", port: 0 }, (_, response) =>
    response.end(JSON.stringify(record)),
  );
  return ["--admin", `http://127.0.0.1:${port}`];
}

const problem = { kind: "UnprotectedPod", subject: TEXT, message: TEXT, remedy: TEXT };
const tier = { name: TEXT, stage: "normal", end: "Deny", ingress: [TEXT], egress: [] };
const endpoint = { name: TEXT, interfaceName: TEXT, addresses: [TEXT], status: TEXT, tiers: [tier], profiles: [TEXT] };
const drifted = { kind: "chain", name: TEXT, state: "missing", detail: TEXT };
const repair = { atMs: 0, by: TEXT, items: [drifted], omitted: 0 };
const denied = { from: TEXT, to: TEXT, protocol: 6, port: 1, via: TEXT, endpoint: TEXT, by: TEXT };
const ANSWERS = {
  endpoints: { phase: "ready", reason: TEXT, problems: [problem], endpoints: [endpoint] },
  drift: { ready: true, problems: [TEXT], differences: [drifted], omitted: 0, repairs: [repair] },
  dns: [{ pod: TEXT, names: [TEXT, TEXT], address: TEXT, expiresInMs: 1 }],
  shadow: { denied: [denied], evaluated: 1, omitted: 0, skipped: 0 },
};

type Case = (string | ((t: TestContext) => Promise<string[]>))[];
const asked = (name: keyof typeof ANSWERS): Case => [(t) => agent(t, ANSWERS[name])];
const WIDE = ["-o", "wide"];

/** Arguments with which a command prints the text, or why it has none. The datastore is the directory `store`. */
const CASES: Record<string, Case[] | string> = {
  status: [[typha], [typha, "--clients", ...WIDE], [typha, "--scope", "oak"]],
  console: [["--port", TEXT]],
  flows: [
    [manager, "-A"],
    [manager, "-A", ...WIDE],
  ],
  wait: [[typha, "-f", extra, "--timeout", "1s"]],
  pause: [[typha, TEXT]],
  resume: [["--local", "--socket", join(root, TEXT)]],
  limits: [[typha]],
  diagnostics: [[join(root, TEXT, "bundle.tar.gz"), typha]],
  preflight: [invalid],
  validate: [invalid, ["-f", join(root, `absent-${TEXT}`)]],
  explain: [
    [...valid, ...explain],
    [...valid, ...explain, "--steps"],
    [...invalid, ...explain],
    [...valid, "--flows", save("flows.ndjson", { ...flow, from: TEXT })],
  ],
  test: [[tests, ...valid]],
  diff: [
    ["--against", SHOP, ...valid],
    ["--against", SHOP, ...valid, "-o", "markdown"],
    ["--against", SHOP, ...valid, ...recorded],
  ],
  connectivity: [invalid, [...valid, "--from", TEXT]],
  suggest: [["-n", "shop", "-f", SHOP, ...recorded]],
  rules: [invalid, [...valid, ...WIDE]],
  get: [["globalnetworkpolicies", ...WIDE], ["globalnetworkpolicies", TEXT], [TEXT]],
  apply: [[...invalid, "--dry-run"]],
  confirm: [invalid],
  rollback: [invalid],
  delete: [[TEXT, "a"]],
  version: "prints only constants",
  completion: "prints only constants",
  endpoints: [asked("endpoints")],
  drift: [[...asked("drift"), ...WIDE]],
  counters: "reads the kernel, and prints only a table",
  dns: [[...asked("dns"), ...WIDE]],
  shadow: [[...asked("shadow"), ...WIDE]],
  selector: [["format", selector]],
  convert: [invalid],
  calc: [[...invalid, ...host]],
  render: [[...invalid, ...host]],
  watch: [["--syncer", TEXT]],
  initialize: [["--generate", TEXT]],
  "cleanup-nodes": [["-f", join(root, `absent-${TEXT}`)]],
  "serve-probe": "prints only constants",
};

async function run(t: TestContext, args: Case) {
  const argv = await Promise.all(args.map(async (each) => (typeof each === "string" ? each : each(t))));
  return runCli(argv.flat(), "", { BULRUSH_DATASTORE_DIR: join(root, "store") }, { terminal: true });
}

async function assertEscaped(t: TestContext, args: Case): Promise<void> {
  const { out, err } = await run(t, args);
  const printed = out + err;
  assert.doesNotMatch(printed.replaceAll(/\n\t*/g, ""), /[\p{Cc}\p{Bidi_Control}]/u);
  assert.doesNotMatch(printed, /^FORGED/m);
  assert.doesNotMatch(out, /^ *FORGED/m);
  assert.match(printed, /caf(é|&#233;)/);
}

test("every command has cases, or a reason to have none", () => {
  assert.deepEqual(
    Object.keys(CASES),
    COMMANDS.map(({ name }) => name),
  );
});

for (const { name, menu } of COMMANDS) {
  const path = menu === "debug" ? ["debug", name] : [name];
  const cases = CASES[name] ?? [];
  test(`${name} escapes an unknown option`, (t) => assertEscaped(t, [...path, `--${TEXT}`]));
  if (typeof cases === "string") continue;
  for (const [index, args] of cases.entries())
    test(`${name} escapes the values of input ${index + 1}`, (t) => assertEscaped(t, [...path, ...args]));
}

const STRUCTURED: Record<string, Case> = {
  test: ["test", tests, ...valid],
  get: ["get", "globalnetworkpolicies"],
  drift: ["debug", "drift", ...asked("drift")],
};

for (const [format, read] of Object.entries({ json: JSON.parse, yaml: readYamlDocument }))
  for (const [name, args] of Object.entries(STRUCTURED))
    test(`${name} keeps its values in ${format}`, async (t) => {
      const { out } = await run(t, [...args, "-o", format]);
      assert.doesNotMatch(out.replaceAll("\n", ""), /[\p{Cc}\p{Bidi_Control}]/u);
      assert.ok(JSON.stringify(read(out)).includes(`:${JSON.stringify(TEXT)}`), out);
    });
