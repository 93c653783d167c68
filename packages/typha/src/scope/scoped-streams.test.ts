import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { must, seededRandom } from "@bulrush/base";
import { type KV, labelMap, networkSet, policy, update, workload } from "@bulrush/calc/testing";
import { convertResources } from "@bulrush/convert";
import { formatKey, NAMESPACE_LABEL, type NetworkSet, parseKey, type PeerGroup, type Update } from "@bulrush/model";
import type { Hello } from "@bulrush/proto";
import { createMetrics, silentLogger } from "@bulrush/runtime";
import { Choices, ManualClock } from "@bulrush/testkit";
import { createServerMetrics } from "../server/server-metrics.ts";
import { DEFAULT_SERVER_SETTINGS, type SyncServerSettings } from "../server/settings.ts";
import { SyncServer } from "../server/sync-server.ts";
import { FakeTransport } from "../testing/fake-transport.ts";
import { testPipeline } from "../testing/pipeline.ts";
import { testHello } from "../testing/websocket-client.ts";

const SCOPE = { allPeers: false, namespaces: [] };
const set = ({ key, value }: KV): Update => update(key, value);
const drop = ({ key }: KV): Update => update(key, undefined);
const pod = (name: string, node: string, app: string, address: string): KV =>
  workload(name, { labels: labelMap({ app, [NAMESPACE_LABEL]: "shop" }), ipv4_nets: [`${address}/32`] }, node);
const admit = (app: string, peers: string): KV =>
  policy(
    app,
    { selector: `app == '${app}' && ${NAMESPACE_LABEL} == 'shop'`, inbound_rules: [{ src_selector: peers }] },
    "NetworkPolicy",
    "shop",
  );

const WEB = pod("web", "c", "web", "10.0.3.1");
const BATCH = pod("batch", "c", "batch", "10.0.3.2");
const CLUSTER = [
  pod("db-a", "a", "db", "10.0.1.1"),
  pod("db-b", "b", "db", "10.0.2.1"),
  WEB,
  BATCH,
  admit("db", "app == 'web'"),
  admit("batch", "app == 'none'"),
];

const distinctPods = (length: number): KV[] =>
  Array.from({ length }, (_, i) => pod(`p${i}`, "far", `app-${i}`, `10.1.${i >> 8}.${i & 255}`));

/** Lets the server finish its queued snapshots and writes. */
async function settle(): Promise<void> {
  for (let i = 0; i < 20; i++) await turn();
}

class NodeTransport extends FakeTransport {
  node: string | undefined;
  /** The buffers as written, to compare their identity. */
  readonly buffers: Buffer[] = [];
  writeCount = 0;
  pings = 0;

  ping(): void {
    this.pings++;
  }

  override write(frames: readonly Buffer[], done: () => void): void {
    this.buffers.push(...frames);
    this.writeCount++;
    super.write(frames, done);
  }

  /** Returns the keys of one type that the node holds. */
  held(type: string): Map<string, unknown> {
    const all = new Map(
      this.messages.flatMap((message) => ("kvs" in message ? message.kvs : [])).map(({ path, value }) => [path, value]),
    );
    return new Map([...all].filter(([path, value]) => value !== undefined && parseKey(path)?.type === type));
  }

  get kvCount(): number {
    return this.messages.flatMap((message) => ("kvs" in message ? message.kvs : [])).length;
  }

  get peers(): string[] {
    return [...this.held("PeerGroup").values()].flatMap((group) => (group as PeerGroup).nets).sort();
  }

  get addresses(): unknown[] {
    return this.messages.flatMap((message) => (message.type === "delta" && message.addresses) || []);
  }
}

