import assert from "node:assert/strict";
import { test } from "node:test";
import type { ValidationResult } from "../input/validation.ts";
import { runCli, TESTDATA } from "../testing/run-cli.ts";

const BAD = `${TESTDATA}/bad`;

test("validate prints only a summary and exits with 0 for valid manifests", async () => {
  assert.deepEqual(await runCli(["validate", "-f", `${TESTDATA}/shop`]), {
    code: 0,
    out: "9 resources, all valid\n",
    err: "",
  });
});

test("validate exits 1 and names file, line, resource and field", async () => {
  const { code, out, err } = await runCli(["validate", "-f", BAD]);
  assert.equal(code, 1);
  assert.equal(out, "5 resources, 3 invalid, 1 warning\n");
  const lines = err.trimEnd().split("\n");
  assert.ok(lines.every((line) => line.includes(`: ${BAD}/`)));
  assert.equal(lines.length, 4);
  assert.match(
    lines[0] ?? "",
    /^error: \S+broken\.yaml:1: NetworkPolicy shop\/bad-selector: spec\.selector: Cannot parse selector/,
  );
  assert.match(
    lines[1] ?? "",
    /^error: \S+broken\.yaml:8 \(document 2\): GlobalNetworkSet bad-net: spec\.nets\[0\]: .*"10\.0\.0\.0\/33"/,
  );
  assert.match(err, /^error: \S+unreadable\.yaml:\d+: /m);
  assert.match(err, /^warning: \S+broken\.yaml:13 .*shop\/good: Defined again in \S+twice\.yaml:1,/m);
});

test("validate -o json lists each resource once with all its errors", async () => {
  const { code, out, err } = await runCli(["validate", "-f", BAD, "-o", "json"]);
  assert.equal(code, 1);
  assert.doesNotMatch(err, /^error/m);
  const results = JSON.parse(out) as ValidationResult[];
  assert.deepEqual(
    results.map(({ kind, namespace, name, valid, errors }) => [
      kind,
      namespace,
      name,
      valid,
      errors.map(({ path }) => path),
    ]),
    [
      ["NetworkPolicy", "shop", "bad-selector", false, ["spec.selector"]],
      ["GlobalNetworkSet", "", "bad-net", false, ["spec.nets[0]"]],
      ["NetworkPolicy", "shop", "good", true, []],
      ["", "", "", false, [""]],
      ["NetworkPolicy", "shop", "good", true, []],
    ],
  );
  for (const { errors } of results) for (const { message } of errors) assert.notEqual(message, "");
});

test("validate reads standard input", async () => {
  const manifest = JSON.stringify({
    apiVersion: "projectcalico.org/v3",
    kind: "Tier",
    metadata: { name: "t" },
    spec: { order: "x" },
  });
  const { code, out } = await runCli(["validate", "-f", "-", "-o", "ndjson"], manifest);
  assert.equal(code, 1);
  const result = JSON.parse(out) as ValidationResult;
  assert.deepEqual([result.name, result.file, result.errors[0]?.path], ["t", "-", "spec.order"]);
});

test("validate reports a missing path", async () => {
  const { code, err } = await runCli(["validate", "-f", `${TESTDATA}/nothing-here`]);
  assert.equal(code, 1);
  assert.match(err, /^error: No such file or directory: ".*nothing-here"/);
});

test("validate reports an invalid label once, at the label's line", async () => {
  const manifest =
    "apiVersion: projectcalico.org/v3\nkind: NetworkPolicy\nmetadata:\n  name: p\n  labels:\n    prod: true\n";
  const { code, out, err } = await runCli(["validate", "-f", "-"], manifest);
  assert.deepEqual([code, out], [1, "1 resource, 1 invalid\n"]);
  assert.match(
    err,
    /^error: -:6: NetworkPolicy default\/p: metadata\.labels\.prod: Expected a quoted string, found true$/m,
  );
});

