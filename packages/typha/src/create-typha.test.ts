import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { get } from "node:http";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { must, systemClock } from "@bulrush/base";
import { DatastoreError, openDatastore } from "@bulrush/datastore";
import type { SyncerType } from "@bulrush/proto";
import { createMetrics, HealthAggregator, type Metrics } from "@bulrush/runtime";
import {
  ManualClock,
  type RecordingLogger,
  recordingLogger,
  tempDirectory,
  testRandom,
  waitFor,
} from "@bulrush/testkit";
import type { CachesView, ClientsView, CompareResponse, StatusView } from "@bulrush/proto/admin";
import { loadTyphaConfig, RANDOM_PORT } from "./config/load-typha-config.ts";
import { createTypha, type Typha, type TyphaDependencies } from "./create-typha.ts";
import { certificateFile } from "./testing/certificates.ts";
import { clientTls, dial, testHello } from "./testing/websocket-client.ts";

const POLICY = (name: string, order: number): string => `
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: ${name}}
spec: {order: ${order}, selector: "all()", types: [Ingress], ingress: [{action: Allow}]}
`;

interface Fixture {
  readonly typha: Typha;
  readonly directory: string;
  readonly port: number;
  readonly adminPort: number;
  readonly health: HealthAggregator;
  readonly logger: RecordingLogger;
  readonly metrics: Metrics;
}

async function start(
  t: TestContext,
  overrides: Partial<TyphaDependencies> = {},
  settings: Readonly<Record<string, string>> = {},
): Promise<Fixture> {
  const directory = tempDirectory();
  writeFileSync(join(directory, "a.yaml"), POLICY("first", 1));
  const clock = systemClock({ keepAlive: true });
  const logger = recordingLogger();
  const health = new HealthAggregator(clock);
  const metrics = createMetrics();
  const { values } = loadTyphaConfig({
    env: {
      TYPHA_SERVERKEYFILE: certificateFile("server.key"),
      TYPHA_SERVERCERTFILE: certificateFile("server.crt"),
      TYPHA_CAFILE: certificateFile("ca.crt"),
      TYPHA_CLIENTCN: "typha-client",
      TYPHA_SHUTDOWNTIMEOUTSECS: "0.2",
      ...settings,
    },
  });
  const config = { ...values, ServerHost: "127.0.0.1", ServerPort: RANDOM_PORT, AdminPort: RANDOM_PORT };
  const typha = createTypha(config, {
    clock,
    random: testRandom,
    newEpoch: () => "epoch-1",
    logger,
    metrics,
    health,
    openDatastore: (onProblems) =>
      openDatastore({ type: "file", directory, debounceMs: 1 }, { clock, logger, onProblems }),
    serverName: "typha-test",
    ...overrides,
  });
  t.after(async () => {
    await typha.stop();
  });
  typha.start();
  const { port } = await typha.listening;
  const adminPort = (await typha.adminListening)?.port ?? 0;
  return { typha, directory, port, adminPort, health, logger, metrics };
}

function fetchJson<T>(port: number, path: string): Promise<T> {
  return new Promise((resolve, reject) => {
    get({ port, host: "127.0.0.1", path, agent: false }, (response) => {
      let text = "";
      response.on("data", (chunk) => (text += String(chunk)));
      response.on("end", () => resolve(JSON.parse(text) as T));
    }).on("error", reject);
  });
}

test("createTypha() serves a directory over mutual TLS, reports client progress and drains on stop", async (t) => {
  const { typha, directory, port, adminPort, health, metrics } = await start(t);
  const client = dial(port, clientTls("client-cn"), testHello("node-1"));
  const welcome = await client.next("welcome");
  assert.deepEqual([welcome.epoch, welcome.serverName], ["epoch-1", "typha-test"]);
  await client.when((message) => message.type === "status" && message.status === "in-sync");
  const paths = client.messages.flatMap((message) => ("kvs" in message ? message.kvs.map((kv) => kv.path) : []));
  assert.ok(paths.includes("/calico/v1/policy/GlobalNetworkPolicy//first"), paths.join());
  // Typha is ready only when all four syncer types are in sync, and they sync independently.
  await waitFor("Typha is ready", () => health.summary().ready);

  writeFileSync(join(directory, "b.yaml"), POLICY("second", 2));
  const delta = await client.when(
    (message) => message.type === "delta" && message.kvs.some((kv) => kv.path.endsWith("/second")),
  );
  client.send({ type: "ack", sequence: delta.type === "delta" ? delta.sequence : 0 });

  let clients: ClientsView;
  do {
    clients = await fetchJson<ClientsView>(adminPort, "/api/v1/clients");
  } while (clients.clients[0]?.appliedSequence === null);
  const [view] = clients.clients;
  assert.equal(clients.clients.length, 1);
  assert.equal(view?.hostname, "node-1");
  assert.equal(view?.appliedSequence, view?.serverSequence);
  assert.equal(view?.lagMs, 0);
  assert.match(await metrics.text(), /typha_connections_streaming\{syncer="felix"\} 1/);

  const stopped = typha.stop();
  assert.match(health.summary().text, /draining/);
  assert.ok(!health.summary().ready);
  assert.equal((await client.next("goodbye")).code, "draining");
  assert.equal((await client.closed).code, 1001);
  await stopped;
  const lateClient = dial(port, clientTls("client-cn"), testHello("node-1"));
  assert.match(String((await lateClient.closed).error?.message), /ECONNREFUSED/);
});

