import assert from "node:assert/strict";
import { test } from "node:test";
import type { ReportedFlow } from "@bulrush/proto";
import type { DeniedFlowView } from "@bulrush/proto/admin";
import { waitFor } from "@bulrush/testkit";
import { runCli } from "../testing/run-cli.ts";
import { runTypha } from "../testing/running-typha.ts";
import { formatLocalFlow } from "./format-flow.ts";

function pod(namespace: string, name: string, nodeName: string, podIP: string): string {
  return JSON.stringify({
    apiVersion: "v1",
    kind: "Pod",
    metadata: { namespace, name },
    spec: { nodeName, containers: [{ name: "c", image: "i" }] },
    status: { phase: "Running", podIP },
  });
}

const FILES = { "web.json": pod("shop", "web-1", "a", "10.0.0.1"), "job.json": pod("batch", "job", "b", "10.0.0.2") };
const DENIED: ReportedFlow = {
  verdict: "deny",
  direction: "ingress",
  source: "10.0.0.2",
  destination: "10.0.0.1",
  protocol: "tcp",
  tier: "default",
  policy: "np/shop/web",
  rule: "rule 0",
  packets: 3,
  port: 80,
};

test("flows names both workloads and the rule, and applies filters", async (t) => {
  const typha = await runTypha(t, FILES);
  const run = (...argv: string[]) => runCli(["flows", "--admin", typha.admin, ...argv]);
  const disabled = await run("-A");
  assert.equal(disabled.code, 1);
  assert.match(disabled.err, /agent\.flowLogs=true/);

  const agent = typha.connectAgent("a");
  agent.reportFlows([DENIED, { ...DENIED, verdict: "log", source: "192.0.2.7", policy: "gnp/audit", port: 443 }], 0);
  await waitFor("the flows arrive", async () => assert.equal((await run("-A")).code, 0));
  assert.match(
    (await run("-n", "batch")).out,
    /^\S+ denied ingress batch\/job \(10.0.0.2\) -> shop\/web-1 \(10.0.0.1:80\) tcp on a by tier default np\/shop\/web rule 0 \(3 packets\)\n$/,
  );
  assert.match((await run()).err, /No flows found in namespace default\. Use -A to list 2/);
  const cases: readonly [argv: string, ports: readonly number[]][] = [
    ["-n shop", [80, 443]],
    ["--to shop/web", [80, 443]],
    ["--to shop/we", []],
    ["--from shop/web", []],
    ["-A --pod job", [80]],
    ["--from 192.0.2.0/24", [443]],
    ["--from 10.0.0.2", [80]],
    ["-A --port 443 --port 1", [443]],
    ["-A --policy audit", [443]],
    ["--policy shop/web --verdict log", []],
    ["--node a --verdict deny", [80]],
    ["--node b", []],
  ];
  for (const [argv, ports] of cases) {
    const lines = (await run(...argv.split(" "), "-o", "json")).out.split("\n").slice(0, -1);
    assert.deepEqual(
      lines.map((line) => (JSON.parse(line) as DeniedFlowView).port),
      ports,
      argv,
    );
  }
  assert.equal((await run("--port", "http")).code, 2);
});

test("flows shows the name that a denied pod resolved, without its control characters", async (t) => {
  const typha = await runTypha(t, FILES);
  const flow = { ...DENIED, direction: "egress", resolved: { name: "api.example.com", reason: "the reason" } } as const;
  typha.connectAgent("b").reportFlows([flow], 0);
  await waitFor("the flow arrives", async () => {
    const { out } = await runCli(["flows", "--admin", typha.admin, "-A"]);
    assert.match(out, / \[api\.example\.com: the reason\]\n$/);
  });
  const local = { ...flow, atMs: 0, endpoint: "", interfaceName: "", resolved: { name: "\x1b[2J\n", reason: "r" } };
  assert.match(formatLocalFlow(local), / \[\\u001b\[2J\\u000a: r\]$/);
});