function start(
  contents: readonly Update[] | undefined,
  settings: Partial<SyncServerSettings> = {},
  maxMessageKVs = 100,
  yieldToEventLoop = (): Promise<void> => Promise.resolve(),
) {
  const clock = new ManualClock(1e9);
  const { cache, stream } = testPipeline({ clock, maxMessageKVs, yieldToEventLoop });
  const server = new SyncServer({
    settings: { ...DEFAULT_SERVER_SETTINGS, ...settings },
    streams: [stream],
    clock,
    random: () => 0.5,
    defer: setImmediate,
    logger: silentLogger,
    metrics: createServerMetrics(createMetrics()),
  });
  // Each update has the next datastore revision.
  let revision = 0;
  const publish = (...changes: Update[]): Promise<void> => {
    const updates = changes.map((change) => ({ ...change, revision: String(++revision) }));
    cache.publish({ updates, status: "in-sync", nowMs: clock.nowMs() });
    return settle();
  };
  const connect = async (name: string, hello: Partial<Hello> = { scope: SCOPE }): Promise<NodeTransport> => {
    // The client "tool" has no node identity, as with a Typha that does not require it.
    const node = Object.assign(new NodeTransport(name), { node: name === "tool" ? undefined : name });
    server.accept(node);
    node.send({ ...testHello(name), ...hello });
    await settle();
    return node;
  };
  const advance = async (ms: number): Promise<void> => {
    await clock.advance(ms);
    await settle();
  };
  if (contents !== undefined) void publish(...contents);
  return { advance, cache, clock, connect, publish, scopes: must(stream.scopes, "the scoped streams"), server };
}

test("sends a node its own endpoints, their policies and those policies' peers, and nothing else", async () => {
  const a = await start([...CLUSTER, networkSet("blocked", ["1.0.0.0/8"], {})].map(set)).connect("a");
  assert.deepEqual([...a.held("WorkloadEndpoint").keys()], ["/calico/v1/host/a/workload/orch/db-a/endpoint/ep"]);
  assert.deepEqual([...a.held("Policy").keys()], ["/calico/v1/policy/NetworkPolicy/shop/db"]);
  assert.deepEqual([a.peers, a.held("NetworkSet").size], [["10.0.3.1/32"], 0]);
  assert.deepEqual(
    [...a.held("ClusterCounts").values()],
    [{ hosts: 3, workloadEndpoints: 4, hostEndpoints: 0, policies: 2, profiles: 0, tiers: 0 }],
  );
});

test("sends only the metadata of a Node that agents read", async () => {
  const read = {
    name: "b",
    labels: { zone: "1" },
    annotations: { "projectcalico.org/BulrushNetworking": "CrossSubnet" },
  };
  const node = { apiVersion: "projectcalico.org/v3", kind: "Node", spec: { ipv4VXLANTunnelAddr: "10.0.2.0" } };
  const metadata = { ...read, uid: "1234", annotations: { ...read.annotations, other: "x" } };
  const key = { type: "Resource", kind: "Node", namespace: "", name: "b" } as const;
  const a = await start([update(key, { ...node, metadata })]).connect("a");
  assert.deepEqual([...a.held("Resource").values()], [{ ...node, metadata: read }]);
});

test("sends no peers for a named port of an ingress rule", async () => {
  const named = policy("named", { inbound_rules: [{ protocol: "tcp", dst_ports: ["http"] }] });
  const c = await start([...CLUSTER, named].map(set)).connect("c");
  assert.deepEqual([c.held("Policy").size, c.peers], [2, []]);
});

test("sends nothing to a node during the initial sync, and then its scope before the in-sync status", async () => {
  const typha = start(undefined);
  const a = await typha.connect("a");
  assert.equal(a.messages.length, 0);
  await typha.publish(...CLUSTER.map(set));
  await typha.advance(100);
  const last = a.messages.findLast(({ type }) => type !== "position");
  assert.deepEqual([a.peers, last], [["10.0.3.1/32"], { type: "status", sequence: 1, status: "in-sync" }]);
});

