import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { must, seededRandom } from "@bulrush/base";
import type { ScopeForecast } from "@bulrush/calc";
import type { ClientsView, ScopeView } from "@bulrush/proto/admin";
import { startTestClient } from "@bulrush/sync-client/testing";
import { SEED, waitFor } from "@bulrush/testkit";
import { runCli } from "../testing/run-cli.ts";
import { type RunningTypha, runTypha } from "../testing/running-typha.ts";
import { forecastFanOut } from "./fan-out.ts";

const NODES = Array.from({ length: 12 }, (_, index) => `node-${index}`);
const TEAMS = 8;
const APPS = 20;
const random = seededRandom(SEED);
const below = (limit: number): number => Math.floor(random() * limit);

function namespace(team: number, zone: number) {
  return { apiVersion: "v1", kind: "Namespace", metadata: { name: `team-${team}`, labels: { zone: `z${zone}` } } };
}

function pod(team: number, app: number, node: number) {
  const podIP = `10.65.${team}.${app + 1}`;
  return {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name: `pod-${app}`, namespace: `team-${team}`, labels: { app: `app-${app}` } },
    spec: { nodeName: NODES[node % NODES.length], containers: [{ name: "main", image: "example" }] },
    status: { phase: "Running", podIP, podIPs: [{ ip: podIP }] },
  };
}

