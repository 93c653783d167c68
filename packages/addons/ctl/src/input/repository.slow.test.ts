import assert from "node:assert/strict";
import { mkdirSync, readdirSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { tempDirectory } from "@bulrush/testkit";
import { type CliResult, runCli, TESTDATA } from "../testing/run-cli.ts";

/** Runs a command line in which `@path` is a path in testdata/repositories. */
function run(line: string, input = "", env: Readonly<Record<string, string>> = {}): Promise<CliResult> {
  const argv = line.split(" ").map((word) => word.replace(/^@/, `${TESTDATA}/repositories/`));
  return runCli(argv, input, { PATH: "/nonexistent", ...env });
}

const APP = "@deployments/app.yaml";
const DENY_ALL = "@deployments/deny-all.yaml";
const FLOW = "--from default/web --to default/db -p 80";
const INGRESS = "{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: web}}";

const CASES: readonly (readonly [line: string, code: number, output: RegExp, input?: string])[] = [
  [`explain -f @admin-policy/app.yaml ${FLOW}`, 0, /ingress: deny by AdminNetworkPolicy stop ingress\[0\]/],
  [`explain -f @admin-policy/nodes.yaml ${FLOW} -o json`, 0, /^ {2}"verdict": "allow"/m],
  ["validate -f @ingress-refused/app.yaml", 0, /^3 resources, all valid\nnote: Skipped 1 object .*Ingress/],
  ["test @ingress-refused/tests.yaml", 0, /1 passed/],
  ["validate -f @kustomize-namespace", 1, /Install kustomize or kubectl.*\nerror: Nothing to check/],
  ["test @missing-namespace/tests.yaml", 1, /1 failed/],
  ["validate -f @missing-tier/app.yaml", 0, /the policy is still enforced/],
  [`explain -f @missing-tier/app.yaml ${FLOW}`, 0, /ingress: deny by GlobalNetworkPolicy\/absent\.stop/],
  ["validate -f @repeated-file/bad.yaml -f @repeated-file/good.yaml", 1, /^2 resources, 1 invalid/],
  ["debug convert -f @repeated-file/bad.yaml -f @repeated-file/good.yaml", 1, /bad".*\n.*good"/],
  [`debug calc -f ${DENY_ALL} -f @ingress-refused/app.yaml --hostname one`, 0, /deny-all/],
  [`debug render -f ${DENY_ALL} -f @ingress-refused/app.yaml --hostname one`, 0, /deny-all/],
  [`diff --against ${APP} -f ${DENY_ALL}`, 1, /allow -> deny .*default\/web/],
  [`diff --against @deployments/pods.yaml -f ${DENY_ALL}`, 1, /allow -> deny .*default\/web/],
  [
    `explain -f ${APP} -f ${DENY_ALL} ${FLOW}`,
    0,
    /default\/web stands for the pods of Deployment web, with the assumed address 10\.244\./,
  ],
  [`explain -n shop -f ${APP} --from shop/web --to shop/db -p 80`, 0, /ingress: allow/],

  ["validate -f -", 1, /Nothing to check/],
  ["validate -f -", 1, /Nothing to check/, INGRESS],
  [`explain -f ${DENY_ALL} --from 10.0.0.1 --to 10.0.0.2 -p 80`, 1, /Nothing to check/],
  [`explain -f ${APP} --flows -`, 1, /Nothing to check/],
  [`explain -f ${APP} -f @kustomize-namespace ${FLOW}`, 1, /all policies in the input were skipped/],
  [`test @ingress-refused/tests.yaml -f ${DENY_ALL}`, 2, /Nothing to check/],
  [`diff --against ${DENY_ALL} -f @repeated-file/good.yaml`, 0, /no flow changes/],
  [`diff --against ${APP} -f -`, 2, /Nothing to check: -f/, INGRESS],
  [`diff --against ${APP} --delete -`, 2, /Nothing to check: --delete/, INGRESS],
  [`diff --against ${APP} --prune -f -`, 2, /Nothing to check: -f/, INGRESS],
  ["apply -f -", 1, /Nothing to apply/, INGRESS],
  ["wait -f -", 2, /no resources/, INGRESS],
];

for (const [line, code, output, input] of CASES) {
  test(`${line}${input ? " with an Ingress" : ""} exits with ${code}`, async () => {
    const result = await run(line, input);
    assert.match(result.out + result.err, output);
    assert.equal(result.code, code);
  });
}

const list = (...items: object[]): string => JSON.stringify({ apiVersion: "v1", kind: "List", items });

function deployment(name: string, labels: object = {}, ports: readonly object[] = []): object {
  const template = { metadata: { labels: { app: name, ...labels } }, spec: { containers: [{ name: "c", ports }] } };
  const spec = { selector: { matchLabels: { app: name } }, template };
  return { apiVersion: "apps/v1", kind: "Deployment", metadata: { name }, spec };
}

function dbPolicy(name: string, ...from: object[]): object {
  const spec = { podSelector: { matchLabels: { app: "db" } }, ingress: [{ from }] };
  return { apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy", metadata: { name }, spec };
}

/** Returns a directory in which only pods with the label `client` in a namespace with the label `team` reach db. */
function cluster(...objects: object[]): string {
  const directory = tempDirectory();
  const namespace = { apiVersion: "v1", kind: "Namespace", metadata: { name: "default", labels: { team: "a" } } };
  const peer = { namespaceSelector: { matchLabels: { team: "a" } }, podSelector: { matchLabels: { client: "db" } } };
  writeFileSync(join(directory, "cluster.json"), list(namespace, dbPolicy("db", peer), ...objects));
  return directory;
}

const RUNNING = ["web", "db"].map((app, i) => ({
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name: `${app}-5d9c-abcde`, labels: { app, client: "db", "pod-template-hash": "5d9c" } },
  spec: { nodeName: "one" },
  status: { podIP: `10.0.0.${i + 1}` },
}));

const PENDING = {
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name: "new-5d9c-abcde", labels: { app: "new", "pod-template-hash": "5d9c" } },
  spec: { nodeName: "one" },
};

