import assert from "node:assert/strict";
import { test } from "node:test";
import type { AddressNotice, ClientMessage, Delta, Hello, KindPosition, KV, Ping, ServerMessage } from "@bulrush/proto";
import { waitFor } from "@bulrush/testkit";
import { AckTracker } from "./ack-tracker.ts";
import { DedupeBuffer } from "./dedupe-buffer.ts";
import { Session, type SessionStream } from "./session.ts";
import { startFixture } from "./testing/client-fixture.ts";
import {
  acceptReconnect,
  deletedKV,
  deltaOf,
  IN_SYNC,
  kv,
  positionOf,
  RESYNC,
  snapshotOf,
  sync,
  welcome,
} from "./testing/fixture.ts";

const scope = { allPeers: false, namespaces: [] };
const WELCOME = welcome();
const SCOPE_KV: KV = { ...kv("", { namespaces: [] }), path: "/bulrush/v1/scope" };
const OPENING = [WELCOME, ...snapshotOf(10, [SCOPE_KV, kv("group")])];
const RELEASE: AddressNotice = { address: "10.0.0.1", isOwned: false, releasedBy: "n1" };

function delta(fields: Partial<Delta> = {}): Delta {
  return { type: "delta", fromSequence: 10, sequence: 10, kvs: [], seenAtMs: 200, ...fields };
}

const PING: Ping = { type: "ping", sentAtMs: 310 };

/** A client without sockets. */
class Client {
  readonly stream: SessionStream = {
    buffer: new DedupeBuffer(),
    acks: new AckTracker(),
    sequence: undefined,
    position: new Map(),
    scope,
  };
  readonly sent: ClientMessage[] = [];
  #session: Session | undefined;

  connect(...messages: ServerMessage[]): this {
    this.#session = new Session({
      stream: this.stream,
      syncer: "felix",
      hostname: "h",
      info: "i",
      clientId: "c",
      send: (message) => void this.sent.push(message),
      onBeforeWelcome() {},
      onWelcome() {},
      onSnapshotEnd() {},
      onPing() {},
      onGoodbye() {},
    });
    this.#session.start();
    return this.receive(...messages);
  }

  receive(...messages: ServerMessage[]): this {
    for (const message of messages) this.#session?.onMessage(message);
    return this;
  }

  /** Returns the address notices, and each batch of updates as a string. Batches are as small as the buffer allows. */
  drain(): (string | AddressNotice)[] {
    const step = this.stream.buffer.take(1);
    if (step === undefined) return [];
    if (step.type === "control") return [...(step.addresses ?? []), ...this.drain()];
    return [step.updates.map(({ type, path }) => `${type} ${path.split("/").at(-1)}`).join(", "), ...this.drain()];
  }
}

const tier = (revision: number): KindPosition => ({ kind: "Tier", revision: [revision] });
const NODE: KindPosition = { kind: "Node", revision: [5], digest: { count: 1, modified: [4] }, epoch: "e1" };
const POSITIONS: readonly [title: string, connections: KindPosition[][], expected: KindPosition[] | undefined][] = [
  ["no position without state", [[]], undefined],
  ["the last position of each kind", [[tier(1), NODE, tier(2)]], [tier(2), NODE]],
  ["the position of a kind that only an earlier server stated", [[tier(1), NODE], [tier(2)]], [tier(2), NODE]],
  ["a lower position that a server stated after a restore", [[tier(9)], [tier(2)]], [tier(2)]],
];
for (const [title, connections, expected] of POSITIONS)
  test(`the hello has ${title}`, () => {
    const client = new Client();
    for (const positions of connections) client.connect(WELCOME, ...positions.map(positionOf));
    assert.deepEqual((client.connect().sent.at(-1) as Hello).position, expected);
  });

test("forgets the position of a kind that the server lacks, once it is in sync", () => {
  const client = new Client().connect(WELCOME, positionOf(tier(1)), positionOf(NODE));
  client.connect(WELCOME, positionOf(tier(2)), ...snapshotOf(10, [SCOPE_KV]), IN_SYNC);
  assert.deepEqual((client.connect().sent.at(-1) as Hello).position, [tier(2)]);
});

test("a scoped stream may skip sequences, but not go back", () => {
  const client = new Client().connect(...OPENING, deltaOf(15, 15), deltaOf(15, 16));
  assert.throws(() => client.receive(deltaOf(15, 17)), /client is at 16/);
  assert.throws(() => client.receive(deltaOf(18, 17)), /client is at 16/);
});

test("delivers a switch between scoped and full streams as one batch once the server is in sync", () => {
  const client = new Client();
  client.stream.buffer.restore(SCOPE_KV.path, SCOPE_KV.value);
  client.stream.scope = undefined;
  assert.deepEqual(client.connect(welcome(), ...snapshotOf(10, [kv("pod")])).drain(), []);
  assert.deepEqual(client.receive(IN_SYNC).drain(), ["new pod, deleted scope"]);
  client.stream.scope = scope;
  assert.deepEqual(
    client
      .connect(...OPENING)
      .connect(...OPENING)
      .drain(),
    [],
  );
  assert.deepEqual(client.receive(IN_SYNC).drain(), ["new scope, new group, deleted pod"]);
});

