import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { json } from "node:stream/consumers";
import { test } from "node:test";
import { startTestManager } from "@bulrush/manager/testing";
import type { FlowDecision, FlowGap, FlowPeer, FlowQuery, FlowRecord, RecordedFlow } from "@bulrush/proto/flows";
import { testFlow, testPeer, testRecord } from "@bulrush/proto/testing";
import { runCli } from "../testing/run-cli.ts";

const [WEB, DB, JOB] = [testPeer("shop/web"), testPeer("shop/db"), testPeer("batch/job")];
const OUTSIDE: FlowPeer = { kind: "external", name: "192.0.2.7", address: "192.0.2.7" };
const POLICY = "KubernetesNetworkPolicy/shop/db";
const ALLOW = {
  verdict: "allow",
  tier: "default",
  policy: POLICY,
  rule: 0,
  by: "NetworkPolicy shop/db ingress[0]",
} as const;
const DENY = {
  verdict: "deny",
  tier: "default",
  policy: "",
  rule: null,
  by: "NetworkPolicy shop/db (no rule allows it)",
  isolatedBy: [POLICY],
} satisfies FlowDecision;
const FLOWS: readonly RecordedFlow[] = [
  testFlow(WEB, DB, { port: 5432, count: 7, service: { name: "shop/sql", address: "10.96.0.5", port: 1433 } }),
  testFlow(WEB, DB, { port: 5432, count: 7, direction: "ingress", decision: ALLOW, staged: DENY }),
  testFlow(JOB, WEB, { answered: 0, lastMs: 1500, node: "b" }),
  testFlow(JOB, WEB, { answered: 0, lastMs: 1400, direction: "ingress", decision: DENY, count: 3 }),
  testFlow(WEB, OUTSIDE, { answered: 0, lastMs: 2000, port: 443, domain: "api.example.com" }),
];
const GAP: FlowGap = { kind: "not-recording", node: "b", fromMs: 1000, toMs: 2000, message: "the agent was down" };
const RECORD = JSON.stringify({ ...testRecord(FLOWS), gaps: [GAP] });

function run(options: string, input = RECORD) {
  return runCli(`flows --flows - ${options}`.trim().split(" "), input);
}

test("flows prints one row for both ends of a connection, and the period with its gaps", async (t) => {
  t.mock.timers.enable({ apis: ["Date"], now: 61_000 });
  const { out, err } = await run("");
  assert.deepEqual(out.replaceAll(/ {2,}/g, "|").split("\n").slice(1, -1), [
    "shop/web|shop/db|5432/TCP|svc/sql:1433|allow (staged: deny)|7|staged: shop/db, no rule",
    "batch/job|shop/web|80/TCP|-|deny|3|shop/db, no rule",
    "shop/web|192.0.2.7|443/TCP|api.example.com|allow (no reply)|1|unknown",
  ]);
  assert.match(
    err,
    /^Observed 1970-01-01T00:00:01Z to \S+02Z \(1s\) on 2 nodes, coverage 0%\.\n.* on b .*the agent was down\n$/,
  );
});

test("flows explains an empty answer of a manager to which no agent has uploaded", { timeout: 60_000 }, async (t) => {
  const port = (await startTestManager(t).apiListening)?.port;
  const { err } = await runCli(["flows", "-n", "shop", "--admin", `http://localhost:${port}`]);
  assert.match(err, /on 0 nodes.*\n.*the agents are not connected to the manager/);
});

test("flows says how to leave an empty namespace that the user did not choose", { timeout: 60_000 }, async (t) => {
  const port = (await startTestManager(t).apiListening)?.port;
  const argv = ["flows", "--admin", `http://localhost:${port}`];
  const { err } = await runCli(argv);
  assert.match(err, /^No flows found in namespace default\. Use -n NAMESPACE for another namespace, or -A for all\.$/m);
  assert.doesNotMatch(err, /covers only/);
  assert.match((await runCli([...argv, "-n", "default"])).err, /^No flows found in namespace default\.$/m);
  assert.match((await runCli([...argv, "-A"])).err, /^No flows found\.$/m);
});

