import assert from "node:assert/strict";
import { test } from "node:test";
import { connectionLimit, type LimitForecast } from "@bulrush/proto/admin";
import { seededRandom } from "@bulrush/base";
import { waitFor } from "@bulrush/testkit";
import { runCli } from "../testing/run-cli.ts";
import { runTypha } from "../testing/running-typha.ts";

async function limits(...argv: readonly (string | number)[]): Promise<LimitForecast> {
  const { code, out, err } = await runCli(["limits", ...argv.map(String), "-o", "json"]);
  assert.equal(code, 0, err);
  return JSON.parse(out) as LimitForecast;
}

test("limits prints the connection limit and its derivation", async () => {
  const { code, out } = await runCli(["limits", "--nodes", "1000", "--typhas", "7"]);
  assert.equal(code, 0);
  assert.equal(
    out,
    [
      "limit   400 connections per Typha (configured lower limit)",
      "total   1000 connections on 7 Typhas",
      "mean    142.9 per Typha",
      "slack   a Typha may have 2.80 times the mean",
      "inputs  nodes 1000, streams per node 1, bounds 400 to 10000",
      "",
      "These replicas and bounds survive the loss of one Typha.",
      "",
    ].join("\n"),
  );
});

test("limits warns when the limit never triggers rebalancing or would drop healthy connections", async () => {
  const twoReplicas = await runCli(["limits", "--nodes", "50", "--typhas", "2"]);
  assert.match(
    twoReplicas.out,
    /^warning: One replica can have all 50 connections without exceeding the limit of 400$/m,
  );
  const low = await limits("--nodes", 2000, "--typhas", 20, "--syncer-types", 3, "--connections", 8240);
  assert.deepEqual([low.limit, low.reason], [400, "configured lower limit"]);
  assert.deepEqual(
    low.warnings.map(({ code }) => code),
    ["drops-healthy"],
  );
});

test("limits matches the server's calculation for 10,000 random inputs", async () => {
  const random = seededRandom(10);
  const upTo = (max: number): number => Math.floor(random() * (max + 1));
  for (let i = 0; i < 10_000; i++) {
    const [typhas, nodes, syncerTypes] = [upTo(40), upTo(8000), 1 + upTo(4)];
    const [lower, upper] = [1 + upTo(1000), 1 + upTo(12_000)];
    const argv: (string | number)[] = ["--nodes", nodes, "--typhas", typhas, "--lower", lower, "--upper", upper];
    argv.push("--syncer-types", syncerTypes);
    const { limit, reason } = await limits(...argv);
    assert.deepEqual({ limit, reason }, connectionLimit({ typhas, nodes, syncerTypes, lower, upper }), argv.join(" "));
  }
});

const invalidCases: readonly [argv: readonly string[], message: RegExp][] = [
  [["--nodes", "3", "--typhas", "-1"], /--typhas -1 is not a whole number of at least 0/],
  [["--nodes", "1.5", "--typhas", "1"], /--nodes 1\.5 is not a whole number/],
  [["--nodes", "3", "--typhas", "1", "--lower", "0"], /--lower 0 is not a whole number of at least 1/],
  [["3", "--nodes", "3", "--typhas", "1"], /takes no arguments: 3/],
];
for (const [argv, message] of invalidCases) {
  test(`limits rejects ${argv.join(" ")}`, async () => {
    const { code, err } = await runCli(["limits", ...argv]);
    assert.equal(code, 2);
    assert.match(err, message);
  });
}

const NODES = {
  "nodes.yaml": ["a", "b", "c"]
    .map((name) => `{apiVersion: v1, kind: Node, metadata: {name: ${name}}}`)
    .join("\n---\n"),
};

test("limits reads unspecified inputs from a running Typha, and recommends Helm values", async (t) => {
  const typha = await runTypha(t, NODES, { TYPHA_MAXCONNECTIONSUPPERLIMIT: "2" });
  typha.connectAgent("a");
  await waitFor("the agent is counted", async () =>
    assert.equal((await limits("--admin", typha.admin)).connections, 1),
  );
  const { out, err } = await runCli(["limits", "--admin", typha.admin, "--lower", "1"]);
  assert.match(err, /Rebalancing is disabled/);
  // One remaining replica needs 1 + floor(1.2 * 3) connections.
  assert.match(out, /^Helm values: --set typha.replicas=2 --set typha.connectionLimit.upper=4$/m);
  assert.equal((await limits("--admin", typha.admin, "--nodes", 1000)).connections, 1000);
});

test("limits reports why a running Typha cannot provide the inputs", async (t) => {
  const typha = await runTypha(t, NODES, { TYPHA_CONNECTIONREBALANCINGMODE: "kubernetes" });
  await waitFor("Typha is ready", async () => {
    const { code, err } = await runCli(["limits", "--admin", typha.admin]);
    assert.equal(code, 1);
    assert.match(err, /cannot count Typhas and nodes: No Kubernetes API is configured/);
  });
});
