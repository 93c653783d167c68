import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import type { FlowPeer, RecordedFlow } from "@bulrush/proto/flows";
import { testFlow, testPeer, testRecord } from "@bulrush/proto/testing";
import { tempDirectory } from "@bulrush/testkit";
import { runCli, TESTDATA } from "../testing/run-cli.ts";

const CLUSTER = join(TESTDATA, "suggest", "cluster.yaml");
const DRAFT = join(tempDirectory(), "draft.yaml");
const WEB = { ...testPeer("shop/web"), address: "10.244.1.5", labels: { app: "web", "pod-template-hash": "x" } };
const DB = { ...testPeer("shop/db"), address: "10.244.1.6", labels: { store: "db" } };
const REPORT = { ...testPeer("shop/report"), address: "10.244.1.7", labels: { "job-name": "report-29000000" } };
const DNS = { ...testPeer("kube-system/coredns"), address: "10.244.1.8", labels: { "k8s-app": "kube-dns" } };

const external = (address: string): FlowPeer => ({ kind: "external", name: address, address });
const node = (name: string, address: string): FlowPeer => ({ kind: "node", name, address });
const via = (name: string) => ({ service: { name, address: "10.96.0.9", port: 443 } });
const ingress: typeof testFlow = (from, to, fields) => testFlow(from, to, { ...fields, direction: "ingress" });
const both = (...flow: Parameters<typeof testFlow>) => [testFlow(...flow), ingress(...flow)];

const FLOWS: readonly RecordedFlow[] = [
  ...both(WEB, DB, { port: 5432 }),
  ...both(REPORT, WEB, { port: 8080, ...via("shop/web") }),
  ...both(WEB, DNS, { protocol: "udp", port: 53 }),
  ...both(WEB, DB, { protocol: "icmp", icmp: { type: 8, code: 0 } }).map(({ port: _port, ...flow }) => flow),
  testFlow(WEB, node("a", "192.168.0.1"), { port: 6443, ...via("default/kubernetes") }),
  testFlow(WEB, node("a", "192.168.0.1"), { port: 8126 }),
  testFlow(WEB, external("198.51.100.7"), { port: 443, domain: "api.example.com" }),
  testFlow({ ...WEB, address: "fd00::5" }, external("2001:db8::7"), { ipVersion: 6 }),
  testFlow(WEB, external("198.51.100.9"), { protocol: "udp", port: 8125, answered: 0 }),
  ...Array.from({ length: 20 }, (_, i) => ingress(external(`203.0.${i}.1`), WEB, { port: 8080, ...via("shop/web") })),
  ingress(node("b", "10.244.2.0"), DB, { port: 9187 }),
  ...[8081, 8082, 9187].map((port) => ingress(node("a", "10.244.1.1"), DB, { port })),
  ingress({ kind: "hidden", namespace: "audit", name: "", address: "" }, DB, { port: 9000 }),
  ingress({ ...external("10.244.2.77"), kind: "unknown" }, DB, { port: 5432 }),
];

function suggest(flows: readonly RecordedFlow[], ...options: string[]) {
  return runCli(
    ["suggest", "-n", "shop", "-f", CLUSTER, "--flows", "-", ...options],
    JSON.stringify(testRecord(flows)),
  );
}