test("gives nodes with equal updates the same buffer, and counts the others as current", async () => {
  const typha = start(CLUSTER.map(set));
  const nodes = [await typha.connect("a"), await typha.connect("b"), await typha.connect("c")] as const;
  const applied = (): unknown[] => typha.server.sessions().map(({ stream }) => stream?.progress().appliedSequence);
  assert.deepEqual(applied(), [undefined, undefined, undefined]);
  for (const node of nodes) {
    node.send({ type: "ack", sequence: 1 });
    node.buffers.length = 0;
  }
  await typha.publish(set(admit("db", "app == 'batch'")));
  assert.deepEqual(
    nodes.map(({ buffers }) => buffers.length),
    [1, 1, 0],
  );
  assert.equal(nodes[0].buffers[0], nodes[1].buffers[0]);
  assert.deepEqual([nodes[0].peers, applied()], [["10.0.3.2/32"], [1, 1, 2]]);
  nodes[0].send({ type: "ack", sequence: 2 });
  assert.deepEqual(applied(), [2, 1, 2]);
});

test("sends the notices of addresses outside the scope every 10 s under churn, even after a reuse", async () => {
  const typha = start(CLUSTER.map(set));
  const a = await typha.connect("a");
  // The first cluster counts took one broadcast of the burst.
  for (let i = 0; i < 9; i++) await typha.publish(set(pod(`job-${i}`, "c", "job", `10.0.4.${i}`)));
  assert.equal(a.addresses.length, 9);
  a.messages.length = 0;
  await typha.publish(drop(pod("job-0", "c", "", "")), drop(BATCH));
  await typha.publish(set(pod("heir", "b", "job", "10.0.3.2")));
  await typha.advance(9000);
  assert.equal(a.addresses.length, 0);
  await typha.advance(1000);
  assert.deepEqual(a.addresses, [
    { address: "10.0.4.0", isOwned: false, releasedBy: "c" },
    { address: "10.0.3.2", isOwned: true },
  ]);
});

test("releases no address when a pod changes its labels, or returns before the broadcast", async () => {
  const typha = start(CLUSTER.map(set));
  const a = await typha.connect("a");
  await typha.publish(set(pod("web", "c", "other", "10.0.3.1")), drop(BATCH), set(BATCH));
  assert.deepEqual([a.peers, a.addresses], [[], [{ address: "10.0.3.2", isOwned: true }]]);
});

test("repeats the recent notices only to the nodes that reconnect, and encodes them once", async () => {
  const young = { ...set(pod("new", "c", "job", "10.0.3.9")), createdAtMs: 1e9 };
  const typha = start([...CLUSTER.map(set), young]);
  await typha.publish(drop(WEB));
  const fresh = await typha.connect("d");
  const { writeCount } = fresh;
  const a = await typha.connect("a", { scope: SCOPE, position: [] });
  const b = await typha.connect("b", { scope: SCOPE, position: [] });
  await typha.advance(1000);
  assert.deepEqual(a.addresses, [
    { address: "10.0.3.9", isOwned: true },
    { address: "10.0.3.1", isOwned: false, releasedBy: "c" },
  ]);
  assert.equal(a.buffers.at(-1), b.buffers.at(-1));
  assert.deepEqual([fresh.addresses, fresh.writeCount], [[], writeCount]);
});

test("deletes the peers of a node that is no longer wide in the background", async () => {
  const pods = Array.from({ length: 200 }, (_, i) => pod(`p${i}`, "c", `app-${i}`, `10.0.5.${i}`));
  const typha = start([...CLUSTER, ...pods, admit("db", "all()")].map(set));
  const a = await typha.connect("a");
  await typha.publish(set(admit("db", "app == 'web'")));
  assert.equal(a.peers.length, 204);
  await typha.advance(100);
  assert.deepEqual(a.peers, ["10.0.3.1/32"]);
});