test("flows filters by time, workload, verdict, policy and node", async () => {
  const cases = {
    "-n batch": [80],
    "--workload deploy/db": [5432],
    "--workload deploy/db -n batch": [],
    "--workload pod/db-5d9c7b-x2x4z -n shop": [5432],
    "--workload svc/sql": [5432],
    "--workload api.example.com": [443],
    "--to shop/web": [80],
    "--to shop/we": [],
    "--to 192.0.2.0/24": [443],
    "--from web --port 1433 --port 80": [5432],
    "--verdict allow": [443, 5432],
    "--verdict deny": [80],
    "--verdict staged-deny": [5432],
    "--policy shop/db": [80, 5432],
    "--policy shop/web": [],
    "--node b": [80],
    "--since 1970-01-01T00:00:02Z": [443],
    "--since 7d": [],
    "--until 1970-01-01T00:00:00Z": [],
  };
  for (const [options, ports] of Object.entries(cases)) {
    const { flows } = JSON.parse((await run(`${options} -o json`)).out) as FlowRecord;
    assert.deepEqual([...new Set(flows.map(({ port }) => port))], ports, options);
  }
  for (const options of ["--port http", "--since 5", "--since 1h --until 2h", "--verdict drop", "--follow"])
    assert.equal((await run(options)).code, 2, options);
});

test("a row of a node or a policy has the other end's denial, and JSON has only the matching flow", async (t) => {
  const sent = testFlow(JOB, WEB, { answered: 0, node: "b", decision: ALLOW });
  const denied = testFlow(JOB, WEB, { answered: 0, node: "a", direction: "ingress", decision: DENY });
  const manager = createServer((request, response) => {
    // bulrushctl first checks that the server is a manager.
    if (request.method === "GET") return void response.end("{}");
    void json(request).then((query) => {
      const flows = (query as FlowQuery).bothEnds ? [sent, denied] : [sent];
      response.end(JSON.stringify(testRecord(flows)));
    });
  });
  t.after(() => manager.close());
  await once(manager.listen(0, "127.0.0.1"), "listening");
  const { port } = manager.address() as AddressInfo;

  for (const filter of ["--node=b", "--policy=shop/db"]) {
    const argv = ["flows", filter, `--admin=http://127.0.0.1:${port}`];
    assert.match((await runCli(argv)).out, /^batch\/job +shop\/web +80\/TCP +deny /m, filter);
    const { flows } = JSON.parse((await runCli([...argv, "-o=json"])).out) as FlowRecord;
    assert.deepEqual(flows, [sent], filter);
  }
});

test("flows reads its own output, sums exported lines, and reports a line that was cut off", async () => {
  const saved = (await run("-o json")).out;
  assert.equal((await run("-o json", saved)).out, saved);
  const lines = (await run("-o ndjson")).out;
  assert.equal((await run("-o json", lines)).out, saved);
  const { out, err } = await run("--to db", `${lines}{"direction":"in\n\n{\n${lines}`);
  assert.match(out, / 14 /);
  assert.match(err, /2 incomplete lines/);
  for (const input of ["", "kind: Pod\n", saved.slice(0, 500), RECORD.slice(0, 500), '{"direction":"up"}'])
    assert.equal((await run("", input)).code, 1, input);
});

test("flows names no node in a total that covers each pod's own node", async () => {
  const flow = testFlow({ kind: "node", name: "n1", address: "192.0.2.1" }, WEB, { direction: "ingress" });
  for (const [nodes, source] of [
    [["n1"], /^\(own node\) /m],
    [["n10"], /^node:n1 /m],
    [["n1", "n10"], /^\(own node\), node:n1 /m],
  ] as const)
    assert.match((await run("", JSON.stringify(testRecord(nodes.map((node) => ({ ...flow, node })))))).out, source);
  const { err } = await run("--from node:n1", JSON.stringify(testRecord([{ ...flow, node: "n1" }])));
  assert.match(err, /counts of all nodes/);
});