for (const options of [[], ["--kind", "calico"]])
  test(`a ${options[1] ?? "default"} draft has no lint warning, and allows the same traffic after a failover`, async () => {
    const { code, out, err } = await suggest(FLOWS, ...options);
    assert.equal(code, 0, err);
    assert.match(out, /"2001:db8::7\/128"/);
    assert.match(out, /services: \{name: kubernetes, namespace: default\}/);
    writeFileSync(DRAFT, out);
    const files = ["-f", CLUSTER, "-f", DRAFT];
    const lint = await runCli(["validate", ...files]);
    assert.equal(lint.code, 0, lint.out + lint.err);
    assert.doesNotMatch(lint.out + lint.err, /warning:/);
    const cases = {
      "shop/web shop/db 5432": "allow",
      "shop/web shop/db 5433": "deny",
      "shop/canary shop/db 5432": "allow",
      "shop/report shop/canary 8080": "allow",
      "shop/report kube-system/coredns 53": "allow",
      // Another policy denies it.
      "shop/db kube-system/coredns 53": "deny",
      "shop/backup shop/db 5432": "deny",
      "shop/web kube-system/coredns 53": "allow",
      "shop/web 192.168.0.3 6443": "allow",
      "shop/web 192.168.0.2 6443": "deny",
      "shop/web 192.168.0.2 8126": "allow",
      "shop/web api.example.com 443": "allow",
      "8.8.8.8 shop/web 8080": "allow",
      "10.244.2.0 shop/web 8080": "allow",
      "8.8.8.8 shop/web 8081": "deny",
      "shop/web 192.168.0.77 8126": "allow",
      "10.244.1.0 shop/db 9187": "allow",
      "10.244.1.1 shop/db 8081": "deny",
      "10.244.2.77 shop/db 5432": "deny",
    };
    for (const [flow, verdict] of Object.entries(cases)) {
      const [from = "", to = "", port = ""] = flow.split(" ");
      const result = await runCli(["explain", ...files, "--from", from, "--to", to, "--port", port]);
      assert.equal(result.out.split(" ")[0], verdict, `${flow}\n${result.out}${result.err}`);
    }
  });

test("suggest widens no rule for a hidden peer, also if most workloads get a rule for its namespace", async () => {
  const hidden = { kind: "hidden", namespace: "audit", name: "", address: "" } as const;
  const existing = join(tempDirectory(), "existing.yaml");
  writeFileSync(
    existing,
    `{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: audit, namespace: shop}, spec: {
  podSelector: {matchLabels: {store: db}}, ingress: [{from: [{namespaceSelector: {}, podSelector: {matchLabels: {app: audit}}}]}]}}
---
{apiVersion: v1, kind: Pod, metadata: {name: other, namespace: audit}, spec: {containers: [{name: c, image: i}]}}`,
  );
  const workloads = [DB, WEB, ...["a", "b", "c"].map((name) => testPeer(`shop/${name}`))];
  const flows = workloads.flatMap((each) => [
    ingress(hidden, each),
    testFlow(each, DNS, { protocol: "udp", port: 53 }),
  ]);
  const { code, out, err } = await suggest([...flows, ingress(hidden, REPORT)], "-f", existing);
  assert.equal(code, 0, err);
  assert.match(err, /^warning: Whether the existing rules .* is unknown.*: audit\/\* -> shop\/db TCP 80$/m);
  writeFileSync(DRAFT, out);
  for (const [to, verdict] of Object.entries({ "shop/db": "deny", "shop/web": "allow" })) {
    const files = ["-f", CLUSTER, "-f", existing, "-f", DRAFT];
    const result = await runCli(["explain", ...files, "--from", "audit/other", "--to", to, "--port", "80"]);
    assert.equal(result.out.split(" ")[0], verdict, result.out + result.err);
  }
});

test("suggest prints every warning, the most important first", async () => {
  const { err } = await suggest(FLOWS);
  const warnings = err.match(/^warning: .*/gm) ?? [];
  const expected = [
    /unknown.*10.244.2.77/,
    /Other policies deny.*db to kube-system\/kube-dns/,
    /In db, a new node/,
    /CronJob backup/,
    /Add the label.*shop\/report/,
    /whole namespace/,
    /Nodes do not state/,
  ];
  for (const [i, pattern] of expected.entries()) assert.match(warnings[i] ?? "", pattern);
});

