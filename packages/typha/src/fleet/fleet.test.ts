import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { request as httpsRequest } from "node:https";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { systemClock } from "@bulrush/base";
import { openDatastore } from "@bulrush/datastore";
import type { FleetClientsView, FleetView } from "@bulrush/proto/admin";
import type { FlowQuery, FlowRecord } from "@bulrush/proto/flows";
import { testFlow, testPeer, testRecord } from "@bulrush/proto/testing";
import type { SyncClientOptions } from "@bulrush/sync-client";
import { startTestClient } from "@bulrush/sync-client/testing";
import { tempDirectory, waitFor } from "@bulrush/testkit";
import { startTestTypha } from "../testing/index.ts";
import { certificateFile } from "../testing/certificates.ts";
import { clientTls, dial, testHello } from "../testing/websocket-client.ts";

const TLS = {
  TYPHA_SERVERKEYFILE: certificateFile("server.key"),
  TYPHA_SERVERCERTFILE: certificateFile("server.crt"),
  TYPHA_CAFILE: certificateFile("ca.crt"),
  TYPHA_CLIENTCN: "typha-client",
};
const FLOW = testFlow(testPeer("shop/web"), testPeer("shop/db"));

async function start(t: TestContext, directory: string, serverName: string, peers: readonly number[] = [], env = {}) {
  const clock = systemClock({ keepAlive: true });
  const open = () => openDatastore({ type: "file", directory, debounceMs: 1 }, { clock });
  const TYPHA_PEERS = peers.map((port) => `127.0.0.1:${port}`).join();
  const started = await startTestTypha({ openDatastore: open, serverName }, { ...TLS, TYPHA_PEERS, ...env });
  t.after(() => started.typha.stop());
  await waitFor("Typha is ready", () => assert.ok(started.health.summary().ready));
  const query = async <T>(path: string) =>
    (await (await fetch(`http://127.0.0.1:${started.adminPort}/api/v1/${path}`)).json()) as T;
  const flows = async (body: FlowQuery = {}) => {
    const request = { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(body) };
    return (await (await fetch(`http://127.0.0.1:${started.adminPort}/api/v1/flows`, request)).json()) as FlowRecord;
  };
  return { ...started, query, flows };
}

async function startAgent(t: TestContext, port: number, hostname: string, options: Partial<SyncClientOptions>) {
  const read = (name: string): string => readFileSync(certificateFile(name), "utf8");
  const tls = { ca: read("ca.crt"), cert: read("client-cn.crt"), key: read("client-cn.key"), serverCN: "typha-server" };
  const client = startTestClient({ servers: [{ host: "127.0.0.1", port }], hostname, tls, ...options });
  t.after(() => client.stop());
  await waitFor("the agent is in sync", () => client.state().status === "in-sync");
  return client;
}

async function connect(port: number, node: string) {
  const client = dial(port, clientTls("client-cn"), { ...testHello(node), programVersion: "1.2.3" });
  await client.next("welcome");
  return client;
}

function writePod(directory: string, name: string): void {
  const pod = {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { namespace: "shop", name },
    spec: { nodeName: "a", containers: [{ name: "c", image: "i" }] },
    status: { phase: "Running", podIP: "10.0.0.1" },
  };
  writeFileSync(join(directory, "pod.json"), JSON.stringify(pod));
}

test("a Typha reports the clients of its peers, and does not blame the agents of a stopped peer", async (t) => {
  const directory = tempDirectory();
  for (const name of ["a", "b"])
    writeFileSync(join(directory, `${name}.yaml`), `{apiVersion: v1, kind: Node, metadata: {name: ${name}}}`);
  const other = await start(t, directory, "other");
  const own = await start(t, directory, "own", [other.port]);
  await connect(other.port, "a");
  const view = await own.query<FleetView>("fleet");
  assert.deepEqual(
    view.typhas.map(({ name, report }) => [name, report?.streams, report?.certificates.map(({ role }) => role).join()]),
    [
      ["other", 1, "server,ca,client"],
      ["own", 0, "server,ca"],
    ],
  );
  assert.deepEqual(
    view.problems.filter(({ kind }) => kind === "AgentMissing").map(({ subject }) => subject),
    ["b"],
  );
  const { clients } = await own.query<FleetClientsView>("fleet/clients");
  assert.deepEqual(
    clients.map(({ hostname, typha, version }) => [hostname, typha, version]),
    [["a", "other", "1.2.3"]],
  );

  await other.typha.stop();
  await waitFor("the stopped replica is reported", async () => {
    const { problems, agents, stopped } = await own.query<FleetView>("fleet");
    assert.deepEqual([problems[0]?.kind, agents.missing, agents.unknown], ["TyphaUnreachable", 0, 2]);
    assert.equal(problems[0]?.subject, "other");
    assert.deepEqual(stopped?.[0]?.history[0], view.typhas[0]?.report?.history[0]);
  });
});

