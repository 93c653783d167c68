import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { request as httpsRequest } from "node:https";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { systemClock } from "@bulrush/base";
import { openDatastore } from "@bulrush/datastore";
import type { FleetClientsView, FleetView } from "@bulrush/proto/admin";
import { createMetrics } from "@bulrush/runtime";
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

async function start(t: TestContext, directory: string, serverName: string, peers: readonly number[] = [], env = {}) {
  const clock = systemClock({ keepAlive: true });
  const open = () => openDatastore({ type: "file", directory, debounceMs: 1 }, { clock });
  const TYPHA_PEERS = peers.map((port) => `127.0.0.1:${port}`).join();
  const metrics = createMetrics();
  const started = await startTestTypha({ openDatastore: open, serverName, metrics }, { ...TLS, TYPHA_PEERS, ...env });
  t.after(() => started.typha.stop());
  await waitFor("Typha is ready", () => assert.ok(started.health.summary().ready));
  const query = async <T>(path: string) =>
    (await (await fetch(`http://127.0.0.1:${started.adminPort}/api/v1/${path}`)).json()) as T;
  return { ...started, metrics, query };
}

async function connect(port: number, node: string) {
  const client = dial(port, clientTls("client-cn"), { ...testHello(node), programVersion: "1.2.3" });
  await client.next("welcome");
  return client;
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

test("the metrics name a running node without an agent, and tell it from an unreachable one", async (t) => {
  const directory = tempDirectory();
  const write = (name: string, spec = "{}") =>
    writeFileSync(
      join(directory, `${name}.yaml`),
      `{apiVersion: v1, kind: Node, metadata: {name: ${name}}, spec: ${spec}}`,
    );
  for (const name of ["a", "b"]) write(name);
  write("c", "{taints: [{key: node.kubernetes.io/unreachable, effect: NoSchedule}]}");
  const { metrics, port } = await start(t, directory, "own");
  await connect(port, "a");
  assert.deepEqual((await metrics.text()).match(/(?<=^bulrush_typha_)(?:agents|node_agent|ready |datastore).*/gm), [
    'agents{state="connected"} 1',
    'agents{state="missing"} 2',
    'agents{state="unknown"} 0',
    'agents{state="lagging"} 0',
    'node_agent_problem{node="b",reason="missing"} 1',
    'node_agent_problem{node="c",reason="unreachable"} 1',
    "ready 1",
    "datastore_current 1",
  ]);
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
  for (const [name, status] of [
    ["server", 200],
    ["client-cn", 403],
    [undefined, 403],
  ] as const) {
    const request = httpsRequest({ host: "127.0.0.1", port, path: "/v1/state", agent: false, ...clientTls(name) });
    const [response] = await once(request.end(), "response");
    assert.equal(response.resume().statusCode, status, name);
  }
});
