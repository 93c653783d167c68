import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { tempDirectory, waitFor } from "@bulrush/testkit";
import { testReport } from "@bulrush/proto/testing";
import { policyManifest, runTypha } from "../testing/running-typha.ts";
import { type CliResult, runCli } from "../testing/run-cli.ts";

/** Repeats the command until `isExpected` accepts its result, because clients connect and report asynchronously. */
function runUntil(argv: readonly string[], isExpected: (result: CliResult) => boolean): Promise<CliResult> {
  return waitFor(argv.join(" "), async () => {
    const result = await runCli(argv);
    assert.ok(isExpected(result), `${result.code}: ${result.out}${result.err}`);
    return result;
  });
}

test("status --clients lists the connected clients and their sync status", async (t) => {
  const typha = await runTypha(t, { "a.json": policyManifest("first", 1) });
  typha.connectAgent("node-b");
  typha.connectAgent("node-a", true);
  const argv = ["status", "--clients", "--admin", typha.admin];
  const table = await runUntil([...argv, "-o", "wide"], ({ out }) =>
    /^node-a .*Z +\d+ .*\nnode-b .* (\d+) +\1 +0 ms +\d+ +[\d.]+ \w+$/m.test(out),
  );
  assert.match(table.out, /^NODE +SYNCER +TYPHA +PROGRAM +CONNECTED +SENT +APPLIED +LAG +KEYS +BYTES$/m);
  assert.match((await runCli(argv)).out, /^NODE +SYNCER +TYPHA +SENT +APPLIED +LAG +KEYS +BYTES$/m);
  assert.match(table.out, /^node-a +felix +typha-1 +agent\/1 +20\S+Z +\d+ +- +0 ms +\d+ +[\d.]+ \w+$/m);
  assert.partialDeepStrictEqual(JSON.parse((await runCli([...argv, "-o", "json"])).out).clients, [
    { hostname: "node-a", typha: "typha-1", appliedSequence: null },
    { hostname: "node-b", info: "agent/1", syncer: "felix" },
  ]);
});

test("wait returns only after the agents have applied the manifests", async (t) => {
  const typha = await runTypha(t);
  typha.connectAgent("node-a");
  const manifest = policyManifest("first", 1);
  const waiting = runCli(
    ["wait", "-f", "-", "--admin", typha.admin, "--nodes", "node-a", "--timeout", "600"],
    manifest,
  );
  typha.write("other.json", policyManifest("other", 2));
  await runUntil(["status", "--clients", "--admin", typha.admin], ({ out }) => out.includes("node-a"));
  const isDone = await Promise.race([
    waiting.then(() => true),
    runCli(["status", "--admin", typha.admin]).then(() => false),
  ]);
  assert.equal(isDone, false, "wait must not return before the policy exists");
  typha.write("a.json", manifest);
  const { code, out, err } = await waiting;
  assert.equal(code, 0, err);
  assert.match(out, /^The manifests are applied on 1 node; policy can be enforced on 0 pods\n$/);
});

test("wait reports missing keys, missing agents and lagging nodes on timeout", async (t) => {
  const typha = await runTypha(t);
  const wait = (...extra: readonly string[]): Promise<CliResult> =>
    runCli(["wait", "-f", "-", "--admin", typha.admin, "--timeout", "0", ...extra], policyManifest("first", 1));
  const missing = await wait("--nodes", "node-x,node-y");
  assert.equal(missing.code, 1);
  assert.match(missing.err, /does not have .*\/calico\/v1\/policy\/GlobalNetworkPolicy\/\/first/);
  assert.match(missing.err, /No agent is connected from node node-x\n.*from node node-y\n/);
  typha.write("a.json", policyManifest("first", 1));
  typha.connectAgent("node-stalled", true);
  const argv = ["wait", "-f", typha.directory, "--admin", typha.admin, "--timeout", "0"];
  const stalled = await runUntil(argv, ({ err }) => err.includes("Not yet applied"));
  assert.equal(stalled.code, 1);
  assert.match(stalled.err, /Not yet applied on node-stalled/);
});