for (const [title, objects, option] of [
  ["stand-ins", [deployment("web", { client: "db" }), deployment("db")], "--against"],
  ["running pods", RUNNING, "--against"],
  ["a datastore", RUNNING, "--live"],
  ["a datastore with a pod that has no address yet", [...RUNNING, PENDING], "--live"],
] as const) {
  test(`diff compares a changed pod template with a baseline of ${title}`, async () => {
    const directory = cluster(...objects);
    const env = { DATASTORE_TYPE: "file", BULRUSH_DATASTORE_DIR: directory };
    const diff = (change: string, object: object): Promise<CliResult> =>
      run(`diff ${option === "--live" ? option : `${option} ${directory}`} ${change} -`, list(object), env);
    const same = await diff("-f", deployment("web", { client: "db" }));
    assert.match(same.out, /^no flow changes .*\n(?:$|\n)/);
    const relabeled = await diff("-f", deployment("web"));
    assert.match(relabeled.out, /^- allow -> deny {2}default\/web\S* -> default\/db\S* {2}all traffic/);
    assert.match((await diff("-f", deployment("new"))).out, /added endpoints.*default\/new/);
    assert.match((await diff("--delete", deployment("web"))).out, /removed endpoints.*default\/web/);
    assert.equal((await diff("--delete", dbPolicy("absent"))).code, 0);
    assert.deepEqual(readdirSync(directory), ["cluster.json"]);
  });
}

test("diff gives a pod one address, outside the blocks of both sides", async () => {
  const directory = cluster(deployment("web"), deployment("db"));
  const { out } = await run(
    `diff --against ${directory} -f -`,
    list(dbPolicy("office", { ipBlock: { cidr: "10.0.0.0/8" } })),
  );
  assert.match(
    out,
    /^\+ deny -> allow {2}\S+ \(in 10\.0\.0\.0\/8\) -> default\/db {2}all traffic\n.*\n\n1 opened, 0 closed/,
  );
});