test("sends all policies of a namespace with too many selectors, but only to the nodes of its pods", async () => {
  const policies = Array.from({ length: 200 }, (_, i) => admit(`app-${i}`, "app == 'none'"));
  const typha = start([...CLUSTER, ...policies, workload("other", {}, "d")].map(set));
  const [a, d] = [await typha.connect("a"), await typha.connect("d")];
  assert.deepEqual([a.held("Policy").size, d.held("Policy").size], [202, 0]);
  await typha.publish(...policies.map(drop));
  await typha.advance(100);
  assert.equal(a.held("Policy").size, 1);
});

test("sends a static pod's policies before it confirms the namespace", async () => {
  const typha = start(CLUSTER.map(set));
  const d = await typha.connect("d");
  d.send({ type: "scope", scope: { ...SCOPE, namespaces: ["shop"] } });
  await typha.advance(100);
  const last = d.messages.flatMap((message) => ("kvs" in message ? message.kvs : [])).at(-1);
  assert.deepEqual(
    [d.held("Policy").size, last?.path, last?.value],
    [2, formatKey({ type: "Scope" }), { namespaces: ["shop"] }],
  );
});

test("sends every peer once the datastore routes by workload address", async () => {
  const typha = start(CLUSTER.map(set));
  const d = await typha.connect("d");
  await typha.publish(update({ type: "GlobalConfig", name: "RouteSource" }, "WorkloadIPs"));
  assert.equal(d.peers.length, 4);
});

test("refuses the full stream to an authenticated node, whatever its protocol version", async () => {
  const typha = start(CLUSTER.map(set));
  assert.match(
    (await typha.connect("a", {})).takeReceived().join(),
    /^reject identity: Node a may read only its own scope/,
  );
  assert.equal((await typha.connect("tool", {})).held("WorkloadEndpoint").size, 4);
  for (const version of [1, 2, 9999])
    assert.match((await typha.connect("a", { version })).takeReceived().join(), /^reject /);
});

test("refuses a node that opens its scope too often, and no other node", async () => {
  const typha = start(CLUSTER.map(set));
  for (let i = 0; i < 32; i++) (await typha.connect("a")).hangUp();
  assert.match((await typha.connect("a")).takeReceived().join(), /Node a reconnects too often/);
  assert.equal((await typha.connect("b")).peers.length, 1);
});

test("disconnects a node whose unsent frames exceed the limit", async () => {
  const typha = start(CLUSTER.map(set), { maxBacklogBytes: 2000 });
  const a = await typha.connect("a");
  a.reading = false;
  for (let i = 0; i < 20; i++) await typha.publish(set(pod(`web-${i}`, "c", "web", `10.0.6.${i}`)));
  await typha.advance(1000);
  a.read();
  assert.match(a.takeReceived().join(), /goodbye fell-behind/);
});

test("honors AssumeNeededOnEveryNode only for a cluster-scoped policy", async () => {
  const hinted = { selector: "has(nobody)", performance_hints: ["AssumeNeededOnEveryNode"] };
  const tenant = policy("wide", { ...hinted, inbound_rules: [{ src_selector: "all()" }] }, "NetworkPolicy", "shop");
  const admin = policy("admin", hinted);
  const d = await start([...CLUSTER, tenant, admin].map(set)).connect("d");
  assert.deepEqual([[...d.held("Policy").keys()], d.peers], [[formatKey(admin.key)], []]);
});

test("encodes the peers of a node that turns wide one batch per write, without holding up other nodes", async () => {
  const typha = start([...CLUSTER, ...distinctPods(3000)].map(set));
  const [a, c] = [await typha.connect("a"), await typha.connect("c")];
  a.reading = false;
  await typha.publish(set(admit("db", "all()")), set(admit("batch", "app == 'web'")));
  assert.deepEqual(c.peers, ["10.0.3.1/32"]);
  a.read();
  assert.ok(a.peers.length < 1000, "The first write has more than one batch");
  await settle();
  assert.equal(a.peers.length, 3004);
});