test("a portable draft lists a name's addresses, and is refused if it would break ICMP", async () => {
  assert.match((await suggest(FLOWS, "--kind", "kubernetes")).err, /Breaks shop\/web -> shop\/db ICMP/);
  const { out, err } = await suggest(
    FLOWS.filter(({ icmp }) => !icmp),
    "--kind",
    "kubernetes",
  );
  assert.match(out, /198.51.100.7\/32/, err);
  assert.doesNotMatch(out, /projectcalico/);
});

test("another node's claim opens no ingress, and suggest fails on the connection that would break", async () => {
  const intruder = testPeer("lab/intern");
  const injected = { ...intruder, labels: { app: "x' || all() || app == 'x" } };
  for (const claim of [testFlow(intruder, DB), ingress(injected, DB)]) {
    const { code, out, err } = await suggest([...FLOWS, claim]);
    assert.deepEqual([code, out], [1, ""]);
    assert.match(err, /Breaks lab\/intern -> shop\/db TCP 80/);
    assert.equal((await suggest([...FLOWS, claim], "--force")).out, (await suggest(FLOWS)).out);
  }
});

test("a flow that the manager could not check adds no rule and blocks no draft, but is a warning", async () => {
  const intruder = testPeer("lab/intern");
  for (const make of [testFlow, ingress]) {
    const { code, out, err } = await suggest([...FLOWS, make(intruder, DB, { unverified: true })]);
    assert.deepEqual([code, out], [0, (await suggest(FLOWS)).out]);
    assert.match(err, /unverified end.*lab\/intern -> shop\/db TCP 80/);
  }
});

test("a flow whose own end is an outside address changes neither the draft nor its advice", async () => {
  for (const fields of [{}, { unverified: true } as const])
    assert.deepEqual(await suggest([...FLOWS, testFlow(testPeer("203.0.113.66"), DB, fields)]), await suggest(FLOWS));
});

test("a malformed flow adds no rule", async () => {
  const { port: _port, ...portless } = testFlow(WEB, external("192.0.2.1"));
  const malformed = [
    ...["tcp", "6", "bogus", "0"].map((protocol) => ({ ...portless, protocol })),
    { ...portless, port: 70_000 },
    testFlow(WEB, external("0.0.0.0/0")),
  ];
  assert.equal((await suggest([...FLOWS, ...malformed], "--force")).out, (await suggest(FLOWS)).out);
});

