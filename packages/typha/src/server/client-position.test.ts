import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { seededRandom } from "@bulrush/base";
import { createSyncer } from "@bulrush/datastore";
import { parseKey } from "@bulrush/model";
import type { KindPosition, KV } from "@bulrush/proto";
import { createMetrics, silentLogger } from "@bulrush/runtime";
import { Choices, IS_LONG, ManualClock, SEED } from "@bulrush/testkit";
import { FakeTransport } from "../testing/fake-transport.ts";
import { HistoryStore, LaggingDriver } from "../testing/lagging-datastore.ts";
import { testPipeline } from "../testing/pipeline.ts";
import { testHello } from "../testing/websocket-client.ts";
import { createServerMetrics } from "./server-metrics.ts";
import { DEFAULT_SERVER_SETTINGS } from "./settings.ts";
import { SyncServer } from "./sync-server.ts";

const GLOBAL = "GlobalNetworkSet";
const METRICS = createServerMetrics(createMetrics());

/** A client of the full stream that remembers every state of every set, as the `version` label or "absent". */
class Client {
  readonly position = new Map<string, KindPosition>();
  readonly history = new Map<string, string[]>();
  #transport: FakeTransport | undefined;
  #snapshot: KV[] = [];
  /** The outcome of the last connection. */
  state = "none";

  /** The sets that the client has, as `ID@VERSION`. */
  get sets(): string[] {
    return [...this.history]
      .flatMap(([id, states]) => (states.at(-1) === "absent" ? [] : `${id}@${states.at(-1)}`))
      .sort();
  }