test("stops matching a namespace's selectors that scan all peers, but not those that use an index", async () => {
  const typha = start([...CLUSTER, ...distinctPods(4100)].map(set));
  const a = await typha.connect("a");
  const peersWith = async (selector: (i: number) => string): Promise<number> => {
    const inbound_rules = Array.from({ length: 100 }, (_, i) => ({ src_selector: selector(i) }));
    await typha.publish(set(policy("many", { inbound_rules }, "NetworkPolicy", "shop")));
    await settle();
    return a.peers.length;
  };
  assert.equal(await peersWith((i) => `app == 'app-${i}'`), 101);
  await typha.publish(drop(policy("many", {}, "NetworkPolicy", "shop")));
  assert.equal(await peersWith((i) => `app contains 'z${i}' || !has(app)`), 4104);
});

test("slow, stalled and reconnecting nodes get deltas in order, and reach the current state", async () => {
  const d = new Choices(seededRandom(1));
  const typha = start([...CLUSTER, ...distinctPods(300)].map(set), { pingIntervalMs: 500, pongTimeoutMs: 1e6 });
  const nodes = [await typha.connect("a"), await typha.connect("b")];
  const all = [...nodes];
  for (let i = 0; i < 200; i++) {
    const index = d.below(2);
    const node = nodes[index] as NodeTransport;
    node.send({ type: "pong", pingSentAtMs: 0 });
    if (d.chance(0.3)) node.read();
    if (d.chance(0.3)) node.reading = false;
    if (d.chance(0.1)) node.hangUp();
    // Changes arrive while the new snapshot is being encoded.
    const reconnected = node.closed ? typha.connect(node.peer) : undefined;
    await turn();
    const churn = d.pick([set, drop])(pod("churn", "c", d.pick(["web", "job"]), `10.0.7.${i}`));
    await typha.publish(d.chance(0.2) ? set(admit("db", d.pick(["all()", "app == 'web'"]))) : churn);
    if (reconnected) all.push((nodes[index] = await reconnected));
    await typha.advance(d.below(300));
  }
  for (const node of nodes) node.read();
  await typha.publish(set(admit("db", "app == 'web'")), set(pod("churn", "c", "web", "10.0.8.1")));
  await typha.advance(100);
  await typha.advance(300_000);
  for (const { peers } of nodes) assert.deepEqual(peers, ["10.0.3.1/32", "10.0.8.1/32"]);
  for (const { messages } of all) {
    const positions = messages.flatMap((m) =>
      m.type === "delta" ? [m.fromSequence, m.sequence] : m.type === "welcome" ? m.sequence : [],
    );
    assert.deepEqual(
      positions,
      positions.toSorted((a, b) => a - b),
    );
  }
});

test("limits the KVs per delta, and advances a node's position only with the last part of a change", async () => {
  const peers = Array.from({ length: 8 }, (_, i) => pod(`p${i}`, "c", `app${i}`, `10.0.4.${i}`));
  const { connect, publish } = start([...CLUSTER, ...peers].map(set), {}, 3);
  const [scoped, full] = [await connect("a"), await connect("tool", {})];
  const deltasOf = ({ messages }: NodeTransport) =>
    messages.filter((each) => each.type === "delta").filter(({ kvs }) => kvs.length > 0);
  await publish(set(admit("db", "has(app)")));
  assert.equal(scoped.peers.length, 12);
  assert.deepEqual(
    deltasOf(scoped).map(({ kvs }) => kvs.length),
    [3, 3, 3, 2],
  );
  assert.deepEqual(
    deltasOf(scoped).map((each) => each.sequence - each.fromSequence),
    [0, 0, 0, 1],
  );
  await publish(...peers.map(drop));
  assert.deepEqual(
    deltasOf(full).map(({ kvs }) => kvs.length),
    [1, 3, 3, 2],
  );
});

const WIDE = [...CLUSTER, ...distinctPods(2000), admit("db", "all()")].map(set);
const NO_PINGS = { pingIntervalMs: 1e9 };