test("a manual run of a CronJob counts as that CronJob's traffic", async () => {
  const run = { ...testPeer("shop/by-hand"), labels: { app: "backup", "job-name": "by-hand" } };
  const { out, err } = await suggest(both(run, DB));
  assert.match(out, /^# CronJob backup$/m);
  assert.doesNotMatch(out + err, /by-hand/);
});

for (const cache of ["169.254.25.10", "10.96.0.10"])
  test(`a draft allows a DNS cache at ${cache} of the node, also for a pod that resolved before the record`, async () => {
    const [web, worker] = [{ ...WEB, node: "a" }, peer("worker", { app: "worker" })];
    const lookUp = (from: FlowPeer) => testFlow(from, node("a", cache), { protocol: "udp", port: 53 });
    const flows = [lookUp(web), ...both(worker, DB, { port: 5432, ...via("shop/db") })];
    const old = podOf(worker, { creationTimestamp: "1969-01-01T00:00:00Z" });
    const { out, broken } = await tryDraft([old], flows, [lookUp(web), lookUp(worker)]);
    assert.deepEqual(broken, []);
    assert.deepEqual(out.match(/cidr: [^/]*/g), [`cidr: ${cache}`, `cidr: ${cache}`]);
  });

test("suggest drafts from a saved record without a cluster, and says what it lacks", async () => {
  const saved = JSON.stringify({ ...testRecord(both(WEB, DB)), namespaces: ["shop"] });
  const run = (namespace: string) => runCli(["suggest", "-n", namespace, "--flows", "-"], saved);
  const { out, err } = await run("shop");
  assert.match(out, /podSelector: \{matchLabels: \{app: web\}\}/, err);
  assert.match(err, /No cluster is configured/);
  assert.match(out, /name: web-bulrush$/m);
  assert.match((await run("lab")).err, /not saved for namespace lab/);
});

/** Drafts from `flows` with some more objects, and returns the draft and the connections of `later` that it breaks. */
async function tryDraft(
  objects: readonly object[],
  flows: readonly RecordedFlow[],
  later: readonly RecordedFlow[],
  kind = "kubernetes",
) {
  const extra = `${DRAFT}.json`;
  const namespace = { apiVersion: "v1", kind: "Namespace", metadata: { name: "shop" } };
  writeFileSync(extra, JSON.stringify({ apiVersion: "v1", kind: "List", items: [namespace, ...objects] }));
  const { code, out, err } = await suggest(flows, "-f", extra, "--kind", kind);
  assert.equal(code, 0, err);
  writeFileSync(DRAFT, out);
  const argv = ["diff", "--recorded-only", "--against", CLUSTER, "-f", DRAFT, "--flows", "-"];
  const replay = await runCli(argv, JSON.stringify(testRecord(later)));
  assert.notEqual(replay.code, 2, replay.out + replay.err);
  return {
    out,
    err,
    broken: Array.from(replay.out.matchAll(/^breaks +(.*?) {2}(\w+ \d+)/gm), ([, ends, port]) => `${ends} ${port}`),
  };
}

const peer = (name: string, labels: Record<string, string>): FlowPeer => ({ ...testPeer(`shop/${name}`), labels });
const podOf = ({ name, namespace, labels }: FlowPeer, metadata = {}) => ({
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name, namespace, labels, ...metadata },
});
const isolating = (type: string, matchLabels: object) => ({
  apiVersion: "networking.k8s.io/v1",
  kind: "NetworkPolicy",
  metadata: { name: "only-postgres", namespace: "shop" },
  spec: { podSelector: { matchLabels }, policyTypes: [type], [type.toLowerCase()]: [{ ports: [{ port: 5432 }] }] },
});

const deployment = ({ name, namespace, labels }: FlowPeer) => ({
  apiVersion: "apps/v1",
  kind: "Deployment",
  metadata: { name, namespace },
  spec: { selector: { matchLabels: labels }, template: { metadata: { labels } } },
});
const service = (name: string, selector: object, spec = {}) => ({
  apiVersion: "v1",
  kind: "Service",
  metadata: { name, namespace: "shop" },
  spec: { selector, ports: [{ port: 80 }], ...spec },
});

test("another backend accepts only the clients that called its Service", async () => {
  const [a, b] = [peer("a", { app: "a", pool: "x" }), peer("b", { app: "b", pool: "x" })];
  const clients = (to: FlowPeer) => [...both(REPORT, to, via("shop/pool")), ...both(WEB, to)];
  const objects = [deployment(a), deployment(b), service("pool", { pool: "x" })];
  const { broken } = await tryDraft(objects, [...clients(a), ...both(b, DB)], clients(b));
  assert.deepEqual(broken, ["shop/web -> shop/b TCP 80"]);
});

for (const [key, first, next] of [
  ["version", "1", "2"],
  ["track", "a", "b"],
  ["deployment", "blue", "green"],
  ["variant", "a", "b"],
] as const)
  test(`a draft covers and isolates a next version with another ${key}`, async () => {
    const version = (value: string) => peer(`api-${value}`, { app: "api", [key]: value });
    const calls = (api: FlowPeer) => [...both(WEB, api, via("shop/api")), ...both(api, DB)];
    const objects = [deployment(version(first)), service("api", { app: "api" })];
    const later = [...calls(version(next)), ingress(DNS, version(next))];
    const { broken } = await tryDraft(objects, calls(version(first)), later);
    assert.deepEqual(broken, [`kube-system/coredns -> shop/api-${next} TCP 80`]);
  });