test("applies a scoped stream's deletions while the server resyncs", () => {
  const client = new Client().connect(...OPENING, IN_SYNC);
  client.drain();
  assert.deepEqual(client.connect(...OPENING, RESYNC, deltaOf(10, 11, deletedKV("group"))).drain(), ["deleted group"]);
});

test("delivers replayed address notices after the deletions that the snapshot implies", () => {
  const client = new Client().connect(...OPENING, IN_SYNC);
  client.drain();
  assert.deepEqual(client.connect(WELCOME, ...snapshotOf(10, [SCOPE_KV]), delta({ addresses: [RELEASE] })).drain(), []);
  assert.deepEqual(client.receive(IN_SYNC).drain(), ["deleted group", RELEASE]);
});

test("delivers the last pending notice of an address", () => {
  const client = new Client().connect(...OPENING, IN_SYNC);
  client.drain();
  const merge = (...changes: AddressNotice[]) =>
    client.receive(...changes.map((change) => delta({ addresses: [change] }))).drain();
  const assigned = { address: RELEASE.address, isOwned: true };
  assert.deepEqual(merge(RELEASE, assigned), [assigned]);
  assert.deepEqual(merge(RELEASE, assigned, RELEASE), [RELEASE]);
  assert.deepEqual(merge(RELEASE, { ...RELEASE, releasedBy: "n2" }), [{ ...RELEASE, releasedBy: "n2" }]);
  assert.deepEqual(merge(assigned), [assigned]);
});

test("calls onAddressNotices between a delta's updates and its sequence", async (t) => {
  const calls: string[] = [];
  const record = (name: string) => () => void calls.push(name);
  const callbacks = {
    onStatusUpdated() {},
    onUpdates: record("updates"),
    onAddressNotices: record("addresses"),
    onSequence: record("#"),
  };
  const { server } = await startFixture(t, { scope, callbacks });
  const peer = await server.accept();
  await peer.next("hello");
  peer.send(...OPENING, IN_SYNC, delta({ sequence: 11, kvs: [kv("a")], addresses: [RELEASE] }));
  await waitFor("the delta is delivered", () => calls.includes("addresses") && calls.at(-1) === "#");
  assert.deepEqual(calls.slice(-3), ["updates", "addresses", "#"]);
});

test("setScope() sends each change once, including one between the hello and the welcome", async (t) => {
  const { client, server } = await startFixture(t, { scope });
  const peer = await server.accept();
  assert.deepEqual((await peer.next("hello")).scope, scope);
  client.setScope({ ...scope, namespaces: ["a"] });
  peer.send(WELCOME);
  assert.deepEqual((await peer.next("scope")).scope.namespaces, ["a"]);
  for (const name of ["a", "b"]) client.setScope({ ...scope, namespaces: [name] });
  assert.deepEqual((await peer.next("scope")).scope.namespaces, ["b"]);
});

test("setScope() sends nothing on a full stream, and applies to the next hello", async (t) => {
  const fixture = await startFixture(t);
  const peer = await sync(fixture, fixture.server);
  fixture.client.setScope({ ...scope, allPeers: true });
  peer.send(PING);
  await peer.next("pong");
  peer.socket.destroy();
  assert.equal((await (await acceptReconnect(fixture, fixture.server)).next("hello")).scope?.allPeers, true);
});

test("delivers a regrouping as one batch, and nothing of one that a disconnect interrupts", () => {
  const begin: KV = { ...kv("", true), path: "/bulrush/v1/regrouping" };
  const half = delta({ kvs: [kv("before"), begin, deletedKV("group")] });
  const client = new Client().connect(...OPENING, IN_SYNC);
  client.drain();
  assert.deepEqual(client.receive(half).drain(), ["new before"]);
  assert.deepEqual(client.connect(...OPENING, IN_SYNC).drain(), ["deleted before"]);
  client.receive(half).drain();
  const rest = deltaOf(10, 11, kv("other"), { ...begin, value: undefined });
  assert.deepEqual(client.receive(rest).drain(), ["deleted group, new other"]);
  assert.throws(() => client.receive(deltaOf(11, 11, begin, ...Array(2000).fill(kv("a")))), /regrouping/);
});

test("applies a snapshot message between deltas as a part of the change, also within a regrouping", () => {
  const begin: KV = { ...kv("", true), path: "/bulrush/v1/regrouping" };
  const client = new Client().connect(...OPENING, IN_SYNC);
  client.drain();
  assert.deepEqual(client.receive({ type: "snapshot", kvs: [kv("peer"), begin, kv("moved")] }).drain(), ["new peer"]);
  const rest = deltaOf(10, 11, deletedKV("group"), { ...begin, value: undefined });
  assert.deepEqual(client.receive(rest).drain(), ["new moved, deleted group"]);
});
