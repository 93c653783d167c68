import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { join } from "node:path";

export const MAIN: string = join(import.meta.dirname, "main.ts");
/** Only catches a hung demo. It exceeds the demo's own timeouts, whose errors name the step that failed. */
export const DEMO_TIMEOUT_MS = 480_000;

interface DemoFlow {
  readonly from: string;
  readonly to: string;
  readonly protocol: string;
  readonly port: number;
  readonly verdict: string;
  readonly explained: string;
}

export function lastFlows(stdout: string): readonly DemoFlow[] {
  return (JSON.parse(stdout.trimEnd().split("\n").at(-1) ?? "") as { flows: readonly DemoFlow[] }).flows;
}

export function runDemo(...args: string[]): { status: number | null; stdout: string; stderr: string } {
  return runDemoWithEnv({}, ...args);
}

export function runDemoWithEnv(
  env: Readonly<Record<string, string>>,
  ...args: string[]
): { status: number | null; stdout: string; stderr: string } {
  const result = spawnSync(process.execPath, ["--conditions=bulrush-source", MAIN, ...args], {
    encoding: "utf8",
    timeout: DEMO_TIMEOUT_MS,
    env: { ...process.env, ...env },
  });
  assert.equal(result.error, undefined, `The demo did not finish (${result.error?.message}):\n${result.stderr}`);
  return result;
}

/** Asserts that real connections match both `explain` and the verdicts documented in the sample manifests. */
export function checkSample(flows: readonly DemoFlow[]): void {
  assert.ok(flows.length >= 30);
  for (const flow of flows) assert.equal(flow.verdict, flow.explained, JSON.stringify(flow));
  for (const verdict of ["allow", "deny"]) assert.ok(flows.some((flow) => flow.verdict === verdict));
  const verdictOf = (from: string, to: string, port: number): string | undefined =>
    flows.find((flow) => flow.from === from && flow.to === to && flow.port === port)?.verdict;
  assert.equal(verdictOf("shop/web", "shop/api", 9000), "allow");
  assert.equal(verdictOf("shop/web", "shop/db", 5432), "deny");
  assert.equal(verdictOf("shop/api", "shop/db", 5432), "allow");
  assert.equal(verdictOf("infra/prometheus", "shop/api", 9102), "allow");
  assert.equal(verdictOf("lab/intern", "shop/web", 8080), "allow");
  assert.equal(verdictOf("lab/intern", "infra/prometheus", 9090), "deny");
}

/** Asserts that the first part shows Calico's limit for 60 nodes, a failover and an even load, and that all output fits a terminal. */
export function checkFanOut(output: string): void {
  const bars = output.matchAll(/typha-\d +[#.]+ +(?<count>\d+) of (?<limit>\d+) connections/g);
  const replicas = Array.from(bars, ({ groups }) => ({
    count: Number(groups?.["count"]),
    limit: Number(groups?.["limit"]),
  }));
  const limits = replicas.map(({ limit }) => limit);
  assert.deepEqual(limits, [37, 37, 37, 73, 73, 37, 37, 37], output);
  const counts = replicas.map(({ count }) => count);
  const [atStart, afterKill, afterReturn] = [counts.slice(0, 3), counts.slice(3, 5), counts.slice(5)];
  for (const picture of [atStart, afterKill, afterReturn]) {
    const total = picture.reduce((sum, count) => sum + count);
    assert.equal(total, 60, output);
  }
  for (const picture of [atStart, afterReturn]) assert.ok(Math.max(...picture) - Math.min(...picture) <= 2, output);
  assert.match(output, /1 of 60 nodes received it \(oak\)/);
  assert.match(output, /allowed before, denied after/);
  const wideLines = output.split("\n").filter((line) => line.length > 120);
  assert.deepEqual(wideLines, []);
}