test("a draft covers and isolates the next run of a deleted hook", async () => {
  const hook = (version: string) => peer(`migrate-${version}`, { app: "migrate", "job-name": `migrate-${version}` });
  const { out, broken } = await tryDraft([], both(hook("1.2.3"), DB), [
    ...both(hook("1.3.0"), DB),
    testFlow(hook("1.3.0"), DNS),
  ]);
  assert.deepEqual(broken, ["shop/migrate-1.3.0 -> kube-system/coredns TCP 80"]);
  assert.match(out, /^ {2}name: migrate$/m);
});

test("a rule for nodes has no subnet that holds a pod", async () => {
  const { out, err } = await tryDraft(
    [],
    [ingress(node("b", "192.168.0.2"), { ...DB, address: "192.168.17.9" })],
    both(DNS, DB),
  );
  assert.doesNotMatch(out, /\/24/);
  assert.match(err, /a new node will be denied/);
});

for (const role of ["active", "blue", "v1"])
  test(`a selector keeps the label role: ${role}`, async () => {
    const [seen, other] = [peer("api", { app: "api", role }), peer("spare", { app: "api", role: "spare" })];
    const { broken, err } = await tryDraft([deployment(seen)], both(seen, DB), both(other, DB));
    assert.deepEqual(broken, ["shop/spare -> shop/db TCP 80"]);
    assert.equal(err.includes("looks like a version"), role !== "active", err);
  });

test("each workload has all of its rules in one policy, so that no order of writes denies its traffic", async () => {
  const [a, b] = [peer("a", { app: "a" }), { ...peer("b", { app: "b" }), address: "10.244.1.99" }];
  const flows = [...both(a, b), ...[a, b].map((from) => testFlow(from, DNS, { protocol: "udp", port: 53 }))];
  const { out, broken } = await tryDraft([a, b].map(deployment), flows, [...flows, testFlow(b, external("192.0.2.1"))]);
  assert.deepEqual(broken, ["shop/b -> 192.0.2.1 TCP 80"]);
  assert.deepEqual(out.match(/(?<= )name: \S+$|deny-all: \w+/gm), ["name: a", "deny-all: Ingress", "name: b"]);
});

test("repeated one-way UDP and random ports are allowed, and probes neither get a rule nor fail diff", async () => {
  const host = external("203.0.113.9");
  const oneWay = (port: number, count: number) => testFlow(WEB, host, { protocol: "udp", port, count, answered: 0 });
  const flows = [
    ...[1, 2, 3, 4, 5, 6].map((port) => oneWay(port, 2)),
    oneWay(8125, 50),
    testFlow(WEB, host, { port: 22, count: 50, answered: 0 }),
    ...[50_003, 50_017, 50_042, 50_058].map((port) => testFlow(WEB, host, { port })),
  ];
  const { out, broken } = await tryDraft([], flows, flows);
  assert.deepEqual(broken, []);
  assert.deepEqual(out.match(/port: \d+[^}]*/g), ["port: 53", "port: 53", "port: 8125", "port: 50000, endPort: 51000"]);
});

test("a second draft has only the changed policy, with its existing rules, and leaves a chart's policy alone", async () => {
  const chart = { ...isolating("Ingress", { app: "other" }), metadata: { name: "web", namespace: "shop" } };
  const first = await tryDraft([chart], both(WEB, DB), both(WEB, DB));
  assert.match(first.out, /^ {2}name: web-bulrush$/m);
  const edited = first.out.replace("  egress:\n", "  egress:\n    - ports: [{port: 1234}]\n");
  writeFileSync(DRAFT, edited.replaceAll("annotations: {", "annotations: {bulrush.io/note: x, bulrush.io/status: x, "));
  const again = (flows: readonly RecordedFlow[]) => suggest(flows, "-f", DRAFT, "-f", `${DRAFT}.json`);
  assert.partialDeepStrictEqual(await again(both(WEB, DB)), { code: 0, out: "" });
  const { out } = await again([...both(WEB, DB), testFlow(WEB, DNS, { port: 9153 })]);
  assert.match(out, /annotations: \{bulrush.io\/note: x, bulrush.io\/deny-all: Ingress\}/);
  assert.match(out, /port: 80\}\] # To shop\/db$/m);
  assert.deepEqual(out.match(/name: web\S*$|port: \d+/gm), [
    "name: web-bulrush",
    "port: 1234",
    "port: 53",
    "port: 53",
    "port: 80",
    "port: 9153",
  ]);
});

