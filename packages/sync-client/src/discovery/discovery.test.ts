import assert from "node:assert/strict";
import { test } from "node:test";
import { KubeError } from "@bulrush/kube";
import type { EndpointSliceResource } from "@bulrush/model";
import { ManualClock } from "@bulrush/testkit";
import { formatServerAddress, type ServerAddress } from "../server-address.ts";
import { addressServers } from "./address-servers.ts";
import { ServiceServers, type SliceEvent } from "./service-servers.ts";
import { sliceServers } from "./slice-servers.ts";

const SERVICE = { serviceName: "calico-typha", portName: "calico-typha" };

type Endpoint = NonNullable<EndpointSliceResource["endpoints"]>[number];

function slice(name: string, endpoints: readonly Endpoint[], overrides: Partial<EndpointSliceResource> = {}) {
  const resource: EndpointSliceResource = {
    apiVersion: "discovery.k8s.io/v1",
    kind: "EndpointSlice",
    metadata: { name, namespace: "kube-system", labels: { "kubernetes.io/service-name": "calico-typha" } },
    ports: [{ name: "calico-typha", protocol: "TCP", port: 5473 }],
    endpoints,
    ...overrides,
  };
  return resource;
}

function endpoint(address: string, overrides: Partial<Endpoint> = {}): Endpoint {
  return { addresses: [address], conditions: { ready: true }, ...overrides };
}

function names(servers: readonly ServerAddress[]): string[] {
  return servers.map(
    (server) => `${formatServerAddress(server)}${server.nodeName === undefined ? "" : ` ${server.nodeName}`}`,
  );
}

const cases: readonly [title: string, slices: readonly EndpointSliceResource[], expected: readonly string[]][] = [
  ["returns no servers when there are no slices", [], []],
  [
    "returns ready endpoints with their nodes",
    [slice("a", [endpoint("10.0.0.1", { nodeName: "n1" }), endpoint("fd00::1")])],
    ["10.0.0.1:5473 n1", "[fd00::1]:5473"],
  ],
  ["skips an endpoint that is not ready", [slice("a", [endpoint("10.0.0.1", { conditions: { ready: false } })])], []],
  ["includes an endpoint with unknown readiness", [slice("a", [{ addresses: ["10.0.0.1"] }])], ["10.0.0.1:5473"]],
  [
    "deduplicates an endpoint that is in two slices",
    [slice("a", [endpoint("10.0.0.1")]), slice("b", [endpoint("10.0.0.1")])],
    ["10.0.0.1:5473"],
  ],
  [
    "skips slices that lack the named port",
    [slice("a", [endpoint("10.0.0.1")]), slice("b", [endpoint("10.0.0.2")], { ports: [{ port: 1 }] })],
    ["10.0.0.1:5473"],
  ],
  ["skips slices of another Service", [slice("a", [endpoint("10.0.0.1")], { metadata: { name: "a" } })], []],
];
for (const [title, slices, expected] of cases)
  test(`sliceServers() ${title}`, () => assert.deepEqual(names(sliceServers(slices, SERVICE)), expected));

test("addressServers() uses an IP address directly and resolves a host name on every call", async () => {
  const queries: string[] = [];
  let addresses = ["10.0.0.1", "fd00::1", "10.0.0.1"];
  const resolveHost = (name: string): Promise<string[]> => {
    queries.push(name);
    return addresses.length === 0 ? Promise.reject(new Error("ENOTFOUND")) : Promise.resolve(addresses);
  };
  assert.deepEqual(names(await addressServers("10.0.0.9:5473", resolveHost).list()), ["10.0.0.9:5473"]);
  assert.deepEqual(names(await addressServers("[fd00::9]:5473", resolveHost).list()), ["[fd00::9]:5473"]);
  assert.deepEqual(queries, []);
  const byName = addressServers("typha.example:5473", resolveHost);
  assert.deepEqual(names(await byName.list()), ["10.0.0.1:5473", "[fd00::1]:5473"]);
  addresses = ["10.0.0.2"];
  assert.deepEqual(names(await byName.list()), ["10.0.0.2:5473"]);
  addresses = [];
  await assert.rejects(byName.list(), /ENOTFOUND/);
  assert.deepEqual(queries, ["typha.example", "typha.example", "typha.example"]);
  assert.throws(() => addressServers("typha.example"), { code: "SYNC_CLIENT_BAD_ADDRESS" });
});

/** A fake EndpointSlice API that the test controls. */
class FakeApi {
  readonly calls: string[] = [];
  slices: readonly EndpointSliceResource[] | Error = [];
  #send: ((events: readonly SliceEvent[] | undefined) => void) | undefined;

  list(): Promise<{ slices: readonly EndpointSliceResource[]; revision: string }> {
    this.calls.push("list");
    if (this.slices instanceof Error) return Promise.reject(this.slices);
    return Promise.resolve({ slices: this.slices, revision: `r${this.calls.length}` });
  }