const POOL = `
apiVersion: projectcalico.org/v3
kind: IPPool
metadata: {name: pool}
spec: {cidr: 10.1.0.0/16}
---
apiVersion: projectcalico.org/v3
kind: Node
metadata: {name: node-1}
spec: {bgp: {ipv4Address: 10.0.0.1/24}}
---
apiVersion: projectcalico.org/v3
kind: BGPFilter
metadata: {name: filter}
spec: {exportV4: [{action: Accept}]}
---
apiVersion: projectcalico.org/v3
kind: CalicoNodeStatus
metadata: {name: status}
spec: {node: node-1, classes: [Agent], updatePeriodSeconds: 10}
`;

/** Key paths that each syncer type must and must not produce from the test manifests. */
const STREAMS: Readonly<Record<SyncerType, { readonly has: RegExp; readonly hasNot: RegExp }>> = {
  felix: { has: /policy\/GlobalNetworkPolicy.*ipam\/v4\/pool/s, hasNot: /bgpfilters|caliconodestatuses/ },
  bgp: { has: /bgpfilters\/filter/, hasNot: /GlobalNetworkPolicy|caliconodestatuses/ },
  "tunnel-ip-allocation": { has: /ippools\/pool|ipam\/v4\/pool/, hasNot: /GlobalNetworkPolicy|bgpfilters/ },
  "node-status": { has: /caliconodestatuses\/status/, hasNot: /nodes\/node-1|pool/ },
};

test("createTypha() serves each client the syncer type in its hello, all on one port", async (t) => {
  const { directory, port, adminPort, health } = await start(t);
  writeFileSync(join(directory, "pool.yaml"), POOL);
  for (const [syncer, { has, hasNot }] of Object.entries(STREAMS)) {
    const hello = { ...testHello(`node-${syncer}`), syncer: syncer as SyncerType };
    const client = dial(port, clientTls("client-cn"), hello);
    assert.equal((await client.next("welcome")).syncer, syncer);
    const paths = (): string =>
      client.messages
        .flatMap((message) => ("kvs" in message ? message.kvs.map((kv) => kv.path) : []))
        .toSorted((a, b) => (a < b ? 1 : -1))
        .join("\n");
    await client.when(() => has.test(paths()));
    await client.when((message) => message.type === "status" && message.status === "in-sync");
    assert.doesNotMatch(paths(), hasNot);
    assert.match(health.summary().text, new RegExp(`${syncer}-cache`));
    client.socket.terminate();
    await client.closed;
  }
  const { caches } = await fetchJson<CachesView>(adminPort, "/api/v1/caches");
  assert.deepEqual(
    caches.map(({ syncer, status }) => [syncer, status]),
    Object.keys(STREAMS).map((syncer) => [syncer, "in-sync"]),
  );
});

test("createTypha() is live but not ready, with a reason, while the datastore cannot be opened", async (t) => {
  let attempts = 0;
  const { port, adminPort, health, logger } = await start(t, {
    openDatastore: () => {
      attempts++;
      return Promise.reject(new DatastoreError("The directory is on fire", { code: "DATASTORE_FAILED" }));
    },
  });
  const client = dial(port, clientTls("client-cn"), testHello("node-1"));
  assert.equal((await client.next("status")).status, "wait-for-ready");
  const { live, ready, text } = health.summary();
  assert.deepEqual([live, ready], [true, false]);
  assert.match(text, /felix-cache.*on fire/);
  while (attempts < 2) await new Promise((resolve) => setImmediate(resolve));
  const errors = logger.records.filter(({ level }) => level === "error");
  assert.equal(errors.length, 1, "a repeated error is logged once");
  const status = await fetchJson<StatusView>(adminPort, "/api/v1/status");
  assert.deepEqual([status.state, status.ready], ["starting", false]);
});