function policy(team: number, name: string, podSelector: object, ...ingress: object[]) {
  const metadata = { name, namespace: `team-${team}` };
  return { apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy", metadata, spec: { podSelector, ingress } };
}

const app = (index: number) => ({ matchLabels: { app: `app-${index}` } });
const fromZone = (zone: number) => ({ from: [{ namespaceSelector: { matchLabels: { zone: `z${zone}` } } }] });
const FROM_ALL = { from: [{ namespaceSelector: {} }] };
const CLUSTER = [
  ...NODES.map((name) => ({ apiVersion: "v1", kind: "Node", metadata: { name } })),
  ...Array.from({ length: TEAMS }, (_, team) => [
    namespace(team, team % 4),
    policy(team, "base", app(team), fromZone(team % 4)),
    ...Array.from({ length: APPS }, (_, index) => pod(team, index, team + (index % 3))),
  ]).flat(),
];
const CHANGES = [
  () => policy(below(TEAMS), "wide", app(below(APPS)), FROM_ALL),
  () => policy(below(TEAMS), "base", {}, fromZone(below(4)), { from: [{ podSelector: app(below(APPS)) }] }),
  () => {
    const team = below(TEAMS);
    return namespace(team, (team + 1 + below(3)) % 4);
  },
  () => pod(below(TEAMS), APPS, below(NODES.length)),
  () => ({
    apiVersion: "projectcalico.org/v3",
    kind: "GlobalNetworkPolicy",
    metadata: { name: "global" },
    spec: {
      selector: `app == 'app-${below(APPS)}'`,
      namespaceSelector: `zone == 'z${below(4)}'`,
      egress: [{ action: "Allow", destination: { namespaceSelector: `zone != 'z${below(4)}'` } }],
    },
  }),
];

function manifests(...resources: { kind: string; metadata: object }[]): string {
  const idOf = ({ kind, metadata }: (typeof resources)[number]) => JSON.stringify([kind, { ...metadata, labels: 0 }]);
  const latest = new Map(resources.map((resource) => [idOf(resource), resource]));
  return [...latest.values()].map((resource) => `---\n${JSON.stringify(resource)}\n`).join("");
}

/** Connects a node, and records the keys that it has and whether it has received any since `isReached` was reset. */
function connect(t: TestContext, typha: RunningTypha, hostname: string) {
  const node = { hostname, paths: new Set<string>(), isReached: false };
  const servers = [{ host: "127.0.0.1", port: Number(typha.addr.split(":")[1]) }];
  const client = startTestClient(
    { servers, hostname, scope: { allPeers: false, namespaces: [] } },
    {
      onUpdates(updates) {
        for (const { key, path, value } of updates) {
          // These describe the stream, and are not part of the scope.
          if (["ClusterCounts", "Scope", "Regrouping"].includes(key.type)) continue;
          node.isReached = true;
          if (value === undefined) node.paths.delete(path);
          else node.paths.add(path);
        }
      },
    },
  );
  t.after(() => client.stop());
  return node;
}

/** Waits until the nodes have applied a sequence after `sequence`, and Typha reports as many keys as each has received. */
function settle(typha: RunningTypha, nodes: readonly ReturnType<typeof connect>[], sequence = -1) {
  return waitFor("the nodes to apply the change", async () => {
    const { clients } = (await (await fetch(`${typha.admin}/api/v1/clients`)).json()) as ClientsView;
    return nodes.map(({ hostname, paths }) => {
      const client = must(
        clients.find((each) => each.hostname === hostname),
        hostname,
      );
      assert.ok(client.serverSequence > sequence);
      assert.equal(client.appliedSequence, client.serverSequence);
      assert.equal(client.scopeKeys, paths.size, hostname);
      return { ...client, scopeKeys: paths.size };
    });
  });
}

function diff(typha: RunningTypha, change: string, ...argv: string[]) {
  const env = { DATASTORE_TYPE: "file", BULRUSH_DATASTORE_DIR: typha.directory };
  return runCli(["diff", "--live", "-f", "-", ...argv], change, env);
}

for (const [index, makeChange] of [...CHANGES, ...CHANGES].entries()) {
  const change = makeChange();
  test(`diff --live forecasts what Typha reports for random change ${index}, of a ${change.kind}`, async (t) => {
    const typha = await runTypha(t, { "cluster.yaml": manifests(...CLUSTER) });
    const nodes = NODES.map((name) => connect(t, typha, name));
    const before = await settle(typha, nodes);
    const { fanOut } = JSON.parse((await diff(typha, manifests(change), "-o", "json")).out) as {
      fanOut: ScopeForecast;
    };

    for (const node of nodes) node.isReached = false;
    typha.write("cluster.yaml", manifests(...CLUSTER, change));
    // Typha deletes the keys that a node no longer needs after it has sent the change.
    await waitFor("the forecast to come true", async () => {
      const after = await settle(typha, nodes, before[0]?.serverSequence);
      const growth = after.map(({ scopeKeys }, node) => scopeKeys - must(before[node], "a node").scopeKeys);
      assert.equal(fanOut.largestGrowth?.addedKeys ?? 0, Math.max(0, ...growth));
      assert.equal(fanOut.reachedNodes, nodes.filter(({ isReached }) => isReached).length);
    });
    assert.ok(fanOut.reachedNodes > 0);
    t.diagnostic(JSON.stringify(fanOut));
  });
}

test("diff --live and status name a wide node, and status names its rule through any replica", async (t) => {
  const twoPeers = { from: [{ podSelector: app(1) }, { podSelector: app(2) }] };
  const wide = manifests(policy(0, "wide", app(0), twoPeers, FROM_ALL));
  const typha = await runTypha(t, { "cluster.yaml": manifests(...CLUSTER) });
  const nodes = ["node-0", "node-1"].map((name) => connect(t, typha, name));
  const before = await settle(typha, nodes);
  const { out } = await diff(typha, wide);
  assert.match(out, /^The change reaches 1 of 12 nodes\. The scope of node-0 grows the most: by 1\d\d keys/m);
  const narrow = await diff(typha, manifests(policy(0, "narrow", app(1), twoPeers)));
  assert.match(narrow.out, /^The change reaches 1 of 12 nodes\.$/m);

  typha.write("wide.yaml", wide);
  const after = await settle(typha, nodes, before[0]?.serverSequence);
  assert.ok(Number(after[0]?.sentBytes) > Number(before[0]?.sentBytes));
  const sorted = await runCli(["status", "--sort-by", ".scopeKeys", "--admin", typha.admin]);
  assert.match(sorted.out, new RegExp(`^node-1 .*\\nnode-0 .* ${after[0]?.scopeKeys} +[\\d.]+ KiB$`, "m"));
  assert.match((await runCli(["status", "--sort-by", "size"])).err, /--sort-by.*keys/);

  const other = await runTypha(t, {}, { TYPHA_PEERS: typha.addr }, "other");
  const explain = (node: string, ...argv: string[]) =>
    runCli(["status", "--scope", node, "--admin", other.admin, ...argv]);
  const { causes } = JSON.parse((await explain("node-0", "-o", "json")).out) as ScopeView;
  assert.partialDeepStrictEqual(causes[0], {
    object: "NetworkPolicy team-0/wide",
    reason: "ingress[1] selects these peers",
  });
  assert.ok(Number(causes[0]?.keys) >= TEAMS * APPS);
  assert.match((await explain("node-0")).out, /^\d+ +NetworkPolicy team-0\/wide +ingress\[1\]/m);
  assert.match(
    (await explain("absent")).err,
    /^error: Cannot explain the scope: Node absent is not connected to any Typha$/m,
  );
});

test("status --scope names the setting that makes every node wide", async (t) => {
  const settings = {
    apiVersion: "projectcalico.org/v3",
    kind: "FelixConfiguration",
    metadata: { name: "default" },
    spec: { routeSource: "WorkloadIPs" },
  };
  const typha = await runTypha(t, { "cluster.yaml": manifests(...CLUSTER, settings) });
  await settle(typha, [connect(t, typha, "node-0")]);
  const { out } = await runCli(["status", "--scope", "node-0", "--admin", typha.admin]);
  assert.match(out, /REASON\n\d+ +FelixConfiguration default +routeSource/);
});

test("diff --live names a file of the datastore that it cannot read, and forecasts nothing", async (t) => {
  const typha = await runTypha(t, { "cluster.yaml": manifests(...CLUSTER) });
  typha.write("cut.yaml", "apiVersion: v1\nkind: Pod\nmetadata: {name: x, namespace: team-1\n");
  const { out, err } = await diff(typha, manifests(policy(0, "wide", app(0), FROM_ALL)));
  assert.match(err, /^error: .*cut\.yaml/m);
  assert.match(out, /opened/);
  assert.doesNotMatch(out, /reaches/);
});

test("there is no forecast for a cluster that was read in part", async () => {
  const state = { updates: [], resources: [], problems: [], unread: { kinds: ["Node"] } };
  assert.equal(await forecastFanOut(state as never, state as never, undefined as never), undefined);
});