test("validate warns about a likely mistake with a warning code and exits with 0", async () => {
  const manifest = JSON.stringify({
    apiVersion: "projectcalico.org/v3",
    kind: "NetworkPolicy",
    metadata: { name: "p", namespace: "shop" },
    spec: { ingress: [{ action: "Log" }] },
  });
  const text = await runCli(["validate", "-f", "-"], manifest);
  assert.deepEqual([text.code, text.out], [0, "1 resource, all valid, 1 warning\n"]);
  assert.match(
    text.err,
    /^warning: -:1: NetworkPolicy shop\/p: spec\.ingress: All rules only log: .* \[only-log-rules\]\n$/,
  );
  const { code, out } = await runCli(["validate", "-f", "-", "-o", "json"], manifest);
  const [result] = JSON.parse(out) as ValidationResult[];
  assert.deepEqual([code, result?.valid, result?.errors], [0, true, []]);
  const [warning] = result?.warnings ?? [];
  assert.deepEqual([warning?.path, warning?.code], ["spec.ingress", "only-log-rules"]);
});

test("validate does not lint an invalid resource", async () => {
  const manifest = JSON.stringify({
    apiVersion: "projectcalico.org/v3",
    kind: "NetworkPolicy",
    metadata: { name: "p", namespace: "shop" },
    spec: { selector: "a = b", ingress: [{ action: "Log" }] },
  });
  const { code, out } = await runCli(["validate", "-f", "-"], manifest);
  assert.deepEqual([code, out], [1, "1 resource, 1 invalid\n"]);
});

test("validate warns about a lowercase action and exits with 0", async () => {
  const policy = (action: string): string =>
    `apiVersion: projectcalico.org/v3\nkind: NetworkPolicy\nmetadata: {name: p, namespace: shop}\nspec:\n  ingress:\n  - action: ${action}\n`;
  const { code, out, err } = await runCli(["validate", "-f", "-"], policy("allow"));
  assert.deepEqual([code, out], [0, "1 resource, all valid, 1 warning\n"]);
  assert.match(
    err,
    /^warning: -:1: NetworkPolicy shop\/p: spec\.ingress\[0\]\.action: Treated as "Allow"; .*"allow" \[incorrect-case\]\n$/,
  );
  const converted = await runCli(["debug", "convert", "-f", "-"], policy("allow"));
  assert.equal(
    converted.out,
    (await runCli(["debug", "convert", "-f", "-"], policy("Allow"))).out,
    "both spellings must convert alike",
  );
  const bad = await runCli(["validate", "-f", "-"], policy("permit"));
  assert.equal(bad.code, 1, "an unknown action must be an error");
});

test("validate suggests the correct name for a misspelled field", async () => {
  const manifest =
    "apiVersion: projectcalico.org/v3\nkind: NetworkPolicy\nmetadata: {name: p, namespace: shop}\nspec: {selctor: a == 'b', somethingElse: 1}\n";
  const { code, err } = await runCli(["validate", "-f", "-"], manifest);
  assert.equal(code, 1);
  assert.match(err, /spec\.selctor: Unknown field; did you mean "selector"\?/);
  assert.match(err, /spec\.somethingElse: Unknown field; expected one of tier, /);
});

const manifestList = (items: readonly object[]): string => JSON.stringify({ apiVersion: "v1", kind: "List", items });
const selecting = (app: string, name: string, namespace: string): object => ({
  apiVersion: "networking.k8s.io/v1",
  kind: "NetworkPolicy",
  metadata: { name, namespace },
  spec: { podSelector: { matchLabels: { app } } },
});
const validateWith = (policies: readonly object[], ...options: string[]): ReturnType<typeof runCli> =>
  runCli(["validate", "-f", `${TESTDATA}/shop`, "-f", "-", ...options], manifestList(policies));