test("createTypha() computes the connection limit from replicas and nodes, and reports peer load", async (t) => {
  const ports: number[] = [];
  const endpoints = (): SliceOptions[] => [...ports.map((port) => ({ port, ready: true })), { port: 1, ready: false }];
  const emptySlice = { ...sliceOf({ port: 2, ready: true }), endpoints: null, ports: null };
  const transport = { fetch: async () => ({ items: [emptySlice, ...endpoints().map(sliceOf)] }), close() {} };
  const settings = {
    TYPHA_CONNECTIONREBALANCINGMODE: "kubernetes",
    TYPHA_K8SSERVICEPOLLINTERVALSECS: "0.05",
    TYPHA_MAXCONNECTIONSLOWERLIMIT: "1",
  };
  const startReplica = (epoch: string): Promise<Fixture> =>
    start(t, { newEpoch: () => epoch, openServices: () => Promise.resolve(transport) }, settings);
  const [first, second] = [await startReplica("a"), await startReplica("b")];
  const yaml = ["n1", "n2", "n3"].map((name) => `apiVersion: v1\nkind: Node\nmetadata: {name: ${name}}\n`);
  writeFileSync(join(first.directory, "nodes.yaml"), yaml.join("---\n"));
  ports.push(first.port, second.port);
  const client = dial(second.port, clientTls("client-cn"), testHello("node-1"));
  await client.next("welcome");
  const status = (): Promise<StatusView> => fetchJson<StatusView>(first.adminPort, "/api/v1/status");
  let { balance } = await status();
  while (balance?.peers[0]?.streams !== 1 || !balance.peers[0].acceptsClients || balance.nodes !== 3)
    ({ balance } = await status());
  // If one of the two replicas fails, the other serves all 3 nodes. Adding 20% headroom (rounded down) and one spare
  // connection gives a limit of 4 connections, because the nodes open one type of stream.
  assert.equal(balance.limit, 4);
  assert.deepEqual([balance.typhas, balance.reason, balance.problem], [2, "fraction+20%", null]);
  assert.deepEqual(
    balance.peers.map(({ address, acceptsClients }) => [address, acceptsClients]),
    [[`127.0.0.1:${second.port}`, true]],
  );
  client.socket.terminate();
});

test("createTypha() cuts its drain short once no other replica can take the clients", async (t) => {
  const clock = new ManualClock(1_000_000);
  const self = { port: 1, ready: false, terminating: true };
  let listed: readonly SliceOptions[] | undefined;
  const fetch = t.mock.fn(async () => ({ items: must(listed, "a response").map(sliceOf) }));
  const settings = {
    TYPHA_CONNECTIONREBALANCINGMODE: "kubernetes",
    // The test must not reach any of these.
    TYPHA_SHUTDOWNTIMEOUTSECS: "1000000",
    TYPHA_SHUTDOWNCONNECTIONDROPINTERVALMAXSECS: "1000000",
    TYPHA_SERVERPONGTIMEOUTSECS: "1000000",
  };
  const openServices = () => Promise.resolve({ fetch, close() {} });
  const { typha, port, adminPort } = await start(t, { clock, openServices }, settings);
  const client = dial(port, clientTls("client-cn"), testHello("node-1"));
  try {
    await client.next("welcome");
    await waitFor("Typha has listed the replicas", () => fetch.mock.callCount() > 0);
    let isStopped = false;
    void typha.stop().then(() => (isStopped = true));
    // The list fails, the Service is missing, or another replica is starting or ready.
    for (listed of [undefined, [], [self, { port: 2, ready: false }], [self, { port: 2, ready: true }]])
      await clock.advance(20_000);
    const { clients } = await fetchJson<ClientsView>(adminPort, "/api/v1/clients");
    assert.equal(clients.length, 1);

    listed = [self];
    await waitFor("Typha has stopped", async () => {
      await clock.advance(1000);
      return isStopped;
    });
  } finally {
    client.socket.terminate();
  }
});

