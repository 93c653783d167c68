import assert from "node:assert/strict";
import { test } from "node:test";
import { connectionLimit } from "@bulrush/fleet";
import type { FleetView, LimitForecast } from "@bulrush/proto/admin";
import { seededRandom } from "@bulrush/base";
import { IS_LONG, SEED, waitFor } from "@bulrush/testkit";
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
      "limit     201 connections per Typha (fraction+20%)",
      "formula   1 + floor(1.2 * 1000 nodes / (7 replicas - 1)) = 201",
      "bounds    1 to 10000; only the upper bound rejects clients",
      "total     1000 connections on 7 Typhas",
      "failover  survives the loss of a replica: each other one would have 167 connections, and accepts 10000",
      "",
    ].join("\n"),
  );
});

test("limits warns only if the upper bound rejects clients", async () => {
  assert.deepEqual((await limits("--nodes", 4, "--typhas", 2)).warnings, []);
  const busy = await limits("--nodes", 2000, "--typhas", 20, "--syncer-types", 3, "--connections", 8240);
  // 1 + floor(1.2 * 8240 / 19)
  assert.deepEqual([busy.limit, busy.warnings], [521, []]);
  const { out } = await runCli(["limits", "--nodes", "60", "--typhas", "3", "--upper", "25"]);
  assert.match(out, /^failover +does not survive the loss of a replica: 10 of 60 connections would be rejected$/m);
  assert.match(out, /^Helm values: --set typha.connectionLimit.upper=37$/m);
});

test("limits matches the server's calculation for random inputs", async () => {
  const random = seededRandom(SEED);
  const upTo = (max: number): number => Math.floor(random() * (max + 1));
  for (let i = 0; i < (IS_LONG ? 10_000 : 500); i++) {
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
  [["3", "--nodes", "3", "--typhas", "1"], /Unexpected argument "3"/],
  [["--dry-run"], /--dry-run requires limits set/],
  [["set"], /limits set needs --lower/],
  [["set", "--upper", "9", "--typhas", "3"], /--typhas cannot be used with limits set/],
  [["set", "--upper", "0"], /Invalid --upper: .* from 1 to/],
  [["set", "--lower", "x"], /Invalid --lower: lower is "x"/],
  [["set", "--drop-interval", "1ms"], /Invalid --drop-interval: .* from 0.02 to 150/],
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

test("limits reads unspecified inputs from a running Typha, and recommends a sizing", async (t) => {
  const typha = await runTypha(t, NODES, { TYPHA_MAXCONNECTIONSUPPERLIMIT: "2" });
  typha.connectAgent("a");
  await waitFor("the agent is counted", async () =>
    assert.equal((await limits("--admin", typha.admin)).connections, 1),
  );
  const { out, err } = await runCli(["limits", "--admin", typha.admin, "--lower", "1"]);
  assert.match(err, /Rebalancing is disabled/);
  // One remaining replica needs 1 + floor(1.2 * 3) connections.
  assert.match(out, /^Recommended: 2 replicas, bounds 1 to 4\.\n$/m);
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

test("without rebalancing, limits and status show the upper limit, and count rejected clients", async (t) => {
  const typha = await runTypha(t, NODES, { TYPHA_MAXCONNECTIONSLOWERLIMIT: "1", TYPHA_MAXCONNECTIONSUPPERLIMIT: "2" });
  for (const name of ["a", "b", "c"]) typha.connectAgent(name);
  await waitFor("a client is rejected", async () => {
    const { code, out } = await runCli(["limits", "--admin", typha.admin]);
    assert.match(out, /^limit +2 connections [^]*\ntotal +3 connections .*\nnow +1 client rejected$/m);
    assert.equal(code, 1);
  });
  const planned = await runCli(["limits", "--admin", typha.admin, "--typhas", "9", "--upper", "50"]);
  assert.match(planned.out, /^limit +50 connections/);
  const status = await runCli(["status", "--admin", typha.admin, "-o", "json"]);
  const { typhas, rejectedClients, problems } = JSON.parse(status.out) as FleetView;
  assert.deepEqual([status.code, typhas[0]?.report?.limit, rejectedClients], [1, 2, 1]);
  assert.ok(problems.some(({ kind }) => kind === "ClientsRejected"));
});

test("without a ConfigMap, limits set previews a change and says how to make it", async (t) => {
  const typha = await runTypha(t, NODES);
  const set = (...args: string[]) => runCli(["limits", "set", "--admin", typha.admin, ...args]);
  await waitFor("the preview", async () =>
    assert.match(
      (await set("--upper=500", "--dry-run")).out,
      /^limit +10000 -> 500 .*\nmoves +0 of 0 connections would/m,
    ),
  );
  const { code, err } = await set("--upper=500");
  assert.equal(code, 1);
  assert.match(err, /edit typha.cfg on each replica and send SIGHUP/);
});
