import assert from "node:assert/strict";
import { test } from "node:test";
import { startTestManager } from "@bulrush/manager/testing";
import { BGP_INFO, bgpReport } from "@bulrush/proto";
import type { FleetView } from "@bulrush/proto/admin";
import { addressServers } from "@bulrush/sync-client";
import { startTestClient } from "@bulrush/sync-client/testing";
import { waitFor } from "@bulrush/testkit";
import { runCli } from "../testing/run-cli.ts";
import { runTypha } from "../testing/running-typha.ts";

const manifest = (kind: string, name: string, spec = {}): string =>
  JSON.stringify({ apiVersion: "projectcalico.org/v3", kind, metadata: { name }, spec });

test("status is healthy until an agent stops and a policy is rejected, and then names both", async (t) => {
  const typha = await runTypha(t, { "node.json": manifest("Node", "node-a") });
  const agent = typha.connectAgent("node-a");
  const expect = (code: number, ...patterns: RegExp[]): Promise<unknown> =>
    waitFor(`exit code ${code}`, async () => {
      const result = await runCli(["status", "--admin", typha.admin]);
      assert.equal(result.code, code, result.out + result.err);
      for (const pattern of patterns) assert.match(result.out, pattern);
    });
  await expect(0, /^Bulrush is healthy\n/, /1 of 1 connected, 0 missing/, /^typha-1 +ready +1 +10000 /m);
  await agent.stop();
  typha.write("bad.json", manifest("GlobalNetworkPolicy", "mistyped", { selector: "app ==" }));
  await expect(1, /^Bulrush is unhealthy\n/, /AgentMissing: .*node-a/, /ObjectRejected: .*mistyped/, /1 rejected/);
});

test("status shows the manager beside Typha, and no problem of the manager changes its exit code", async (t) => {
  const typha = await runTypha(t);
  typha.connectAgent("node-a");
  const manager = startTestManager(t, {}, { MANAGER_TYPHAADDR: typha.addr, MANAGER_STATEDIRISEPHEMERAL: "true" });
  const port = String((await manager.apiListening)?.port);
  const status = (admin: string, MANAGER_ADMINPORT: string, format = "text") =>
    runCli(["status", "--wait", "--admin", admin, "-o", format], "", { MANAGER_ADMINPORT });
  for (const { code, out } of [await status(typha.admin, port), await status(`http://localhost:${port}`, "1")]) {
    assert.equal(code, 0, out);
    assert.match(out, /^Manager: +running, SQLite \(ephemeral\).*\nAgents: +1 connected/m);
    assert.doesNotMatch(out, /EphemeralStorage/);
  }
  assert.match((await status(typha.admin, port, "wide")).out, /^warning: EphemeralStorage: .*\n +Remedy: /m);
  assert.doesNotMatch((await status(typha.admin, "1")).out, /^Manager:/m);
  const { code, out } = await status(typha.admin, "1", "wide");
  assert.equal(code, 0);
  assert.match(out, /^Manager: +no response at http:\/\/localhost:1$/m);
});

test("status shows a few problems of each kind, and all of them in the other formats", async (t) => {
  const names = Array.from({ length: 8 }, (_, i) => `node-${i}`);
  const typha = await runTypha(t, Object.fromEntries(names.map((name) => [`${name}.json`, manifest("Node", name)])));
  const status = async (...args: string[]): Promise<string> =>
    (await runCli([...args, "status", "--admin", typha.admin])).out;
  await waitFor("the nodes", async () => assert.match(await status(), /and 5 more/));
  assert.equal((await status("-o", "wide")).match(/AgentMissing/g)?.length, names.length);
  assert.equal((JSON.parse(await status("-ojson")) as FleetView).agents.missing, names.length);
});

test("status needs an agent, and does not count one with another name as a node's", async (t) => {
  const typha = await runTypha(t);
  const status = (...args: string[]) => runCli(["status", "--admin", typha.admin, ...args]);
  await waitFor("no agents", async () => assert.match((await status()).out, /unhealthy.*error: NoAgents/s));
  const waiting = status("--wait");
  typha.connectAgent("node-a.example.com");
  assert.equal((await waiting).code, 0);
  typha.write("node.json", manifest("Node", "node-a"));
  const misnamed = /connected as node-a\.example\.com.*0 of 1 connected, 1 missing, 0 lagging, 1 on other hosts\n/s;
  await waitFor("the Node", async () => assert.match((await status()).out, misnamed));
});