  async *watch(revision: string): AsyncGenerator<readonly SliceEvent[], void, void> {
    this.calls.push(`watch ${revision}`);
    for (;;) {
      const events = await new Promise<readonly SliceEvent[] | undefined>((resolve) => (this.#send = resolve));
      if (events === undefined) return;
      yield events;
    }
  }

  /** Sends events to the open watch, or ends the watch if `events` is undefined. */
  send(events: readonly SliceEvent[] | undefined): void {
    this.#send?.(events);
  }
}

function startDiscovery(api: FakeApi): { servers: ServiceServers; clock: ManualClock; changes: () => number } {
  const clock = new ManualClock();
  const servers = new ServiceServers({ ...SERVICE, feed: api, clock, random: () => 0 });
  let changes = 0;
  servers.subscribe(() => void changes++);
  return { servers, clock, changes: () => changes };
}

test("ServiceServers lists once and then watches for changes", async () => {
  const api = new FakeApi();
  api.slices = [slice("a", [endpoint("10.0.0.1")])];
  const { servers, clock, changes } = startDiscovery(api);
  assert.deepEqual(names(await servers.list()), ["10.0.0.1:5473"]);
  await clock.advance(0);
  api.send([{ type: "set", slice: slice("b", [endpoint("10.0.0.2")]) }]);
  await clock.advance(0);
  assert.deepEqual(names(await servers.list()), ["10.0.0.1:5473", "10.0.0.2:5473"]);
  const before = changes();
  api.send([
    { type: "set", slice: slice("b", [endpoint("10.0.0.2"), endpoint("10.0.0.3", { conditions: { ready: false } })]) },
  ]);
  await clock.advance(0);
  assert.equal(changes(), before, "an unready endpoint triggers no notification");
  api.send([{ type: "deleted", name: "a" }]);
  await clock.advance(0);
  assert.deepEqual(names(await servers.list()), ["10.0.0.2:5473"]);
  assert.equal(changes(), before + 1);
  assert.deepEqual(api.calls, ["list", "watch r1"]);
  servers.close();
});

test("ServiceServers uses unready endpoints only while none is ready, and reports changes of readiness", async (t) => {
  const api = new FakeApi();
  const { servers, clock, changes } = startDiscovery(api);
  t.after(() => servers.close());
  await servers.list();
  await clock.advance(0);
  const [ready, unready, terminating] = [{ ready: true }, { ready: false }, { ready: false, terminating: true }];
  for (const [states, expected] of [
    [[ready, unready], ["10.0.0.0:5473"]],
    [
      [unready, unready],
      ["10.0.0.0:5473", "10.0.0.1:5473"],
    ],
    [[terminating, unready], ["10.0.0.1:5473"]],
    // The servers are the same, but a client that is backing off should try again.
    [[terminating, ready], ["10.0.0.1:5473"]],
    [[terminating, terminating], []],
  ] as const) {
    const before = changes();
    const endpoints = states.map((conditions, i) => endpoint(`10.0.0.${i}`, { conditions }));
    api.send([{ type: "set", slice: slice("a", endpoints) }]);
    await clock.advance(0);
    assert.deepEqual([names(await servers.list()), changes()], [expected, before + 1], JSON.stringify(states));
  }
});

test("ServiceServers relists after a watch ends and keeps its servers during an API outage", async () => {
  const api = new FakeApi();
  api.slices = [slice("a", [endpoint("10.0.0.1")])];
  const { servers, clock } = startDiscovery(api);
  await servers.list();
  await clock.advance(0);
  api.slices = new Error("connection refused");
  api.send(undefined);
  await clock.advance(1000);
  assert.deepEqual(api.calls, ["list", "watch r1", "list"]);
  assert.deepEqual(names(await servers.list()), ["10.0.0.1:5473"]);
  api.slices = [];
  // The retry delay starts at one second and doubles after each failure.
  await clock.advance(2000);
  assert.equal(api.calls.at(-2), "list");
  assert.deepEqual(await servers.list(), []);
  servers.close();
});

test("ServiceServers reports the API error or a timeout until the first list succeeds", async () => {
  const api = new FakeApi();
  api.slices = new Error("endpointslices is forbidden");
  const { servers, clock } = startDiscovery(api);
  await assert.rejects(servers.list(), /EndpointSlices of calico-typha: endpointslices is forbidden/);
  servers.close();
  const silent = new ServiceServers({
    ...SERVICE,
    feed: {
      list: () => new Promise(() => {}),
      watch: () => assert.fail("watch must not be called before a list succeeds"),
    },
    clock,
    random: () => 0,
  });
  const listed = assert.rejects(silent.list(), /timed out after 10 s/);
  await clock.advance(10_000);
  await listed;
  silent.close();
  assert.equal(clock.pending, 0);
});

for (const [title, error, lists] of [
  ["every second while the API server is unreachable", new KubeError("KUBE_UNAVAILABLE", "List", "refused"), 11],
  [
    "with backoff if the API server refuses",
    new KubeError("KUBE_UNAUTHORIZED", "List", "no", { data: { status: 403 } }),
    4,
  ],
] as const)
  test(`ServiceServers retries its first list ${title}`, async (t) => {
    const api = new FakeApi();
    api.slices = error;
    const { servers, clock } = startDiscovery(api);
    t.after(() => servers.close());
    await assert.rejects(servers.list());
    await clock.advance(10_000);
    assert.equal(api.calls.length, lists);
  });