test("encodes only the changed bucket again for the next wide node, even after the last one has left", async () => {
  const typha = start(WIDE);
  const a = await typha.connect("a");
  a.hangUp();
  await typha.publish(set(pod("p7", "far", "app-7", "10.2.0.7")));
  const b = await typha.connect("b");
  assert.deepEqual(
    [b.peers.length, b.peers.includes("10.2.0.7/32"), b.peers.includes("10.1.0.7/32")],
    [2004, true, false],
  );
  const bytes = (buffers: Buffer[]): number => Buffer.concat(buffers).length;
  assert.ok(bytes(b.buffers.filter((buffer) => !a.buffers.includes(buffer))) < bytes(b.buffers) / 8);
  assert.partialDeepStrictEqual(typha.cache.counters.snapshots, { generated: 1, reused: 1 });
});

test("keeps a large topic current for five minutes after a node's last pod that needs it", async () => {
  const typha = start(WIDE, NO_PINGS);
  const d = await typha.connect("d");
  const job = pod("job", "d", "db", "10.0.9.1");
  await typha.publish(set(job));
  const sent = d.kvCount;
  for (let i = 0; i < 3; i++) {
    await typha.publish(drop(job));
    await typha.advance(200_000);
    await typha.publish(set(job));
  }
  await typha.publish(drop(job), drop(WEB));
  await typha.advance(299_000);
  assert.ok(d.kvCount - sent < 50, "The peers were sent or deleted again");
  assert.equal(d.peers.length, 2003);
  await typha.advance(2000);
  assert.deepEqual(d.peers, []);
});

test("keeps only a node's last eight unused topics", async () => {
  const pods = Array.from({ length: 3000 }, (_, i) =>
    pod(`p${i}`, "far", `${i % 10}-${i}`, `10.1.${i >> 8}.${i & 255}`),
  );
  const typha = start([...CLUSTER, ...pods].map(set));
  const a = await typha.connect("a");
  for (let i = 0; i <= 10; i++) await typha.publish(set(admit("db", `app starts with '${i}-'`)));
  await typha.advance(100);
  assert.equal(a.peers.length, 8 * 300);
});

test("gives all nodes the same buffer for the peers that a namespace label adds, whatever they have", async () => {
  const member = (i: number): KV =>
    workload(
      `m${i}`,
      { labels: labelMap({ app: `m${i}` }), profile_ids: ["team"], ipv4_nets: [`10.3.0.${i}/32`] },
      "far",
    );
  const key = { type: "Resource", kind: "Profile", namespace: "", name: "team" } as const;
  const profile = (labelsToApply: Record<string, string>): Update =>
    update(key, {
      apiVersion: "projectcalico.org/v3",
      kind: "Profile",
      metadata: { name: "team" },
      spec: { labelsToApply },
    });
  const shared = policy("shared", { inbound_rules: [{ src_selector: "has(shared)" }] });
  const members = Array.from({ length: 40 }, (_, i) => member(i));
  const typha = start([profile({}), ...[...CLUSTER, ...members, shared, admit("db", "app == 'm1'")].map(set)]);
  const [a, c] = [await typha.connect("a"), await typha.connect("c")];
  a.buffers.length = c.buffers.length = 0;
  await typha.publish(profile({ shared: "yes" }));
  assert.deepEqual([a.peers.length, c.peers.length], [40, 40]);
  assert.ok(a.buffers.every((buffer) => c.buffers.includes(buffer)));
  const d = await typha.connect("d");
  const b = await typha.connect("b");
  a.buffers.length = 0;
  await typha.publish(profile({}));
  assert.deepEqual([a.peers, c.peers, d.peers], [["10.3.0.1/32"], [], []]);
  assert.ok(a.buffers.every((buffer) => b.buffers.includes(buffer)));
});

