import assert from "node:assert/strict";
import { test } from "node:test";
import { runCli, TESTDATA } from "../testing/run-cli.ts";

interface Kv {
  readonly key: string;
  readonly value: unknown;
}

test("convert prints one key-value pair per line, sorted by key", async () => {
  const { code, out } = await runCli(["debug", "convert", "-f", `${TESTDATA}/shop`]);
  assert.equal(code, 0);
  const kvs = out
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line) as Kv);
  const keys = kvs.map(({ key }) => key);
  assert.deepEqual(
    keys,
    keys.toSorted((a, b) => (a < b ? -1 : 1)),
  );
  const db = kvs.find(({ key }) => key === "/calico/v1/host/node-2/workload/k8s/shop%2fdb/endpoint/eth0");
  const endpoint = db?.value as { ipv4_nets: string[]; labels: Record<string, string> } | undefined;
  assert.deepEqual([endpoint?.ipv4_nets, endpoint?.labels["app"]], [["10.0.2.1/32"], "db"]);
  assert.ok(keys.includes("/calico/v1/policy/KubernetesNetworkPolicy/shop/db-only-from-web"));
  // Completed pods and host-network pods do not become workload endpoints.
  assert.ok(!keys.some((key) => key.includes("shop%2fjob") || key.includes("other%2fagent")));
});

test("convert prints the same data as ndjson, json and yaml", async () => {
  const [ndjson, json, yaml] = await Promise.all(
    ["ndjson", "json", "yaml"].map((format) => runCli(["debug", "convert", "-f", `${TESTDATA}/shop`, "-o", format])),
  );
  assert.deepEqual(
    JSON.parse(json?.out ?? ""),
    ndjson?.out
      .trimEnd()
      .split("\n")
      .map((line) => JSON.parse(line) as unknown),
  );
  assert.match(yaml?.out ?? "", /^- key: \/calico\/v1\/Ready\n {2}value: true$/m);
});

test("convert reports an invalid policy and prints its fail-closed fallback", async () => {
  const { code, out, err } = await runCli(["debug", "convert", "-f", `${TESTDATA}/bad`]);
  assert.equal(code, 1);
  assert.match(err, /NetworkPolicy shop\/bad-selector/);
  assert.match(out, /"key":"\/calico\/v1\/policy\/NetworkPolicy\/shop\/bad-selector"/);
  const line = out.split("\n").find((text) => text.includes("shop/bad-selector")) ?? "{}";
  const { value } = JSON.parse(line) as { value: { inbound_rules: unknown[] } };
  // The allow rule is dropped because an invalid policy must fail closed.
  assert.deepEqual(value.inbound_rules, []);
});

test("convert names interfaces by FELIX_INTERFACEPREFIX, as Typha does", async () => {
  const pod = JSON.stringify({
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name: "search-2", namespace: "shop" },
    spec: { nodeName: "n", containers: [{ name: "main" }] },
    status: { phase: "Running", podIPs: [{ ip: "10.0.0.1" }] },
  });
  const { code, out } = await runCli(["debug", "convert", "-f", "-"], pod, { FELIX_INTERFACEPREFIX: "eni,tap,lxc" });
  assert.equal(code, 0);
  assert.ok(out.includes('"eni07f0b75eb78"'), out);
});