test("wait compares unconverted resources only on the fields in the manifest", async (t) => {
  const node = (labels: Readonly<Record<string, string>>, extra: object = {}): string =>
    JSON.stringify({
      apiVersion: "projectcalico.org/v3",
      kind: "Node",
      metadata: { name: "node-a", labels, ...extra },
    });
  const typha = await runTypha(t, { "node.json": node({ rack: "1", zone: "b" }, { uid: "u-1" }) });
  typha.connectAgent("node-a");
  const argv = ["wait", "-f", "-", "--admin", typha.admin, "--timeout"];
  const other = await runCli([...argv, "0"], node({ rack: "2" }));
  assert.equal(other.code, 1);
  assert.match(other.err, /does not have .*\/calico\/resources\/v3\/projectcalico\.org\/nodes\/node-a/);
  const { code, err } = await runCli([...argv, "600"], node({ rack: "1" }, { uid: "u-2" }));
  assert.equal(code, 0, err);
});

test("wait ignores the labels of the default namespace unless the manifests declare it", async (t) => {
  const namespace = (labels: string): string =>
    `{apiVersion: v1, kind: Namespace, metadata: {name: default, labels: {${labels}}}}`;
  const policy =
    "{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: p}, spec: {podSelector: {}}}";
  const typha = await runTypha(t, { "namespace.yaml": namespace("team: ops"), "policy.yaml": policy });
  typha.connectAgent("node-a");
  const argv = ["wait", "-f", "-", "--admin", typha.admin, "--timeout"];
  assert.equal((await runCli([...argv, "120"], policy)).code, 0);
  assert.match((await runCli([...argv, "0"], namespace(""))).err, /does not have .*kns\.default\/labels/);
});

const CLUSTER = {
  "policy.json": policyManifest("first", 1),
  ...Object.fromEntries(
    Object.entries({ a: { pool: "main" }, b: {}, win: { "kubernetes.io/os": "windows" } }).map(([name, labels]) => [
      `${name}.json`,
      JSON.stringify({ apiVersion: "projectcalico.org/v3", kind: "Node", metadata: { name: `node-${name}`, labels } }),
    ]),
  ),
};

test("wait requires every non-Windows Node to have an agent on some Typha", { timeout: 180_000 }, async (t) => {
  const [typhaA, typhaB] = [await runTypha(t, CLUSTER), await runTypha(t, CLUSTER)];
  typhaA.connectAgent("node-a");
  typhaB.connectAgent("node-b");
  const argv = ["wait", "-f", typhaA.directory, "--admin", typhaA.admin];
  assert.match((await runCli([...argv, "--admin", typhaB.admin])).out, /applied on 2 nodes/);
  const { code, err } = await runCli([...argv, "--timeout", "0"]);
  assert.equal(code, 1);
  assert.match(err, /No agent is connected from node node-b\n/);
  assert.equal((await runCli([...argv, "--timeout", "0", "--nodes", "node-a"])).code, 0);
});

test("wait follows AgentNodeSelector, and fails while an agent reports a problem", { timeout: 180_000 }, async (t) => {
  const typha = await runTypha(t, CLUSTER, { TYPHA_AGENTNODESELECTOR: "pool == 'main'" });
  const agent = typha.connectAgent("node-a");
  const problem = { kind: "UnprotectedPod", subject: "shop/db", message: "Pod shop/db is open\x1b", remedy: "Fix it" };
  agent.report(testReport({ protection: { workloads: 3, problems: [problem], omitted: 2 } }));
  const argv = ["wait", "-f", typha.directory, "--admin", typha.admin];
  const { code, err } = await runUntil(
    [...argv, "--timeout", "0"],
    (result) => result.code === 0 || result.err.includes("shop/db"),
  );
  assert.equal(code, 1);
  assert.match(err, /UnprotectedPod: Node node-a: Pod shop\/db is open\\u001b\n {2}Remedy: Fix it\n.*2 more/s);
  agent.report(testReport({ protection: { workloads: 3, problems: [], omitted: 0 } }));
  assert.match((await runCli(argv)).out, /on 1 node; policy can be enforced on 3 pods/);
});