test("batches pod churn only for the clients that get many writes, and never a policy or a node's own pod", async () => {
  const typha = start([...CLUSTER, admit("batch", "app == 'rare'")].map(set), { churnIntervalMs: 40 });
  const [busy, quiet, full] = [await typha.connect("a"), await typha.connect("c"), await typha.connect("tool", {})];
  const churn = (i: number): Promise<void> => typha.publish(set(pod(`w${i}`, "far", "web", `10.0.6.${i}`)));
  // This also uses up the burst of the broadcasts.
  for (let i = 0; i < 20; i++) await churn(i);
  await typha.advance(400);
  for (let i = 20; i < 40; i++) await churn(i);
  busy.writeCount = full.writeCount = 0;
  for (let i = 40; i < 80; i++) {
    await churn(i);
    await typha.advance(10);
  }
  assert.deepEqual([busy.writeCount, full.writeCount, busy.peers.length], [10, 10, 81]);
  await churn(80);
  await typha.publish(set(pod("rare", "far", "rare", "10.0.7.1")));
  assert.deepEqual([busy.peers.length, quiet.peers], [81, ["10.0.7.1/32"]]);
  await typha.publish(set(pod("own", "a", "db", "10.0.1.2")));
  assert.deepEqual([busy.peers.length, busy.held("WorkloadEndpoint").size], [82, 2]);
  await typha.publish(drop(admit("db", "")));
  assert.deepEqual([busy.held("Policy").size, full.held("Policy").size], [0, 1]);
});

test("pings a node whose snapshot is queued, so that its read timeout does not expire", async () => {
  const busy = Promise.withResolvers<void>();
  const typha = start(CLUSTER.map(set), {}, 100, () => busy.promise);
  await typha.connect("a");
  const b = await typha.connect("b");
  await typha.advance(35_000);
  assert.deepEqual([b.pings, b.messages.length], [3, 0]);
  busy.resolve();
  await settle();
  assert.deepEqual(b.peers, ["10.0.3.1/32"]);
});

test("keeps pinging a node beyond the write timeout while other clients get snapshots", async () => {
  const typha = start([], { writeTimeoutMs: 45_000 }, 100, () => new Promise(() => {}));
  const queued = await typha.connect("a");
  await typha.advance(40_000);
  await typha.connect("tool", {});
  await typha.advance(100_000);
  assert.deepEqual([queued.pings, queued.messages.length], [8, 0]);
});

test("stops pinging a node whose snapshot never comes, so that it moves to another replica", async () => {
  const typha = start(CLUSTER.map(set), { writeTimeoutMs: 45_000 }, 100, () => new Promise(() => {}));
  await typha.connect("a");
  const b = await typha.connect("b");
  await typha.advance(100_000);
  assert.deepEqual([b.pings, b.messages.length], [4, 0]);
});

test("does not encode a bucket's values again for the next node that turns wide", async () => {
  let reads = 0;
  const counted = (i: number): Update => {
    const { key, value } = networkSet(`set-${i}`, [], { app: "x" });
    const nets = new Proxy([`1.0.${i >> 8}.${i & 255}/32`], {
      get(list, name) {
        reads++;
        return Reflect.get(list, name);
      },
    });
    return update(key, { ...(value as NetworkSet), nets });
  };
  const typha = start([...WIDE, ...Array.from({ length: 300 }, (_, i) => counted(i))]);
  const [d, e] = [await typha.connect("d"), await typha.connect("e")];
  reads = 0;
  await typha.publish(set(pod("job-d", "d", "db", "10.0.9.1")));
  await settle();
  const firstReads = reads;
  await typha.publish(set(pod("job-e", "e", "db", "10.0.9.2")));
  await settle();
  assert.deepEqual([d.held("NetworkSet").size, e.held("NetworkSet").size], [300, 300]);
  assert.ok(reads - firstReads < firstReads / 4);
});