test("a connection that is shed at the upper limit is in the events, with its reason", async (t) => {
  const { port, query } = await start(t, tempDirectory(), "own", [], { TYPHA_MAXCONNECTIONSUPPERLIMIT: "3" });
  const crowd = await Promise.all(["a", "b", "c"].map((node) => connect(port, node)));
  await dial(port, clientTls("client-cn"), testHello("d"), "127.0.0.2").next("welcome");
  await Promise.any(crowd.map((client) => client.next("goodbye")));
  const [event, ...others] = (await query<FleetView>("fleet")).typhas[0]?.report?.events ?? [];
  assert.deepEqual([event?.kind, event?.reason, others], ["shed", "upper-limit", []]);
  assert.match(event?.message ?? "", /^Shed [abc] \(felix\): .* limit of 3 connections/);
});

test("many readers cause one request to a peer that never responds", async (t) => {
  let connections = 0;
  const silent = createServer((socket) => void (connections++, socket.on("error", () => {}).resume())).listen(
    0,
    "127.0.0.1",
  );
  await once(silent, "listening");
  t.after(() => silent.close());
  const own = await start(t, tempDirectory(), "own", [(silent.address() as AddressInfo).port]);
  const views = await Promise.all(Array.from({ length: 30 }, () => own.query<FleetView>("fleet")));
  for (const { problems } of views) assert.match(problems[0]?.message ?? "", /does not respond: timed out/);
  assert.equal(connections, 1);
});

test("the routes for replicas accept no other certificate", async (t) => {
  const { port } = await start(t, tempDirectory(), "own");
  for (const [method, path, accepted] of [
    ["GET", "/v1/state", 200],
    ["GET", "/v1/flows/nodes", 200],
    ["POST", "/v1/flows", 400],
  ] as const)
    for (const [name, status] of [
      ["server", accepted],
      ["client-cn", 403],
      [undefined, 403],
    ] as const) {
      const [response] = await once(
        httpsRequest({ host: "127.0.0.1", port, method, path, agent: false, ...clientTls(name) }).end(),
        "response",
      );
      assert.equal(response.resume().statusCode, status, `${path} with ${name}`);
    }
});

test("an agent whose clock is a day ahead gets any number of names", async (t) => {
  const directory = tempDirectory();
  writePod(directory, "web");
  const { port } = await start(t, directory, "own");
  const clock = { ...systemClock(), nowMs: () => Date.now() + 86_400_000 };
  const agent = await startAgent(t, port, "b", { clock });
  const period = { fromMs: clock.nowMs() - 5000, toMs: clock.nowMs() - 5000 };
  const names = await agent.lookUpNames(
    Array.from({ length: 600 }, (_, i) => ({ address: `10.0.0.${i % 2}`, ...period })),
  );
  assert.deepEqual(
    names.map((name) => name?.peer?.name),
    Array.from({ length: 600 }, (_, i) => (i % 2 ? "web" : "10.0.0.0")),
  );
});

test("a flow query counts each node of every replica once, and states what is missing", async (t) => {
  const directory = tempDirectory();
  writeFileSync(join(directory, "node.yaml"), "{apiVersion: v1, kind: Node, metadata: {name: absent}}");
  const other = await start(t, directory, "other");
  const own = await start(t, directory, "own", [other.port, 1]);
  const queryFlows = async () =>
    testRecord(Array.from({ length: 500 }, (_, port) => ({ ...FLOW, port, domain: "bücher" })));
  for (const { port } of [own, own, other]) await startAgent(t, port, "a", { queryFlows });
  await startAgent(t, other.port, "b", { queryFlows });
  await startAgent(t, other.port, "broken", { queryFlows: () => Promise.reject(new Error("Disk error")) });

  const { nodes, flows, gaps } = await own.flows();
  assert.deepEqual([nodes, flows.length], [2, 500]);
  assert.ok(flows.every(({ count, domain }) => count === 2 && domain === "bücher"));
  const text = gaps
    .map(({ node, message }) => `${node}: ${message}`)
    .sort()
    .join("\n");
  assert.match(text, /^: Cannot read Typha .*\nabsent: .*not connected.*\nbroken: Disk error$/);
  assert.deepEqual(
    new Set((await own.flows({ node: "b" })).flows.map(({ node, count }) => `${node} ${count}`)),
    new Set(["b 1"]),
  );
});

test("a hostile answer costs only the flows of its own node", async (t) => {
  const other = await start(t, tempDirectory(), "other");
  const own = await start(t, tempDirectory(), "own", [other.port]);
  await startAgent(t, other.port, "a", { queryFlows: async () => testRecord([FLOW]) });
  const extreme = { ...FLOW, count: 1e308, lastMs: 8e15, domain: "\u001b[2J" };
  const pages = {
    deep: `${"[".repeat(14_000)}"\\n"${"]".repeat(14_000)}\n`,
    empty: "",
    endless: "x".repeat(30_000),
    extreme: `${JSON.stringify(extreme)}\n`,
    invalid: "null\n",
  };
  for (const [node, text] of Object.entries(pages)) {
    const client = await connect(other.port, node);
    client.socket.on("message", () => {
      const request = client.messages.at(-1);
      if (request?.type === "flow-request") client.send({ type: "flow-page", id: request.id, text, isLast: false });
    });
  }
  const { nodes, flows, gaps } = await own.flows();
  assert.deepEqual([nodes, gaps.map(({ node }) => node).sort()], [1, Object.keys(pages)]);
  assert.partialDeepStrictEqual(flows, [{ node: "extreme", domain: "\\u001b[2J" }, FLOW]);
  assert.ok(flows.every(({ lastMs }) => lastMs <= Date.now()));
});