test("wait fails if a node has failed one of its policies closed, and ignores other policies", async (t) => {
  const typha = await runTypha(t, { "a.json": policyManifest("first", 1) });
  const agent = typha.connectAgent("node-a");
  const report = (policy: string, omitted = 0): void => {
    const rejected = [{ policy, reason: "Too many rules" }];
    agent.report(testReport({ rejected, omitted }));
  };
  const argv = ["wait", "-f", typha.directory, "--admin", typha.admin];
  report("NetworkPolicy guest/first");
  assert.partialDeepStrictEqual(await runCli(argv), { code: 0, err: "" });

  // This report follows the first within the rate limit's interval, and must still arrive before the ack.
  report("GlobalNetworkPolicy second");
  typha.write("b.json", policyManifest("second", 2));
  const { code, err } = await runUntil([...argv, "--timeout", "0"], ({ err }) => !/does not have|Not yet/.test(err));
  assert.equal(code, 1);
  assert.match(err, /GlobalNetworkPolicy second failed closed on node node-a: Too many rules\n/);

  report("NetworkPolicy guest/first", 3);
  assert.match((await runCli(argv)).err, /warning: PoliciesUnlisted: Too many policies have failed closed on node-a/);
});

test("a token for the cluster is not sent to the default local port", async (t) => {
  const received: (string | undefined)[] = [];
  const server = createServer((request, response) => {
    received.push(request.headers.authorization);
    response.writeHead(401, { "www-authenticate": 'Bearer realm="kube-system"' }).end();
  }).listen(0, "localhost");
  t.after(() => server.close());
  await once(server, "listening");
  const [token, kubeconfig] = [join(tempDirectory(), "token"), join(tempDirectory(), "kubeconfig")];
  writeFileSync(token, "secret");
  writeFileSync(kubeconfig, "{}");
  const env = { KUBECONFIG: kubeconfig, TYPHA_ADMINPORT: String((server.address() as AddressInfo).port) };
  const { code, out, err } = await runCli(["status", "--token-file", token], "", env);
  assert.notEqual(code, 0);
  assert.match(err + out, /instead of the cluster.*To send one, set --admin/s);

  // Another datastore selects the local port directly. Its challenge must not make bulrushctl request a token.
  const fileEnv = { ...env, BULRUSH_DATASTORE_DIR: tempDirectory() };
  assert.match((await runCli(["status"], "", fileEnv)).out, /To send one, set --admin/);
  assert.deepEqual(new Set(received), new Set([undefined]));

  // In a Typha pod, there is no kubeconfig, and the configured token is meant for the local port.
  await runCli(["status"], "", { TYPHA_ADMINPORT: env.TYPHA_ADMINPORT, BULRUSH_ADMIN_TOKEN_FILE: token });
  assert.equal(received.at(-1), "Bearer secret");
});

test("on a Typha's host, status and wait do not mistake that replica for the fleet", async (t) => {
  const other = await runTypha(t, CLUSTER, {}, "other");
  const own = await runTypha(t, CLUSTER, { TYPHA_PEERS: `${other.addr},127.0.0.1:1` });
  other.connectAgent("node-a");
  // This agent never acknowledges.
  other.connectAgent("node-b", true);
  await runUntil(["status", "--clients", "--admin", other.admin], ({ out }) => out.includes("node-b"));
  const run = (...argv: string[]) =>
    runCli(argv, "", {
      DATASTORE_TYPE: "etcdv3",
      ETCD_ENDPOINTS: "http://127.0.0.1:1",
      TYPHA_ADMINPORT: new URL(own.admin).port,
    });
  const { code, out, err } = await run("status", "--clients");
  assert.match(out, /^node-b +felix/m, err);
  assert.match(out, /TyphaUnreachable: Typha 127\.0\.0\.1:1 /);
  assert.equal(code, 1);
  const waited = await run("wait", "-f", own.directory, "--nodes", "node-b", "--timeout", "0");
  assert.match(waited.err, /warning: TyphaUnreachable/);
  assert.match(waited.err, /error: ManifestsNotApplied: Not yet applied on node-b/);
  assert.equal(waited.code, 1);
  const applied = await run("wait", "-f", own.directory, "--nodes", "node-a", "--timeout", "60");
  assert.equal(applied.code, 0, applied.err);
});