test("a pod may use DNS whatever its age and its recorded traffic, unless a policy denies that now", async () => {
  const worker = peer("worker", { app: "worker" });
  const lookups = ["udp", "tcp"].map((protocol) => testFlow(worker, DNS, { protocol, port: 53 }));
  const run = (creationTimestamp: string, ...policies: object[]) =>
    tryDraft([podOf(worker, { creationTimestamp }), ...policies], both(worker, DB, { port: 5432 }), lookups);
  const old = await run("1969-01-01T00:00:00Z");
  assert.deepEqual(old.broken, []);
  assert.match(old.err, /older than the record.*: shop\/worker/);
  assert.deepEqual((await run("1971-01-01T00:00:00Z")).broken, []);
  assert.equal((await run("1969-01-01T00:00:00Z", isolating("Egress", {}))).broken.length, 2);
});

test("a draft covers an operator's next Job, and its pods after a failover", async () => {
  const job = (id: string, app = "dump") => peer(`dump-${id}`, { app, run: id, "job-name": `dump-${id}` });
  const member = (i: number, role: string) => peer(`pg-${i}`, { cluster: "pg", instance: `pg-${i}`, role });
  const members = [member(1, "primary"), member(2, "replica")];
  const { out, broken } = await tryDraft(
    members.map((each) => podOf(each)),
    [...both(job("x7k2p"), DB), ...both(job("b9q4z"), DB), ...both(WEB, member(1, "primary"))],
    [...both(job("zz5zz"), DB), ...both(job("7", "other"), DB), ...both(WEB, member(3, "primary"))],
  );
  assert.deepEqual(broken, ["shop/dump-7 -> shop/db TCP 80"]);
  assert.match(out, /^ {2}name: pg$/m);
});

test("a draft keeps a controller's matchExpressions", async () => {
  const matchExpressions = [
    { key: "tier", operator: "In", values: ["a", "b"] },
    { key: "debug", operator: "DoesNotExist" },
  ];
  const spec = { selector: { matchExpressions }, template: { metadata: { labels: { tier: "a" } } } };
  const api = { apiVersion: "apps/v1", kind: "Deployment", metadata: { name: "api", namespace: "shop" }, spec };
  const later = [peer("api", { tier: "b" }), peer("shell", { tier: "a", debug: "" })].flatMap((from) => both(from, DB));
  for (const kind of ["kubernetes", "calico"]) {
    const { broken } = await tryDraft([api], both(peer("api", { tier: "a" }), DB), later, kind);
    assert.deepEqual(broken, ["shop/shell -> shop/db TCP 80"]);
  }
});

test("a draft that extends an unconfirmed trial says so", async () => {
  const { out } = await suggest(both(WEB, DB));
  const deadline = '  annotations: {bulrush.io/confirm-by: "2999-01-01T00:00:00Z"}\n';
  const more = [...both(WEB, DB), ...both(WEB, DB, { port: 5433 })];
  for (const isPending of [false, true]) {
    const withoutAnnotations = out.replaceAll(/^ {2}annotations:.*\n(?: {4}.*\n)*/gm, "");
    writeFileSync(DRAFT, withoutAnnotations.replaceAll("metadata:\n", `metadata:\n${isPending ? deadline : ""}`));
    const { err } = await suggest(more, "-f", DRAFT);
    assert.equal(err.includes("unconfirmed trial"), isPending, err);
  }
});