test("diff evaluates a definition that another directory repeats", async () => {
  const [before, after] = ["a", "b"].map((app) => {
    const directory = cluster(deployment("web"), deployment("db"));
    mkdirSync(join(directory, "base"));
    writeFileSync(join(directory, "base/db.json"), list(dbPolicy("db", { podSelector: { matchLabels: { app } } })));
    return directory;
  });
  assert.equal((await run(`diff --against ${before} --prune -f ${before}`)).code, 0);
  const { code, out } = await run(`diff --against ${before} --prune -f ${after}`);
  assert.doesNotMatch(out, /incomplete/);
  assert.equal(code, 1);
});

/** Returns a {@link cluster} of web and db with further files. */
function repository(files: Readonly<Record<string, string>>): string {
  const directory = cluster(deployment("web"), deployment("db"));
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    writeFileSync(join(directory, path), text);
  }
  return directory;
}

const CHART = { "chart/Chart.yaml": "name: c", "chart/templates/p.yaml": "kind: NetworkPolicy\nspec: {{ .Values.a }}" };
const SELECTS_NOTHING = { matchLabels: { a: "b" }, matchExpressions: [{ key: "a", operator: "DoesNotExist" }] };
const OPEN = list(dbPolicy("open"));

for (const [title, before, after, reason] of [
  ["a chart's template", CHART, { ...CHART, "chart/templates/p.yaml": "kind: NetworkPolicy" }, /change in \S+chart/],
  ["a chart's values", CHART, { ...CHART, "chart/values.yaml": "a: 1" }, /change in \S+chart/],
  ["a chart's helpers", CHART, { ...CHART, "chart/templates/_h.tpl": "x" }, /change in \S+chart/],
  ["a deleted chart", CHART, {}, /change in \S+chart/],
  [
    "a policy next to a chart's policies",
    CHART,
    { ...CHART, "p.json": list(dbPolicy("none", { podSelector: SELECTS_NOTHING })) },
    /policies in \S+chart/,
  ],
  [
    "a policy in a Kustomize directory that is not built",
    {},
    { "k/kustomization.yaml": "resources: [p.json]", "k/p.json": OPEN },
    /change in \S+k\/kustomization\.yaml, \S+k\/p\.json /,
  ],
] as const) {
  test(`diff is incomplete if the change is ${title}`, async () => {
    const base = repository(before);
    assert.equal((await run(`diff --against ${base} --prune -f ${repository(before)}`)).code, 0);
    const { code, out } = await run(`diff --against ${base} --prune -f ${repository(after)}`);
    assert.match(out, reason);
    assert.equal(code, 2);
  });
}

test("diff is incomplete if it adds a policy that only one of the merged deployments has", async () => {
  const base = repository({ "dev/p.json": list(deployment("db"), dbPolicy("open")) });
  assert.equal((await run(`diff --against ${base} -f ${base}`)).code, 0);
  assert.equal((await run(`diff --against ${base} -f -`, OPEN)).code, 2);
});

test("diff splits traffic only at the ports of the two ends", async () => {
  const names = Array.from({ length: 10 }, (_, i) => `w${i}`);
  const policies = names.map((app, i) => ({
    ...dbPolicy(app),
    spec: { podSelector: { matchLabels: { app } }, ingress: [{ ports: [{ port: i < 5 ? 1000 + 2 * i : "http" }] }] },
  }));
  const base = cluster(
    ...names.map((name, i) => deployment(name, {}, [{ name: "http", containerPort: 1000 + 2 * i }])),
  );
  // Each pair has three ranges of TCP ports and four other classes. Splitting at the ports of all policies would
  // take over 4,600 flows instead of about 3,000.
  const { out } = await run(`diff --against ${base} -f - --max-flows 3800`, list(...policies));
  assert.doesNotMatch(out, /incomplete/);
  assert.match(out, /-> default\/w9 {2}TCP \d-1017, 1019-65535/);
});

