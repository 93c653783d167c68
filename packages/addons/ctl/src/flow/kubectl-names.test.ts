import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { tempDirectory } from "@bulrush/testkit";
import { runCli, TESTDATA } from "../testing/run-cli.ts";

const SHOP = join(TESTDATA, "shop");
const directory = tempDirectory();

function write(name: string, value: object): string {
  writeFileSync(join(directory, name), JSON.stringify(value));
  return join(directory, name);
}

const pod = (metadata: object, podIP: string): object => ({
  apiVersion: "v1",
  kind: "Pod",
  metadata,
  spec: { nodeName: "node-1", containers: [{ name: "c" }] },
  status: { phase: "Running", podIP },
});

const MORE = write("more.json", {
  apiVersion: "v1",
  kind: "List",
  items: [
    {
      apiVersion: "v1",
      kind: "Service",
      metadata: { name: "db", namespace: "shop" },
      spec: { selector: { app: "db" }, ports: [{ name: "sql", port: 15432, targetPort: 5432 }] },
    },
    pod(
      { name: "api-5d4f-x7k2p", generateName: "api-5d4f-", namespace: "shop", labels: { "pod-template-hash": "5d4f" } },
      "10.0.1.7",
    ),
    pod({ name: "db", namespace: "service" }, "10.0.1.8"),
  ],
});

const CASES: readonly (readonly [argv: string, expected: string | RegExp])[] = [
  ["-n shop --from web --to db --port 5432", "allow  shop/web -> shop/db  TCP 5432"],
  ["--from shop/web --to db --port 5432", "allow  shop/web -> shop/db  TCP 5432"],
  ["-n shop --from pod/web --to svc/db --port sql", /^allow {2}shop\/web -> .* TCP 5432$/],
  ["-n shop --from web --to db --port 15432", /^allow {2}shop\/web -> .* TCP 5432$/],
  ["-n shop --from deploy/api --to deployment.apps/db --port 5432", "deny  shop/api-5d4f-x7k2p -> shop/db  TCP 5432"],
  ["-n shop --from other/guest --to web --port http", "allow  other/guest -> shop/web  TCP 80"],
  ["-n shop --from web --to service/db --port 22", "allow  shop/web -> service/db  TCP 22"],
  ["-n shop --from web --to example.com --port 443", "allow  shop/web -> example.com  TCP 443"],
  [
    "-n shop --from db --to web --port htpp",
    'error: Pod "shop/web" has no TCP port named "htpp"; it has TCP 80 (http)',
  ],
  ["-n shop --from db --to wbe --port 80", 'error: Unknown pod "shop/wbe"; did you mean "shop/web"?'],
];

for (const [argv, expected] of CASES)
  test(`explain ${argv} resolves the names as kubectl does`, async () => {
    const { out, err } = await runCli(["explain", "-f", SHOP, "-f", MORE, ...argv.split(" ")]);
    const line = out.split("\n")[0] || (err.trimEnd().split("\n").at(-1) ?? "");
    if (typeof expected === "string") assert.equal(line, expected);
    else assert.match(line, expected);
  });

test("test files and --flows accept the same names", async () => {
  const flow = { from: "web", to: "svc/db", protocol: "tcp", port: "sql" };
  const input = ["-n", "shop", "-f", SHOP, "-f", MORE];
  const tests = [
    { ...flow, expect: "allow", by: "NetworkPolicy shop/db-only-from-web ingress[0]" },
    { from: "db", to: "pod/web", port: "http", ingress: { expect: "allow", by: "default" } },
  ];
  assert.match((await runCli(["test", write("tests.json", { tests }), ...input])).out, /2 passed, 0 failed/);
  const { out } = await runCli(["explain", ...input, "--flows", "-"], JSON.stringify(flow));
  assert.partialDeepStrictEqual(JSON.parse(out), { ...flow, verdict: "allow", service: "shop/db" });
});
