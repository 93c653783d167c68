import assert from "node:assert/strict";
import { mkdtempSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { tempDirectory } from "@bulrush/testkit";
import { runCli } from "../testing/run-cli.ts";

const root = tempDirectory();

function write(...items: readonly object[]): string {
  const directory = mkdtempSync(join(root, "input-"));
  writeFileSync(join(directory, "all.json"), JSON.stringify({ apiVersion: "v1", kind: "List", items }));
  return directory;
}

function object(apiVersion: string, kind: string, name: string, fields: object, labels: object = {}): object {
  return { apiVersion, kind, metadata: { name, namespace: "shop", labels }, ...fields };
}

const CONTAINERS = [
  {
    name: "c",
    ports: [
      { name: "sql", containerPort: 1, protocol: "UDP" },
      { name: "sql", containerPort: 5432 },
    ],
  },
];

function deployment(name: string, app = name): object {
  const template = { metadata: { labels: { name, app } }, spec: { containers: CONTAINERS } };
  return object("apps/v1", "Deployment", name, { spec: { selector: { matchLabels: { name } }, template } });
}

function service(spec: object = {}): object {
  const ports = [{ port: 80, targetPort: "sql" }];
  return object("v1", "Service", "db", { spec: { clusterIP: "10.96.7.7", selector: { app: "db" }, ports, ...spec } });
}

const TO_SERVICE = object("projectcalico.org/v3", "NetworkPolicy", "to-db", {
  spec: { selector: "app == 'web'", egress: [{ action: "Allow", destination: { services: { name: "db" } } }] },
});
const APP = [deployment("web"), deployment("db"), deployment("cache"), TO_SERVICE];

async function verdictOf(path: string, from: string, to: string, port: number): Promise<unknown> {
  const flow = JSON.stringify({ from, to, protocol: "tcp", port });
  const { out } = await runCli(["explain", "-f", path, "--flows", "-"], flow);
  const { verdict, error } = JSON.parse(out) as Record<string, unknown>;
  return verdict ?? error;
}

test("a rule that names a Service matches the pods and target ports that the Service selects", async () => {
  const path = write(...APP, service());
  assert.equal(await verdictOf(path, "shop/web", "shop/db", 5432), "allow");
  assert.equal(await verdictOf(path, "shop/web", "shop/db", 80), "deny");
  assert.equal(await verdictOf(path, "shop/web", "shop/cache", 5432), "deny");
});

test("explain and test resolve a Service's DNS name and cluster IP", async () => {
  const path = write(...APP, service());
  for (const to of ["db.shop.svc.cluster.local", "10.96.7.7"]) {
    const { out } = await runCli([
      "explain",
      "-f",
      path,
      "--from",
      "shop/web",
      "--to",
      to,
      "--port",
      "80",
      "-o",
      "json",
    ]);
    const expected = { verdict: "allow", service: "shop/db", egress: { policy: "NetworkPolicy/shop/to-db" } };
    assert.partialDeepStrictEqual(JSON.parse(out), expected);
    const tests = join(root, "tests.yaml");
    writeFileSync(tests, JSON.stringify({ tests: [{ from: "shop/web", to, port: 80, expect: "deny" }] }));
    assert.equal((await runCli(["test", tests, "-f", path])).code, 1);
  }
});

test("malformed Services and pods are reported and get no backends", async () => {
  for (const bad of [7, [null], { a: 1 }]) {
    const pod = object("v1", "Pod", "bad", { spec: { containers: bad }, status: { podIPs: bad } }, { app: "db" });
    for (const extra of [[service({ selector: bad, ports: bad })], [service(), pod]])
      assert.equal((await runCli(["validate", "-f", write(...APP, ...extra)])).code, 1);
  }
});

test("diff follows a change to a Service's selector, its target port or a pod's labels", async () => {
  const running = (name: string, podIP: string): object => {
    const fields = { spec: { nodeName: "n", containers: CONTAINERS }, status: { podIP } };
    return object("v1", "Pod", `${name}-abc-defgh`, fields, { name, app: name });
  };
  const slice = {
    addressType: "IPv4",
    endpoints: [{ addresses: ["10.0.0.2"] }],
    ports: [{ name: "", port: 5432, protocol: "TCP" }],
  };
  const cluster = write(
    { apiVersion: "v1", kind: "Namespace", metadata: { name: "shop" } },
    ...["web", "db", "cache"].map((name, i) => running(name, `10.0.0.${i + 1}`)),
    object("discovery.k8s.io/v1", "EndpointSlice", "db-x", slice, { "kubernetes.io/service-name": "db" }),
    object("v1", "ServiceAccount", "default", {}),
    TO_SERVICE,
    service(),
  );
  const env = { DATASTORE_TYPE: "file", BULRUSH_DATASTORE_DIR: cluster };
  for (const baseline of [["--against", write(...APP, service())], ["--live"]])
    for (const [change, code] of [
      [service(), 0],
      [deployment("db"), 0],
      // The known pods have both labels, but another pod may have only one.
      [service({ selector: { name: "db" } }), 1],
      [service({ selector: { app: "cache" } }), 1],
      [service({ ports: [{ port: 80 }] }), 1],
      [deployment("cache", "db"), 1],
      [deployment("db", "old"), 1],
    ] as const) {
      const result = await runCli(["diff", ...baseline, "-f", write(change)], "", env);
      assert.equal(result.code, code, JSON.stringify({ baseline, change, result }));
    }
  const pruned = await runCli(["diff", "--live", "--prune", "-f", write(...APP, service())], "", env);
  assert.equal(pruned.code, 0, pruned.out);
});