for (const [apiVersion, kind] of [
  ["apps/v1", "Pod"],
  ["v1", "pod"],
  ["v1", "Pdo"],
  ["core/v1", "Namespace"],
  ["apps.k8s.io/v1", "Deployment"],
  ["apps/v1", "CronJob"],
]) {
  test(`validate rejects ${kind} of ${apiVersion}`, async () => {
    const object = { apiVersion, kind, metadata: { name: "a" }, spec: { containers: [] } };
    const { code, err } = await run("validate -f -", list(deployment("web"), object));
    assert.match(err, /Unknown kind/);
    assert.equal(code, 1);
  });
}

test("Rollouts and DeploymentConfigs stand for their pods", async () => {
  const input = list(
    { ...deployment("web"), apiVersion: "argoproj.io/v1alpha1", kind: "Rollout" },
    { ...deployment("db"), apiVersion: "apps.openshift.io/v1", kind: "DeploymentConfig" },
    { apiVersion: "argoproj.io/v1alpha1", kind: "Rollout", metadata: { name: "b" }, spec: { workloadRef: {} } },
  );
  const { out, err } = await run(`explain -f - -f ${DENY_ALL} ${FLOW}`, input);
  assert.match(out, /^deny/);
  assert.doesNotMatch(err, /error/);
});

test("validate reports a dangling link to a manifest", async () => {
  const directory = repository({});
  symlinkSync("absent", join(directory, "policy.yaml"));
  const { code, err } = await run(`validate -f ${directory}`);
  assert.match(err, /policy\.yaml: Cannot read/);
  assert.equal(code, 1);
});

test("validate reports an error in a pod template at its workload", async () => {
  const { out, err } = await run("validate -f -", list(deployment("web", {}, [{ containerPort: "http" }])));
  assert.equal(out, "1 resource, 1 invalid\n");
  assert.match(
    err,
    /^error: -:1: Deployment default\/web: spec\.template\.spec\.containers\[0\]\.ports\[0\]\.containerPort: /,
  );
});

test("apply and delete use every -f and -n, and write nothing that is assumed", async () => {
  const env = { DATASTORE_TYPE: "file", BULRUSH_DATASTORE_DIR: tempDirectory() };
  const files = `-n shop -f ${DENY_ALL} -f @repeated-file/good.yaml`;
  assert.equal((await run(`apply ${files} -f -`, list(deployment("web")), env)).code, 0);
  const stored = `validate -o ndjson -f ${env.BULRUSH_DATASTORE_DIR}`;
  assert.deepEqual((await run(stored)).out.match(/"namespace":"\w*","name":"[\w-]+"/g), [
    '"namespace":"shop","name":"deny-all"',
    '"namespace":"shop","name":"good"',
  ]);
  assert.equal((await run(`delete ${files}`, "", env)).code, 0);
  assert.match((await run(stored)).err, /Nothing to check/);
  assert.match(
    (await run("apply -n blog -f @missing-namespace/app.yaml", "", env)).err,
    /in namespace "shop", but -n is "blog"/,
  );
});

test("apply writes a policy in a hidden file, and skips the hidden files of other tools", async () => {
  const env = { DATASTORE_TYPE: "file", BULRUSH_DATASTORE_DIR: tempDirectory() };
  const directory = tempDirectory();
  writeFileSync(join(directory, ".open.yaml"), OPEN);
  writeFileSync(join(directory, ".pre-commit-config.yaml"), "repos: []");
  assert.equal((await run(`apply -f ${directory}`, "", env)).code, 0);
  assert.match((await run(`validate -o ndjson -f ${env.BULRUSH_DATASTORE_DIR}`)).out, /"name":"open"/);
});