test("validate does not warn about selectors in namespaces whose workloads are not in the input", async () => {
  const items = ["a", "b", "c"].flatMap((name) => [
    { apiVersion: "v1", kind: "Namespace", metadata: { name } },
    selecting("web", "p", name),
  ]);
  assert.deepEqual(await validateWith(items), { code: 0, out: "15 resources, all valid\n", err: "" });
});

test("validate prints ten warnings of a code, and counts the others", async () => {
  const policies = Array.from({ length: 25 }, (_, i) => selecting("wbe", `p${i}`, "shop"));
  const { code, out, err } = await validateWith(policies);
  assert.deepEqual([code, out], [0, "34 resources, all valid, 25 warnings\n"]);
  assert.equal(err.match(/The selector matches nothing/g)?.length, 10);
  assert.match(err, /^warning: 15 more with this code; .* \[selector-matches-nothing\]$/m);
  const all = JSON.parse((await validateWith(policies, "-o", "json")).out) as ValidationResult[];
  assert.equal(all.flatMap(({ warnings }) => warnings).length, 25);
});

const WARNING_OPTIONS: readonly (readonly [options: string, code: number, err: RegExp])[] = [
  ["--ignore-warning missing-tier,selector-matches-nothing", 0, /^$/],
  ["--fail-on-warning selector-matches-nothing", 1, /^error: Failed because of 1 warning: selector-matches-nothing$/m],
  ["--fail-on-warning missing-tier", 0, /^warning: /],
  ["--warnings-as-errors -o json", 1, /^error: Failed because of 1 warning/m],
  ["--warnings-as-errors --ignore-warning selector-matches-nothing", 0, /^$/],
  [
    "--ignore-warning missing-teir",
    2,
    /Unknown warning code "missing-teir" in --ignore-warning; did you mean "missing-tier"\?/,
  ],
  ["--ignore-warning missing-tier --fail-on-warning missing-tier", 2, /is in both/],
];
for (const [options, code, err] of WARNING_OPTIONS)
  test(`validate ${options} exits with ${code} for a selector that matches nothing`, async () => {
    const result = await validateWith([selecting("wbe", "p", "shop")], ...options.split(" "));
    assert.equal(result.code, code);
    assert.match(result.err, err);
  });

test("validate prints a namespace's usage, warns from 80% of the budget, and fails beyond it", async () => {
  const stdin = JSON.stringify({
    apiVersion: "projectcalico.org/v3",
    kind: "NetworkSet",
    metadata: { name: "feed", namespace: "shop" },
    spec: { nets: ["10.0.1.0/24", "10.0.2.0/24", "10.0.3.0/24", "10.0.4.0/24"] },
  });
  const run = (env: Record<string, string>, ...args: string[]) => runCli(["validate", "-f", "-", ...args], stdin, env);
  const small = await run({});
  assert.doesNotMatch(small.out, /Budget/);
  assert.match((await run({}, "--show-usage")).out, /^Budget of namespace shop: 1 of 24,000 rules, 0 of 4,000 sets/);

  const near = await run({ BULRUSH_BUDGET: "addresses=5" }, "-o", "json");
  assert.equal(near.code, 0);
  assert.partialDeepStrictEqual(JSON.parse(near.out), [
    { warnings: [{ code: "near-budget" }], budget: { used: { addresses: 4 }, limit: { addresses: 5 } } },
  ]);

  const over = await run({ BULRUSH_BUDGET: "addresses=3" });
  assert.equal(over.code, 1);
  assert.match(over.out, / 4 of 3 addresses and ports/);
  assert.match(over.err, /^error: .*NetworkSet shop\/feed: .*\[over-budget\]$/m);
});

test("validate reads a repeated key as kubectl does, and warns", async () => {
  const manifest = "apiVersion: projectcalico.org/v3\nkind: Tier\nmetadata: {name: a}\nspec:\n  order: x\n  order: 1\n";
  const { code, err } = await runCli(["validate", "-f", "-"], manifest);
  assert.match(err, /^warning: .*:6: .*The key "order" is repeated/);
  assert.equal(code, 0);
});