test("status is unhealthy if no Typha responds, and uses a later replica that does", async (t) => {
  const dead = ["status", "--admin", "http://127.0.0.1:1", "-o", "json"];
  const { code, out } = await runCli(dead);
  const { healthy, problems } = JSON.parse(out) as FleetView;
  assert.deepEqual([code, healthy, problems[0]?.kind], [1, false, "FleetUnknown"]);
  assert.match((await runCli([...dead, "--admin", (await runTypha(t)).admin])).out, /"name": "typha-1"/);
});

test("without options, status uses the local Typha unless a cluster is named", async (t) => {
  const env = { TYPHA_ADMINPORT: new URL((await runTypha(t)).admin).port };
  assert.match((await runCli(["status"], "", env)).out, /typha-1/);
  const named = await runCli(["--kubeconfig", "/nonexistent", "status"], "", env);
  assert.deepEqual([named.code, named.out], [1, ""]);
  assert.match(named.err, /no kubeconfig at \/nonexistent/);
  const { code, err } = await runCli(["status"], "", { TYPHA_ADMINPORT: "1" });
  assert.equal(code, 1);
  assert.match(err, /there is no kubeconfig .* nothing listens at http:\/\/localhost:1\./);
});

test("in BGP mode, status needs each node's report, and shows its sessions and problems", async (t) => {
  const typha = await runTypha(t, { "node.json": manifest("Node", "node-a") }, { TYPHA_BGPREQUIRED: "true" });
  const expect = (pattern: RegExp) =>
    waitFor(String(pattern), async () => assert.match((await runCli(["status", "--admin", typha.admin])).out, pattern));
  typha.connectAgent("node-a");
  const bgp = startTestClient({
    servers: addressServers(typha.addr),
    hostname: "node-a",
    syncer: "bgp",
    info: BGP_INFO,
  });
  t.after(() => bgp.stop());
  await expect(/is unhealthy.*error: BGPMissing: .*node-a/s);
  const up = { address: "10.0.0.2", source: "mesh", state: "Established", error: "" };
  const down = { address: "10.0.0.1", source: "BGPPeer tor", state: "Active", error: "Bad peer AS" };
  bgp.report({ bgp: bgpReport({ sessions: [...Array.from({ length: 999 }, () => up), down], problems: [] }) });
  await expect(/is healthy.*warning: BGPSessionDown: .*10.0.0.1 \(BGPPeer tor: Bad peer AS\).*999 of 1000 sessions/s);
  const long = "\u20ac".repeat(5000);
  bgp.report({
    bgp: bgpReport({
      sessions: Array.from({ length: 99 }, () => ({ address: long, source: long, state: long, error: long })),
      problems: Array.from({ length: 99 }, (_, i) => `Secret ${i} ${long}`),
    }),
  });
  await expect(/is unhealthy.*error: BGPProblem: On node node-a: Secret 0 .*error: BGPSessionDown/s);
  await bgp.stop();
  await expect(/error: BGPMissing/);
});

test("status shows the cluster's size, its versions and the features that are in use now", async (t) => {
  const egress = [{ action: "Allow", destination: { domains: ["example.com"] } }];
  const typha = await runTypha(t, {
    "node.json": manifest("Node", "node-a"),
    "pool.json": manifest("IPPool", "pool", { cidr: "10.0.0.0/16", vxlanMode: "Always", ipipMode: "Never" }),
    "policy.json": manifest("GlobalNetworkPolicy", "names", { egress }),
  });
  typha.connectAgent("node-a");
  const expect = (pattern: RegExp) =>
    waitFor(String(pattern), async () => assert.match((await runCli(["status", "--admin", typha.admin])).out, pattern));
  await expect(
    /1 node, 0 pods, 0 Services, 1 policy\nVersions: +typha \S+ \(1\), agent \S+ \(1\)\nFeatures: +domain names, VXLAN\n/,
  );
  typha.write("policy.json", manifest("GlobalNetworkPolicy", "names"));
  await expect(/Features: +VXLAN\n/);
});