test("gives all nodes the same buffers for a large change whose keys they get one by one", async () => {
  const everyNode = policy("shared", { inbound_rules: [{ src_selector: "app starts with 'app-'" }] });
  const typha = start([...CLUSTER, everyNode].map(set));
  const [a, c] = [await typha.connect("a"), await typha.connect("c")];
  a.buffers.length = c.buffers.length = 0;
  await typha.publish(...distinctPods(2000).map(set));
  await settle();
  assert.ok(a.peers.length >= 2000);
  assert.ok(a.buffers.every((buffer) => c.buffers.includes(buffer)));
});

const NO_POLICY = { namespaces: [], clusterHasNoPolicy: true };
const MAY_HAVE_POLICY = { namespaces: [] };
const scopeOf = (node: NodeTransport): unknown => node.held("Scope").values().next().value;

test("every node must acknowledge the cluster's first policy, even if that policy selects none of its pods", async () => {
  const typha = start([WEB, policy("draft", {}, "StagedNetworkPolicy", "shop")].map(set));
  typha.scopes.isKubernetes = true;
  const node = await typha.connect("a");
  const applied = (): unknown => typha.server.sessions()[0]?.stream?.progress().appliedSequence;
  node.send({ type: "ack", sequence: 1 });
  assert.deepEqual(scopeOf(node), NO_POLICY);

  const first = admit("web", "all()");
  await typha.publish(set(first));
  assert.deepEqual(scopeOf(node), MAY_HAVE_POLICY);
  assert.equal(node.held("Policy").size, 0);
  assert.equal(applied(), 1);
  node.send({ type: "ack", sequence: 2 });
  assert.equal(applied(), 2);
  assert.deepEqual(scopeOf(await typha.connect("b")), MAY_HAVE_POLICY);

  const second = admit("db", "all()");
  await typha.publish(set(admit("web", "has(app)")), set(second));
  await typha.publish(drop(first));
  assert.deepEqual(scopeOf(node), MAY_HAVE_POLICY);
  await typha.publish(drop(second));
  assert.deepEqual(scopeOf(node), NO_POLICY);
});

test("a policy that is switched on and off reopens the nodes three times, and then once a minute", async () => {
  const typha = start([set(WEB)]);
  typha.scopes.isKubernetes = true;
  const node = await typha.connect("a");
  const only = admit("web", "all()");
  const scopes: unknown[] = [];
  for (let flip = 0; flip < 5; flip++) {
    await typha.publish(set(only));
    assert.deepEqual(scopeOf(node), MAY_HAVE_POLICY);
    await typha.publish(drop(only));
    scopes.push(scopeOf(node));
  }
  assert.deepEqual(scopes, [NO_POLICY, NO_POLICY, NO_POLICY, MAY_HAVE_POLICY, MAY_HAVE_POLICY]);
  await typha.clock.advance(60_000);
  assert.deepEqual(scopeOf(node), NO_POLICY);
});

test("never says that a datastore other than Kubernetes has no policy, because its profiles can deny", async () => {
  const node = await start([set(WEB)]).connect("a");
  assert.deepEqual(scopeOf(node), MAY_HAVE_POLICY);
});

test("an invalid policy, and one that a deadline would restore, count as a policy", async () => {
  const trial = { "bulrush.io/confirm-by": "2100-01-01T00:00:00Z", "bulrush.io/previous-spec": '{"selector":"all()"}' };
  const cases = [
    { spec: { selector: "app ==" }, annotations: {} },
    { spec: "not an object", annotations: {} },
    { spec: { stagedAction: "Delete" }, annotations: {} },
    { spec: { selector: "!all()" }, annotations: trial },
  ];
  for (const { spec, annotations } of cases) {
    const metadata = { namespace: "shop", name: "only", annotations };
    const { updates } = convertResources([
      { apiVersion: "projectcalico.org/v3", kind: "NetworkPolicy", metadata, spec },
    ]);
    const typha = start(updates);
    typha.scopes.isKubernetes = true;
    assert.deepEqual(scopeOf(await typha.connect("a")), MAY_HAVE_POLICY, JSON.stringify(spec));
  }
});