test("flows escapes the control characters that a node sends", async () => {
  const text = "\x1b[2J";
  const record = { ...testRecord([testFlow(WEB, OUTSIDE, { domain: text })]), gaps: [{ ...GAP, message: text }] };
  const { out, err } = await run("", JSON.stringify(record));
  for (const printed of [out, err]) assert.ok(printed.includes("\\u001b[2J") && !printed.includes(text), printed);
});

test("flows reads a record with a byte order mark, and says when a record was cut off", async () => {
  const record = testRecord([testFlow(testPeer("shop/web"), testPeer("shop/db"))]);
  const read = (text: string) => runCli(["flows", "--flows", "-"], text);
  assert.match((await read(`\uFEFF${JSON.stringify(record, null, 2).replaceAll("\n", " \r\n")}`)).out, /shop\/db/);
  assert.match((await read(JSON.stringify(record).slice(0, 99))).err, /^error: .*1 incomplete line/);
});

test("flows gives a single denied attempt no duration", async () => {
  const times = { startMs: 1000, lastMs: 1000 };
  const denial = { ...times, state: "ongoing", perMinute: 1, policyVerdict: "deny", changes: [] } as const;
  const record = testRecord([testFlow(WEB, DB, { decision: DENY, denial })]);
  const { out } = await run("", JSON.stringify(record));
  assert.match(out, /^shop\/web +shop\/db +80\/TCP +deny +1 +shop\/db, no rule$/m);
});

test("flows shows a denial's start, rate, state and cause, and warns of a lost record", async () => {
  const changes = [{ kind: "policy", message: "P was updated" } as const];
  const denial = {
    state: "ongoing",
    startMs: 1000,
    lastMs: 2000,
    perMinute: 60,
    policyVerdict: "deny",
    changes,
  } as const;
  const flows = [
    testFlow(WEB, DB, { decision: DENY, denial }),
    testFlow(WEB, DB, { lastMs: 1900 }),
    testFlow(JOB, DB, { decision: DENY, denial: { ...denial, state: "fixed", policyVerdict: "allow" } }),
  ];
  const record = JSON.stringify({ ...testRecord(flows), recordStartMs: 1000, lostFromMs: 1 });
  const { out, err } = await run("", record);
  assert.match(out, /^shop\/web +shop\/db +80\/TCP +deny \(for 1s\) +1 +shop\/db, no rule$/m);
  assert.match(out, /^batch\/job +shop\/db +80\/TCP +fixed +1 +-$/m);
  assert.match(err, /^note: Denial of shop\/web -> shop\/db 80\/TCP: just before, P was updated$/m);
  assert.match(err, /An earlier flow record was lost/);
  const wide = (await run("-o wide", record)).out;
  assert.match(
    wide,
    /^shop\/web .*:01Z +60\/min +NetworkPolicy shop\/db \(no rule allows it\); just before, P was updated$/m,
  );
  assert.match(wide, /^batch\/job .* fixed .* was denied by NetworkPolicy shop\/db /m);
});

test("flows warns of a young record only if it lists nothing", async () => {
  const record = JSON.stringify({ ...testRecord(FLOWS), recordStartMs: 1000 });
  assert.doesNotMatch((await run("", record)).err, /covers only/);
  assert.match((await run("--port 1", record)).err, /covers only/);
});

test("flows shows the rules of a record from version 0.2 in the current notation", async () => {
  const decision = { ...ALLOW, rule: 5, by: "ingress rule 2 of NetworkPolicy shop/db" };
  const record = JSON.stringify(testRecord([testFlow(WEB, DB, { direction: "ingress", decision })]));
  assert.match((await run("", record)).out, / shop\/db ingress\[1\]$/m);
});

test("flows does not put a saved total into a period that has only a part of it", async () => {
  const record = JSON.stringify(testRecord([testFlow(WEB, DB, { count: 500, answered: 500, lastMs: 9000 })]));
  assert.match((await run("--since 1970-01-01T00:00:05Z", record)).out, / 1 \(\+499 undated\) /);
});