  connect({ server }: { readonly server: SyncServer }): void {
    this.read();
    this.#transport?.hangUp();
    server.accept((this.#transport = new FakeTransport("client")));
    this.state = "waiting";
    this.#transport.send({ ...testHello("client"), position: [...this.position.values()] });
  }

  read(): void {
    for (const message of this.#transport?.messages.splice(0) ?? []) {
      if (message.type === "position") this.position.set(message.position.kind, message.position);
      else if (message.type === "welcome") this.#snapshot = [];
      else if (message.type === "snapshot") this.#snapshot.push(...message.kvs);
      else if (message.type === "delta") for (const kv of message.kvs) this.#apply(kv);
      else if (message.type === "status") this.state = message.status;
      else if (message.type === "reject" || message.type === "goodbye") this.state = message.reason;
      else if (message.type === "ping") this.#transport?.send({ type: "pong", pingSentAtMs: 0 });
      else if (message.type === "snapshot-end") {
        const present = new Set(this.#snapshot.map((kv) => this.#apply(kv)));
        for (const id of this.history.keys()) if (!present.has(id)) this.#set(id, "absent");
      }
    }
  }

  #apply({ path, value, revision }: KV): string | undefined {
    const key = parseKey(path);
    if (key?.type !== "NetworkSet") return undefined;
    this.#set(key.name, value === undefined ? "absent" : revision);
    return key.name;
  }

  #set(id: string, state: string): void {
    const states = this.history.get(id) ?? [];
    if (states.at(-1) !== state) this.history.set(id, [...states, state]);
  }
}

function createFleet(t: TestContext) {
  const [clock, store, client] = [new ManualClock(1e9), new HistoryStore(), new Client()];
  let replicas = 0;
  const advance = async (ms = 0): Promise<void> => {
    for (let left = ms; left >= 0; left -= 500) {
      await clock.advance(Math.min(left, 500));
      for (let i = 0; i < 6; i++) await turn();
      client.read();
    }
  };
  const start = async (prepare?: (driver: LaggingDriver) => void) => {
    const driver = new LaggingDriver(store);
    prepare?.(driver);
    const pipeline = testPipeline({ clock, epoch: `replica-${replicas++}` });
    const syncer = createSyncer("felix", { ...pipeline.consumer, driver, clock });
    pipeline.start(syncer, { kinds: syncer.kinds, hasSharedRevisions: true });
    const server = new SyncServer({
      settings: DEFAULT_SERVER_SETTINGS,
      streams: [pipeline.stream],
      clock,
      random: () => 0.5,
      defer: setImmediate,
      logger: silentLogger,
      metrics: METRICS,
    });
    const stop = (): Promise<void> => Promise.resolve(server.close()).then(() => pipeline.stop());
    t.after(stop);
    await advance(100);
    driver.lists.length = 0;
    return { driver, pipeline, server, stop };
  };
  const move = (replica: { readonly server: SyncServer }, ms = 0): Promise<void> => {
    client.connect(replica);
    return advance(ms);
  };
  return { advance, client, move, start, store };
}

const LAGS: readonly (readonly [string, (store: HistoryStore) => void])[] = [
  ["a creation", (store) => store.write("deny")],
  ["an update", (store) => store.write("allow")],
  ["a deletion", (store) => store.delete("allow")],
  ["a replacement that keeps the count", (store) => [store.delete("allow"), store.write("deny")]],
  ["an object that came and went", (store) => [store.write("brief"), store.delete("brief")]],
];
for (const [name, change] of LAGS)
  test(`a replica whose one hung watch has missed ${name} lists that kind before it serves the client`, async (t) => {
    const { advance, client, move, start, store } = createFleet(t);
    store.write("allow");
    const [a, b] = [await start(), await start()];
    await move(a);
    b.driver.lag(GLOBAL);
    change(store);
    // The other kind keeps the replica's newest revision ahead.
    store.write("shop/other");
    await advance(100);
    const { sets } = client;
    await move(b, 1500);
    assert.deepEqual([client.state, b.driver.lists], ["waiting", []]);
    await advance(2000);
    assert.deepEqual([client.state, client.sets, b.driver.lists], ["in-sync", sets, [GLOBAL]]);
  });

test("a replica admits a client from a newer replica at once, and asks the datastore nothing", async (t) => {
  const { client, move, start, store } = createFleet(t);
  for (const id of ["kept", "gone"]) store.write(id);
  const a = await start();
  store.delete("gone");
  store.write("shop/busy");
  await move(await start());
  await move(a);
  assert.deepEqual([client.state, a.driver.lists, a.driver.probes], ["in-sync", [], 0]);
  store.write("kept");
  await move(a, 100);
  assert.deepEqual([client.state, client.sets], ["in-sync", ["kept@6", "shop/busy@5"]]);
});

for (const third of [false, true])
  test(`an object that was deleted before the client's revision never returns${third ? " from a third replica" : ""}`, async (t) => {
    const { advance, client, move, start, store } = createFleet(t);
    const [a, b] = [await start(), await start()];
    for (const { driver } of [a, b]) driver.lag(GLOBAL);
    store.write("allow");
    store.delete("allow");
    await move(await start());
    await move(a);
    assert.equal(client.state, "in-sync");
    (third ? b : a).driver.lag(GLOBAL, 2);
    await advance(100);
    if (third) await move(b, 1000);
    assert.deepEqual(client.history.get("allow"), undefined);
    assert.equal(client.state, third ? "waiting" : `This server is behind the client in ${GLOBAL}`);
  });

for (const writes of [0, 10])
  test(`a client converges on a restored datastore that has had ${writes} writes since`, async (t) => {
    const { advance, client, move, start, store } = createFleet(t);
    store.write("old");
    for (let i = 0; i < 5; i++) store.write("new");
    const a = await start();
    await move(a);
    await a.stop();
    store.restore(2);
    const b = await start();
    for (let i = 0; i < writes; i++) store.write("shop/busy");
    await move(b, 4000);
    assert.deepEqual([client.state, client.sets], ["in-sync", ["old@2", ...(writes ? ["shop/busy@12"] : [])]]);
    // The client's position now belongs to the restored datastore.
    store.write("later");
    await advance(100);
    await move(await start());
    assert.deepEqual([client.state, client.sets[0]], ["in-sync", `later@${store.revision}`]);
  });

test("false positions cause at most one list of a kind", async (t) => {
  const { advance, client, move, start, store } = createFleet(t);
  const a = await start();
  for (let i = 0; i < 6; i++) {
    store.write("shop/busy");
    const revision = [i % 2 === 0 ? store.revision : 1e12];
    client.connect(a);
    await advance();
    client.position.set(GLOBAL, { kind: GLOBAL, revision, digest: { count: 7, modified: revision } });
    await move(a, 6000);
  }
  assert.deepEqual([a.driver.lists, a.pipeline.staleKinds()], [[GLOBAL], []]);
});

test("a replica that has lost a kind serves every client that is not ahead in it", async (t) => {
  const { advance, client, move, start, store } = createFleet(t);
  store.write("deny");
  const a = await start();
  a.driver.forbidden.add(GLOBAL);
  a.driver.disconnect(GLOBAL, "DATASTORE_CONNECTION_REFUSED");
  store.write("shop/new");
  await advance(5000);
  assert.equal(a.pipeline.readiness().ready, false);
  await move(a);
  assert.deepEqual([client.state, client.sets], ["in-sync", ["deny@2", "shop/new@3"]]);
  const b = await start();
  await move(b);
  await move(a);
  assert.equal(client.state, "in-sync");
  store.delete("deny");
  await move(b, 100);
  await move(a, 10_500);
  assert.equal(client.state, `This server is behind the client in ${GLOBAL}; retry or use another replica`);
});

test("a replica that has never listed a kind serves no clients", async (t) => {
  const { client, move, start } = createFleet(t);
  await move(await start((driver) => driver.forbidden.add(GLOBAL)), 10_500);
  assert.equal(client.state, "This server has not listed every kind yet; retry or use another replica");
});

test("a watch is stale from its timeout until another is established, and lists repair the kind meanwhile", async (t) => {
  const { advance, client, move, start, store } = createFleet(t);
  const [a, b] = [await start(), await start()];
  await move(a);
  a.driver.lag(GLOBAL);
  a.driver.refusesWatches = true;
  store.write("first");
  a.driver.disconnect(GLOBAL, "DATASTORE_TIMEOUT");
  await advance(1000);
  assert.deepEqual([a.pipeline.staleKinds(), client.sets], [[GLOBAL], ["first@2"]]);
  store.write("second");
  await move(b, 100);
  a.driver.refusesWatches = false;
  await move(a, 4000);
  assert.deepEqual([a.pipeline.staleKinds(), client.state, client.sets], [[], "in-sync", ["first@2", "second@3"]]);
});

test("a kind whose watches keep hanging after they are established is stale until one delivers", async (t) => {
  const { advance, start, store } = createFleet(t);
  const { driver, pipeline } = await start();
  for (const expected of [[], [GLOBAL], [GLOBAL]]) {
    driver.disconnect(GLOBAL, "DATASTORE_TIMEOUT");
    await advance(1000);
    assert.deepEqual(pipeline.staleKinds(), expected);
  }
  store.write("set");
  await advance();
  assert.deepEqual(pipeline.staleKinds(), []);
});

test("a replica admits no client beyond an event that its fair queue holds, except its own", async (t) => {
  const { advance, client, move, start, store } = createFleet(t);
  const a = await start();
  await move(a);
  while (a.pipeline.backlogs().length === 0) {
    store.write("noisy/large", 8000);
    await turn();
  }
  store.write("noisy/deny");
  const held = `noisy/deny@${store.revision}`;
  store.write("quiet/later");
  await move(a);
  assert.deepEqual([client.state, client.sets.includes(held)], ["in-sync", false]);
  assert.deepEqual(client.position.get("NetworkSet")?.revision, [store.revision]);
  await move(await start());
  await move(a);
  assert.deepEqual([client.state, a.pipeline.backlogs().length], ["waiting", 1]);
  await advance(3000);
  assert.deepEqual([client.state, client.history.get("noisy/deny")?.length, a.driver.lists], ["in-sync", 1, []]);
});

test("a replica releases a backlog of large NetworkSets in time for a client that is ahead of it", async (t) => {
  const { advance, client, move, start, store } = createFleet(t);
  const backlogged = await start();
  for (let i = 0; i < 40; i++) store.write(`noisy/feed-${i}`, 8000);
  await advance(8000);
  assert.ok((backlogged.pipeline.backlogs()[0]?.events ?? 0) > 10, "the rate alone needs several more seconds");
  // A replica that starts now lists the sets, and holds none of them.
  await move(await start());
  await move(backlogged, 1000);
  assert.deepEqual([client.state, client.sets.length, backlogged.pipeline.backlogs()], ["in-sync", 40, []]);
});

for (let run = 0; run < (IS_LONG ? 200 : 4); run++)
  test(`a client that moves among lagging replicas sees each object's versions in order (run ${run}, seed ${SEED})`, async (t) => {
    const d = new Choices(seededRandom(SEED + run));
    const { advance, client, move, start, store } = createFleet(t);
    const replicas = [await start(), await start(), await start()];
    for (let step = 0; step < 120; step++) {
      const [index, kind] = [d.below(3), d.pick([GLOBAL, "NetworkSet"] as const)];
      const replica = replicas[index] as (typeof replicas)[number];
      const id = d.pick(["x", "y", "shop/x", "shop/y"]);
      if (d.chance(0.4)) store.write(id);
      else if (d.chance(0.5)) store.delete(id);
      if (d.chance(0.4)) replica.driver.lag(kind, store.revision - d.below(4));
      if (d.chance(0.15)) replica.driver.lag(kind, Infinity);
      if (d.chance(0.03)) replica.driver.disconnect(kind, "DATASTORE_TIMEOUT");
      if (d.chance(0.3)) client.connect(replica);
      if (d.chance(0.03)) replicas[index] = await replica.stop().then(() => start());
      await advance(d.pick([0, 0, 50, 50, 600]));
    }
    for (const [id, states] of client.history) {
      const changes = store.changes.filter(({ namespace, name }) => id === (namespace ? `${namespace}/${name}` : name));
      const versions = ["absent", ...changes.map(({ item }) => item?.revision ?? "absent")];
      let index = 0;
      for (const state of states) {
        index = versions.indexOf(state, index);
        assert.notEqual(index, -1, `${id} was ${states.join()} on the client, but ${versions.join()} in the datastore`);
      }
    }
    const last = replicas[0] as (typeof replicas)[number];
    for (const kind of [GLOBAL, "NetworkSet"] as const) last.driver.lag(kind, Infinity);
    await advance(1000);
    await move(last, 4000);
    const expected = [...store.items(GLOBAL), ...store.items("NetworkSet")];
    const ids = expected.map(
      ({ namespace, name, revision }) => `${namespace ? `${namespace}/` : ""}${name}@${revision}`,
    );
    assert.deepEqual([client.state, client.sets], ["in-sync", ids.sort()]);
  });