test("wait compares the caches of the other replicas through the one that it can reach", async (t) => {
  const other = await runTypha(t, CLUSTER, {}, "other");
  const own = await runTypha(t, CLUSTER, { TYPHA_PEERS: other.addr });
  own.connectAgent("node-a");
  other.connectAgent("node-b");
  const argv = ["wait", "-f", own.directory, "--admin", own.admin];
  assert.match((await runCli(argv)).out, /applied on 2 nodes/);
  own.write("second.json", policyManifest("second", 2));
  const { code } = await runUntil([...argv, "--timeout", "0"], ({ err }) =>
    err.includes(`(${other.addr}) does not have`),
  );
  assert.equal(code, 1);
  other.write("second.json", policyManifest("second", 2));
  assert.equal((await runCli(argv)).code, 0);
});

test("a host that a HostEndpoint names needs an agent, unless AgentNodeSelector excludes it", async (t) => {
  const endpoint = (node: string, labels: object): string =>
    JSON.stringify({
      apiVersion: "projectcalico.org/v3",
      kind: "HostEndpoint",
      metadata: { name: node, labels },
      spec: { node, interfaceName: "eth0" },
    });
  const files = {
    "a.json": endpoint("host-a", {}),
    "b.json": endpoint("host-b", {}),
    "c.json": endpoint("router", { agentless: "" }),
  };
  const typha = await runTypha(t, files, { TYPHA_AGENTNODESELECTOR: "!has(agentless)" });
  typha.connectAgent("host-a");
  await runUntil(
    ["status", "--admin", typha.admin],
    ({ code, out }) => code === 1 && /from node host-b\n[^]*1 of 2 connected/.test(out),
  );
  typha.write("b.json", endpoint("host-b", { agentless: "" }));
  assert.equal((await runCli(["status", "--wait", "--admin", typha.admin])).code, 0);
});

test("wait fails for a policy that is not enforced as written, but not for another policy", async (t) => {
  const policy = (name: string, spec: object): string => {
    const manifest = JSON.parse(policyManifest(name, 1));
    return JSON.stringify({ ...manifest, spec: { ...manifest.spec, ...spec } });
  };
  const [good, mine, invalid] = [policy("good", {}), policy("mine", {}), policy("mine", { selector: "all(" })];
  const tiered = policy("security.tiered", { tier: "security" });
  const typha = await runTypha(t, { "good.json": good, "mine.json": mine, "tiered.json": tiered });
  typha.connectAgent("node-a");
  const wait = (input: string, timeout: string) =>
    runCli(["wait", "-f", "-", "--admin", typha.admin, "--timeout", timeout], input);
  const fails = (input: string, reason: RegExp) =>
    waitFor(`${reason}`, async () => {
      const { code, out, err } = await wait(input, "0");
      assert.deepEqual([code, out], [1, ""]);
      assert.match(err, reason);
    });
  assert.equal((await wait(mine, "120")).code, 0);
  await fails(`${good}\n---\n{kind: NetworkPolicy, spec: [}`, /Cannot read this document/);
  await fails(tiered, /does not have .* Tier security\n/);

  // Typha keeps the last good version, which still matches `mine`.
  typha.write("mine.json", invalid);
  await fails(mine, /ObjectRejected: .*GlobalNetworkPolicy mine/);
  await fails(invalid, /Cannot parse selector/);
  assert.partialDeepStrictEqual(await wait(good, "120"), { code: 0, err: "" });

  typha.write(
    "tier.json",
    JSON.stringify({
      apiVersion: "projectcalico.org/v3",
      kind: "Tier",
      metadata: { name: "security" },
      spec: { order: 1 },
    }),
  );
  assert.equal((await wait(tiered, "120")).code, 0);
  const hostPod =
    "{apiVersion: v1, kind: Pod, metadata: {name: p}, spec: {hostNetwork: true, nodeName: node-a, containers: [{name: c}]}}";
  assert.equal((await wait(hostPod, "0")).code, 2);
});

const invalidCases: readonly [argv: readonly string[], code: number, message: RegExp][] = [
  [["status", "--admin", "localhost:9097"], 2, /--admin localhost:9097 is not an http\(s\) URL/],
  [["status", "--admin", "https://x"], 2, /https:\/\/x needs --ca-file/],
  [["wait", "--timeout", "x"], 2, /--timeout x is not a number of seconds/],
];
for (const [argv, code, message] of invalidCases) {
  test(`${argv.join(" ")} fails with a descriptive error`, async () => {
    const result = await runCli(argv);
    assert.equal(result.code, code);
    assert.match(result.err, message);
  });
}