test("createTypha() cuts its drain short outside Kubernetes if it has no peers", async (t) => {
  const clock = new ManualClock(1_000_000);
  const settings = {
    // The test must not reach any of these.
    TYPHA_SHUTDOWNTIMEOUTSECS: "1000000",
    TYPHA_SHUTDOWNCONNECTIONDROPINTERVALMAXSECS: "1000000",
    TYPHA_SERVERPONGTIMEOUTSECS: "1000000",
  };
  const { typha, port } = await start(t, { clock }, settings);
  const client = dial(port, clientTls("client-cn"), testHello("node-1"));
  await client.next("welcome");
  const stopped = typha.stop();
  await clock.advance(10_000);
  await client.closed;
  await stopped;
});

interface SliceOptions {
  readonly port: number;
  readonly ready: boolean;
  readonly terminating?: boolean;
}

function sliceOf({ port, ...conditions }: SliceOptions): object {
  return {
    apiVersion: "discovery.k8s.io/v1",
    kind: "EndpointSlice",
    metadata: { name: `s-${port}`, labels: { "kubernetes.io/service-name": "calico-typha" } },
    ports: [{ name: "calico-typha", port }],
    endpoints: [{ addresses: ["127.0.0.1"], conditions, targetRef: { kind: "Pod", name: `p-${port}` } }],
  };
}

test("the admin API's snapshot and comparison include an EndpointSlice that agents do not receive", async (t) => {
  const { directory, port, adminPort } = await start(t);
  const path = "/calico/resources/v3/projectcalico.org/kubernetesendpointslices/default/s-80";
  const slice = {
    ...sliceOf({ port: 80, ready: true }),
    addressType: "IPv4",
    endpoints: [{ addresses: ["10.0.0.1"] }],
  };
  writeFileSync(join(directory, "slice.yaml"), JSON.stringify(slice));
  const api = `http://127.0.0.1:${adminPort}/api/v1`;
  const body = JSON.stringify({ syncer: "felix", kvs: [{ path, includes: { addressType: "IPv4" } }] });
  await waitFor("the comparison matches", async () => {
    const response = await fetch(`${api}/compare`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body,
    });
    const { status, differing } = (await response.json()) as CompareResponse;
    return status === "in-sync" && differing.length === 0;
  });

  const client = dial(port, clientTls("client-cn"), {
    ...testHello("node-1"),
    scope: { allPeers: false, namespaces: [] },
  });
  await client.when((message) => message.type === "status" && message.status === "in-sync");
  assert.ok(!client.messages.some((message) => "kvs" in message && message.kvs.some((kv) => kv.path === path)));
  client.socket.terminate();
});

test("createTypha() compares a key as differing while an update of it is held, and no other key", async (t) => {
  const clock = new ManualClock(1_000_000);
  const { directory, adminPort, metrics } = await start(t, { clock });
  const write = (namespace: string, name: string, spec: object): void => {
    const resource = { apiVersion: "projectcalico.org/v3", kind: "NetworkPolicy", metadata: { namespace, name }, spec };
    writeFileSync(join(directory, `${namespace}-${name}.json`), JSON.stringify(resource));
  };
  const pathOf = (id: string): string => `/calico/v1/policy/NetworkPolicy/${id}`;
  const differing = async (...ids: string[]): Promise<readonly string[]> => {
    const body = JSON.stringify({ syncer: "felix", kvs: ids.map((id) => ({ path: pathOf(id), includes: {} })) });
    const request = { method: "POST", headers: { "content-type": "application/json" }, body };
    const response = await fetch(`http://127.0.0.1:${adminPort}/api/v1/compare`, request);
    return ((await response.json()) as CompareResponse).differing;
  };
  const apply = async (namespace: string, name: string, spec: object): Promise<void> => {
    write(namespace, name, spec);
    await waitFor(`${name} is in the cache`, async () => (await differing(`${namespace}/${name}`)).length === 0);
  };
  await waitFor("Typha is in sync", async () => /kind_in_sync.*"NetworkPolicy"} 1/.test(await metrics.text()));
  await apply("guest", "web", {});
  // This policy costs a whole burst, and the clock stands still.
  await apply("guest", "large", { ingress: Array.from({ length: 1000 }, () => ({ action: "Allow" })) });

  write("guest", "web", { order: 1 });
  await waitFor("the update is held", async () => (await metrics.text()).includes("bulrush_typha_held_updates{"));
  await apply("shop", "web", {});
  assert.deepEqual(await differing("guest/web", "guest/large", "shop/web"), [pathOf("guest/web")]);
  await clock.advance(2000);
  assert.deepEqual(await differing("guest/web"), []);
});
