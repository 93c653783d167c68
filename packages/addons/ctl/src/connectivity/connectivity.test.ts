import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import type { Connectivity } from "@bulrush/analysis";
import { runCli, TESTDATA } from "../testing/run-cli.ts";
import { connectivityMermaid } from "./mermaid.ts";

const SHOP = join(TESTDATA, "shop");

test("connectivity prints a table for manifests and for a datastore", async () => {
  const { code, out } = await runCli(["connectivity", "-f", SHOP, "--from", "shop/web"]);
  assert.equal(code, 0);
  assert.equal(
    out,
    `FROM       TO                                    TRAFFIC
shop/web   0.0.0.0/0 except 169.254.169.254/32   all traffic
shop/web   other/agent (host network)            all traffic
shop/web   other/guest                           all traffic
shop/web   shop/db                               TCP 5432
`,
  );
  const env = { DATASTORE_TYPE: "file", BULRUSH_DATASTORE_DIR: SHOP };
  const live = await runCli(["connectivity", "--live", "-A", "--from", "shop/web"], "", env);
  assert.equal(live.out, out.replace(/.*host network.*\n/, ""));
});

test("connectivity matches a host-network pod by its node's address, not by its labels", async () => {
  const allowedFrom = async (peer: object): Promise<string> => {
    const policy = {
      apiVersion: "networking.k8s.io/v1",
      kind: "NetworkPolicy",
      metadata: { name: "agent", namespace: "shop" },
      spec: { podSelector: { matchLabels: { app: "db" } }, ingress: [{ from: [peer], ports: [{ port: 9187 }] }] },
    };
    const argv = ["connectivity", "-f", SHOP, "-f", "-", "--from", "other/agent", "--to", "shop/db"];
    const { out, err } = await runCli(argv, JSON.stringify(policy));
    return out + err;
  };
  assert.match(await allowedFrom({ namespaceSelector: {} }), /No connections are allowed/);
  assert.match(
    await allowedFrom({ ipBlock: { cidr: "192.168.0.0/24" } }),
    /agent \(host network\) +shop\/db +TCP 9187/,
  );
});

test("connectivity lists a KubeVirt VirtualMachine as a workload", async () => {
  const machine = {
    apiVersion: "kubevirt.io/v1",
    kind: "VirtualMachine",
    metadata: { name: "legacy", namespace: "shop" },
    spec: { template: { metadata: { labels: { app: "web" } }, spec: { domain: { devices: {} } } } },
  };
  const { out } = await runCli(["connectivity", "-f", SHOP, "-f", "-", "--to", "shop/db"], JSON.stringify(machine));
  assert.match(out, /^shop\/legacy +shop\/db +TCP 5432$/m);
});

test("connectivity -o json gives exact port ranges", async () => {
  const { out } = await runCli(["connectivity", "-f", SHOP, "--to", "shop/db", "-o", "json"]);
  assert.deepEqual(
    (JSON.parse(out) as Connectivity).connections.map(({ from, traffic }) => [from, traffic]),
    [["shop/web", [{ protocol: "tcp", ports: [{ first: 5432, last: 5432 }] }]]],
  );
});

test("connectivity -o mermaid draws a subgraph per namespace", async () => {
  const { out } = await runCli(["connectivity", "-f", SHOP, "-n", "shop", "--to", "shop/db", "-o", "mermaid"]);
  assert.equal(
    out,
    `flowchart LR
  subgraph s0["shop"]
    n0["db"]
    n1["web"]
  end
  n1 -->|"TCP 5432"| n0
`,
  );
});

test("Mermaid labels cannot contain syntax", () => {
  const id = '"]\nclick n0 "x" <b>`%%{init}%% #1; direction TB';
  const text = connectivityMermaid({ peers: [{ id, kind: "host" }], connections: [], incomplete: [] });
  const label = /^flowchart LR\n {2}n0\(\["((?:[\w ]|#\d+;)+)"\]\)\n$/.exec(text)?.[1] ?? "";
  assert.doesNotMatch(label, /direction /);
  assert.equal(
    label.replaceAll(/#(\d+);/g, (_, code) => String.fromCodePoint(Number(code))),
    id,
  );
});

test("connectivity fails instead of printing an empty or partial result as if it were whole", async () => {
  const rows: readonly (readonly [argv: readonly string[], code: number, err: RegExp])[] = [
    [["-f", join(SHOP, "policy.yaml")], 1, /Nothing to check/],
    [["-f", SHOP, "-n", "shopp"], 1, /Namespace "shopp" has no workloads; did you mean "shop"/],
    [["-f", SHOP, "--to", "shop/bd"], 1, /is named "shop\/bd"/],
    [["-f", SHOP, "--max-connections", "2"], 1, /incomplete: the limit of 2 connections/],
    [["-f", SHOP, "-f", "-"], 1, /incomplete: 1 resource failed validation/],
    [["-f", SHOP, "-n", "shop", "-A"], 2, /mutually exclusive/],
    [["-f", SHOP, "--group-by", "pod"], 2, /--group-by pod is not one of/],
  ];
  for (const [argv, code, err] of rows) {
    const result = await runCli(["connectivity", ...argv], 'kind: "open\n');
    assert.equal(result.code, code, argv.join(" "));
    assert.match(result.err, err);
  }
});
