import assert from "node:assert/strict";
import { cpSync, mkdtempSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { tempDirectory } from "@bulrush/testkit";
import { type CliResult, runCli, spawnCli, TESTDATA } from "../testing/run-cli.ts";

const TESTS = join(TESTDATA, "policy-tests");
const SHOP = join(TESTDATA, "shop");
const root = tempDirectory();

/** Runs `bulrushctl test` with the given test file contents against the shop fixture. */
function run(tests: string, ...argv: readonly string[]): Promise<CliResult> {
  const file = join(mkdtempSync(join(root, "t")), "tests.yaml");
  writeFileSync(file, tests);
  return runCli(["test", file, ...(argv.includes("--live") ? [] : ["-f", SHOP]), ...argv]);
}

/** Returns a test file with one flow, from the web pod to the database, and the given expectation. */
const webToDb = (expectation: string): string =>
  `tests: [{ name: t, from: shop/web, to: shop/db, port: 5432, ${expectation} }]`;

test("test passes using the manifests listed in the test file", async () => {
  const { code, out, err } = await spawnCli(["test", join(TESTS, "shop.yaml")]);
  assert.deepEqual([code, err], [0, ""]);
  assert.match(out, /^pass {2}other clients cannot reach the database \(4 flows\)$/m);
  assert.match(out, /^pass {2}shop\/web -> shop\/db TCP 22: deny$/m, "an unnamed test must be named after its flow");
  assert.match(out, /^4 tests, 8 flows: 4 passed, 0 failed$/m);
});

test("test prints the expected verdict, actual verdict and deciding rule of a failure", async () => {
  const { code, out } = await runCli(["test", join(TESTS, "failing.yaml")]);
  assert.equal(code, 1);
  assert.equal(
    out,
    `FAIL  guests reach the database
      other/guest -> shop/db  TCP 5432
        - expected verdict: allow
        + actual   verdict: deny
        - expected ingress: allow
        + actual   ingress: deny
        - expected ingress by: shop/db-only-from-web
        + actual   ingress by: NetworkPolicy shop/db-only-from-web (no rule allows it)
        egress: allow by GlobalNetworkPolicy/no-metadata egress[1] (tier default)
          GlobalNetworkPolicy/no-metadata egress[1] allows it
          defined at ${join(TESTS, "../shop/policy.yaml")}:12, spec.egress[1]
          without it: deny by the end of tier default
        ingress: deny by NetworkPolicy shop/db-only-from-web (no rule allows it)
          shop/db is isolated for ingress by NetworkPolicy shop/db-only-from-web, and no ingress rule allows this flow
          NetworkPolicy shop/db-only-from-web selects it at ${join(TESTS, "../shop/policy.yaml")}:2, spec.podSelector
          NetworkPolicy shop/db-only-from-web ingress[0] allows TCP port 5432, but only from pods with app=web in namespace shop; other/guest is in namespace other and has app=guest
          to allow it, add this rule to a NetworkPolicy that selects the pod:
            - {from: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: other}}, podSelector: {matchLabels: {app: guest}}}], ports: [{protocol: TCP, port: 5432}]}
FAIL  an unknown pod
      shop/wbe -> shop/db  TCP 5432
        cannot be evaluated: Unknown pod "shop/wbe"; did you mean "shop/web"?
pass  the web reaches its database

3 tests, 3 flows: 1 passed, 2 failed
`,
  );
});

test("test -o json has each flow with its verdict and differences", async () => {
  const { code, out } = await runCli(["test", join(TESTS, "failing.yaml"), "-o", "json"]);
  assert.equal(code, 1);
  interface Report {
    readonly passed: number;
    readonly failed: number;
    readonly tests: readonly {
      readonly name: string;
      readonly line: number;
      readonly passed: boolean;
      readonly flows: readonly {
        readonly verdict?: string;
        readonly error?: string;
        readonly differences: readonly object[];
      }[];
    }[];
  }
  const report = JSON.parse(out) as Report;
  assert.deepEqual([report.passed, report.failed], [1, 2]);
  assert.deepEqual(
    report.tests.map(({ name, line, passed }) => [name, line, passed]),
    [
      ["guests reach the database", 3, false],
      ["an unknown pod", 10, false],
      ["the web reaches its database", 15, true],
    ],
  );
  assert.equal(report.tests[0]?.flows[0]?.verdict, "deny");
  const [first] = report.tests[0]?.flows[0]?.differences ?? [];
  assert.deepEqual(first, { field: "verdict", expected: "allow", actual: "deny" });
  assert.match(report.tests[1]?.flows[0]?.error ?? "", /Unknown pod/);
});

test("test -o junit reports failures and escapes test names", async () => {
  const name = JSON.stringify('a <b> & "c" \u0001');
  const tests = `tests:
- { name: ${name}, from: shop/web, to: shop/db, port: 5432, expect: deny }
- { name: fine, from: shop/web, to: shop/db, port: 5432, expect: allow }
`;
  const { code, out } = await run(tests, "-o", "junit");
  assert.equal(code, 1);
  assert.match(out, /^<\?xml version="1\.0" encoding="UTF-8"\?>\n<testsuites tests="2" failures="1" errors="0">/);
  assert.match(out, /<testcase name="a &lt;b&gt; &amp; &quot;c&quot; \?" classname="[^"]+">/);
  assert.match(out, /^at .+:2<\/failure>$/m);
  assert.match(out, /<failure message="1 flow not as expected">shop\/web -&gt; shop\/db {2}TCP 5432\n/);
  assert.match(out, /<testcase name="fine" [^>]*\/>/);
});

const EXPECTATION_CASES: readonly (readonly [expectation: string, passes: boolean])[] = [
  ["by: KubernetesNetworkPolicy/shop/db-only-from-web", true],
  ["by: shop/db-only-from-web", true],
  ["by: db-only-from-web", true],
  ["by: only-from-web", false],
  ['by: "shop/db-only-from-web ingress[0]"', true],
  ['by: "shop/db-only-from-web ingress[1]"', false],
  ['by: "shop/db-only-from-web egress[0]"', false],
  ['by: "GlobalNetworkPolicy/no-metadata egress[1] (tier default)"', true],
  // The notation of version 0.2
  ['by: "ingress rule 1 of NetworkPolicy shop/db-only-from-web"', true],
  ['by: "ingress rule 2 of NetworkPolicy shop/db-only-from-web"', false],
  ['by: "ingress rule 1 of shop/db-only-from-web"', false],
  ['by: "ingress rule 01 of NetworkPolicy shop/db-only-from-web"', false],
  ['by: "egress rule 2 of GlobalNetworkPolicy/no-metadata"', false],
  ['by: "NetworkPolicy shop/db-only-from-web, rule 0 (tier default)"', true],
  ['by: "shop/db-only-from-web, rule 0"', true],
  ['by: "shop/db-only-from-web, rule 1"', false],
  ['by: "GlobalNetworkPolicy/no-metadata, rule 1 (tier default)"', true],
  ['by: "GlobalNetworkPolicy/no-metadata, rule 1 (tier security)"', false],
  ['by: "shop/db-only-from-web (tier default)"', true],
  ['by: "shop/db-only-from-web (tier defaul)"', false],
  ['ingress: { by: "db-only-from-web ingress[0] (tier platform)" }', false],
  ["by: tier default", false],
  ["egress: allow", true],
  ["egress: deny", false],
  ["egress: { by: no-metadata }", true],
  ["ingress: { by: no-metadata }", false],
  ["ingress: { expect: allow, by: shop/db-only-from-web }", true],
  ["staged: allow", true],
  ["staged: deny", false],
];
for (const [expectation, passes] of EXPECTATION_CASES)
  test(`test ${passes ? "passes" : "fails"} ${expectation}`, async () => {
    assert.equal((await run(webToDb(expectation))).code, passes ? 0 : 1);
  });

test('"NAME, rule N" counts converted rules, and "NAME ingress[N]" counts those of the manifest', async () => {
  // Each of the two peers becomes a rule, so the second peer is rule 1 of ingress[0].
  const policy = join(root, "two-peers.yaml");
  const from = [{ ipBlock: { cidr: "192.0.2.0/24" } }, { ipBlock: { cidr: "198.51.100.0/24" } }];
  const header = { apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy" };
  const spec = { podSelector: {}, ingress: [{ from }] };
  writeFileSync(policy, JSON.stringify({ ...header, metadata: { name: "p", namespace: "shop" }, spec }));
  const exitCodes = { "p, rule 1": 0, "p, rule 0": 1, "p ingress[0]": 0, "p ingress[1]": 1 };
  for (const [by, code] of Object.entries(exitCodes)) {
    const tests = `tests: [{ from: 198.51.100.1, to: shop/db, port: 80, by: "${by}" }]`;
    assert.equal((await run(tests, "-f", policy)).code, code, by);
  }
});

const INVALID_TEST_FILES: readonly (readonly [title: string, tests: string, err: RegExp])[] = [
  ["an unknown field", webToDb("expct: allow"), /tests\.yaml:1: unknown field "expct"; did you mean "expect"\?/],
  ["a test without expectations", webToDb("protocol: tcp"), /the test expects nothing/],
  ["an invalid verdict", webToDb("expect: maybe"), /"maybe" is neither allow nor deny/],
  [
    "an invalid field on a later line",
    "tests:\n- from: a/b\n  to: a/b\n  ingress:\n    by: 7",
    /tests\.yaml:5: .* \(at tests\[0\]\.ingress\.by\)/,
  ],
  ["a missing destination", "tests: [{ from: a/b, expect: deny }]", /missing required field "to"/],
  ["both port and ports", webToDb("ports: [1], expect: allow"), /"port" and "ports"/],
  ["a file without tests", "manifests: [x]", /no tests/],
  ["malformed YAML", "tests: [", /tests\.yaml:1: /],
  [
    "too many flows",
    `tests: [{ from: a/b, to: a/b, ports: [${Array.from({ length: 10_001 }, (_, i) => i + 1).join()}], expect: deny }]`,
    /10001 flows; at most 10000/,
  ],
];
for (const [title, tests, err] of INVALID_TEST_FILES)
  test(`test rejects ${title}, with exit code 2`, async () => {
    const result = await run(tests);
    assert.deepEqual([result.code, result.out], [2, ""]);
    assert.match(result.err, err);
  });

test("test exits with 2 for usage errors and missing files", async () => {
  const noManifests = join(root, "no-manifests.yaml");
  writeFileSync(noManifests, webToDb("expect: allow"));
  const rows: readonly (readonly [argv: readonly string[], err: RegExp])[] = [
    [["test"], /Specify exactly one test file/],
    [["test", join(root, "none.yaml")], /Cannot read/],
    [["test", noManifests], /Nothing to test/],
    [["test", noManifests, "-f", join(root, "nowhere")], /nowhere/],
  ];
  for (const [argv, err] of rows) {
    const result = await runCli(argv);
    assert.equal(result.code, 2, argv.join(" "));
    assert.match(result.err, err);
  }
});

const BROKEN = 'kind: "open\n';
const UNKNOWN_KIND = `apiVersion: projectcalico.org/v3
kind: NetworkPolice
metadata: { name: closed, namespace: shop }
spec: { selector: all() }
`;
const INVALID_MANIFESTS: readonly (readonly [title: string, manifest: string, err: RegExp])[] = [
  ["an unknown kind", UNKNOWN_KIND, /Cannot run the tests: 1 resource failed validation$/m],
  ["malformed YAML", BROKEN, /Cannot run the tests: 1 resource failed validation$/m],
  [
    "an unknown kind and malformed YAML",
    `${UNKNOWN_KIND}---\n${BROKEN}`,
    /Cannot run the tests: 2 resources failed validation$/m,
  ],
];
for (const [title, manifest, err] of INVALID_MANIFESTS)
  test(`test exits with 2 without running tests when a manifest has ${title}`, async () => {
    const dir = mkdtempSync(join(root, "invalid"));
    writeFileSync(join(dir, "policy.yaml"), manifest);
    const named = join(dir, "tests.yaml");
    writeFileSync(named, `manifests: [${JSON.stringify(SHOP)}, policy.yaml]\n${webToDb("expect: allow")}`);
    const results = [
      await run(webToDb("expect: allow"), "-f", join(dir, "policy.yaml")),
      await runCli(["test", named, "-o", "junit"]),
    ];
    for (const result of results) {
      assert.deepEqual([result.code, result.out], [2, ""]);
      assert.match(result.err, err);
    }
  });

test("test --live runs despite an invalid resource in the datastore", async () => {
  const dir = mkdtempSync(join(root, "live"));
  cpSync(SHOP, dir, { recursive: true });
  writeFileSync(join(dir, "unknown.yaml"), UNKNOWN_KIND);
  const file = join(root, "live-invalid.yaml");
  writeFileSync(file, webToDb("expect: allow"));
  const env = { DATASTORE_TYPE: "file", BULRUSH_DATASTORE_DIR: dir };
  assert.equal((await runCli(["test", file, "--live"], "", env)).code, 0);
});

test("test evaluates each backend of a Service", async () => {
  const path = join(root, "service.json");
  const service = {
    apiVersion: "v1",
    kind: "Service",
    metadata: { name: "db", namespace: "shop" },
    spec: { clusterIP: "10.96.0.9", ports: [{ port: 5432 }] },
  };
  const slice = {
    apiVersion: "discovery.k8s.io/v1",
    kind: "EndpointSlice",
    metadata: { name: "db-1", namespace: "shop", labels: { "kubernetes.io/service-name": "db" } },
    addressType: "IPv4",
    endpoints: [{ addresses: ["10.0.2.1"] }, { addresses: ["10.0.2.9"] }],
    ports: [{ port: 5432, protocol: "TCP" }],
  };
  writeFileSync(path, JSON.stringify({ apiVersion: "v1", kind: "List", items: [service, slice] }));
  const tests = `tests:
- { from: shop/web, to: "service:shop/db", port: 5432, expect: allow }
- { from: other/guest, to: "service:shop/db", port: 5432, expect: deny }
- { from: shop/web, to: "service:shop/none", port: 5432, expect: allow }
`;
  const { code, out } = await run(tests, "-f", path);
  assert.equal(code, 1);
  assert.match(out, /^pass {2}shop\/web -> service:shop\/db TCP 5432: allow \(2 flows\)$/m);
  assert.match(
    out,
    /^FAIL {2}other\/guest -> service:shop\/db/m,
    "the backend that is not a known pod must be allowed",
  );
  assert.match(out, /other\/guest -> 10\.0\.2\.9 {2}TCP 5432\n {8}- expected verdict: deny/);
  assert.match(out, /cannot be evaluated: Unknown service "shop\/none"/);
});

test("test --live reads the configured datastore", async () => {
  const file = join(root, "live.yaml");
  writeFileSync(file, webToDb("expect: allow, by: shop/db-only-from-web"));
  const env = { DATASTORE_TYPE: "file", BULRUSH_DATASTORE_DIR: SHOP };
  assert.equal((await runCli(["test", file, "--live"], "", env)).code, 0);
});
