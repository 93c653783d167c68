import assert from "node:assert/strict";
import { test } from "node:test";
import type { ClientMessage, KV, ServerMessage } from "@bulrush/proto";
import { IS_LONG } from "@bulrush/testkit";
import fc from "fast-check";
import { AckTracker } from "./ack-tracker.ts";
import { DedupeBuffer } from "./dedupe-buffer.ts";
import { Session, type SessionStream } from "./session.ts";
import { welcome } from "./testing/fixture.ts";

type State = ReadonlyMap<string, number>;

/** A datastore change. All servers read the changes in the same order, each at its own pace. */
interface Change {
  readonly path: string;
  readonly value: number | undefined;
}

function apply(state: State, { path, value }: Change): State {
  const next = new Map(state);
  if (value === undefined) next.delete(path);
  else next.set(path, value);
  return next;
}

function kvOf([path, value]: readonly [string, number | undefined]): KV {
  return { path, value, revision: "r", updateType: "unknown" };
}

/** A minimal model of a sync server that records its state at each sequence number and responds to hellos. */
class ModelServer {
  epoch: string;
  /** The server's state at each sequence number of the current epoch. */
  readonly states: State[] = [new Map()];
  isInSync = false;
  #changes: (readonly Change[])[] = [[]];
  logOffset = 0;

  constructor(epoch: string) {
    this.epoch = epoch;
  }

  get head(): number {
    return this.states.length - 1;
  }

  get state(): State {
    return this.states[this.head] as State;
  }

  /** Applies the unread entries of the datastore log, up to index `upTo`, as one new sequence number. */
  advance(log: readonly Change[], upTo: number): void {
    const changes = log.slice(this.logOffset, upTo);
    this.logOffset = Math.max(this.logOffset, upTo);
    if (changes.length === 0) return;
    this.states.push(changes.reduce(apply, this.state));
    this.#changes.push(changes);
  }

  /** Simulates a restart: the server has a new epoch, has no state and is not in sync. */
  restart(epoch: string): void {
    this.epoch = epoch;
    this.states.splice(0, this.states.length, new Map());
    this.#changes = [[]];
    this.logOffset = 0;
    this.isInSync = false;
  }

  respond(): ServerMessage[] {
    const opening = welcome({ epoch: this.epoch, sequence: this.head });
    return [opening, ...this.#snapshot([...this.state].map(kvOf)), this.status()];
  }

  deltas(from: number): ServerMessage[] {
    const messages: ServerMessage[] = [];
    for (let sequence = from; sequence < this.head; sequence++) {
      const kvs = (this.#changes[sequence + 1] ?? []).map(({ path, value }) => kvOf([path, value]));
      messages.push({ type: "delta", fromSequence: sequence, sequence: sequence + 1, kvs, seenAtMs: 1 });
    }
    return messages;
  }

  status(): ServerMessage {
    return { type: "status", sequence: this.head, status: this.isInSync ? "in-sync" : "resync" };
  }

  /** Builds a snapshot in chunks of three KVs, so that a disconnect can interrupt it. */
  #snapshot(kvs: readonly KV[]): ServerMessage[] {
    const chunks: ServerMessage[] = [];
    for (let i = 0; i < kvs.length; i += 3) chunks.push({ type: "snapshot", kvs: kvs.slice(i, i + 3) });
    return [...chunks, { type: "snapshot-end", sequence: this.head, count: kvs.length }];
  }
}

/** Runs the client's session and buffer without sockets, and records the state delivered to the consumer. */
class ModelClient {
  readonly stream: SessionStream = {
    buffer: new DedupeBuffer(),
    acks: new AckTracker(),
    sequence: undefined,
    position: new Map(),
  };
  readonly delivered = new Map<string, unknown>();
  deletes = 0;
  /** Messages that the current server has sent but the client has not received yet. */
  #inFlight: ServerMessage[] = [];
  #session: Session | undefined;
  #server: ModelServer | undefined;
  #sentSequence = 0;

  connect(server: ModelServer): void {
    let hello: ClientMessage | undefined;
    this.#session = new Session({
      stream: this.stream,
      syncer: "felix",
      hostname: "h",
      info: "i",
      clientId: "c",
      send: (message) => {
        if (message.type === "hello") hello = message;
      },
      onBeforeWelcome() {},
      onWelcome() {},
      onSnapshotEnd() {},
      onPing() {},
      onGoodbye() {},
    });
    this.#session.start();
    assert.ok(hello?.type === "hello");
    this.#server = server;
    this.#inFlight = server.respond();
    this.#sentSequence = server.head;
  }

  /** Queues the server's new messages and passes at most `limit` messages to the session. */
  receive(limit: number): void {
    const server = this.#server;
    if (server === undefined) return;
    this.#inFlight.push(...server.deltas(this.#sentSequence), server.status());
    this.#sentSequence = server.head;
    for (const message of this.#inFlight.splice(0, limit)) this.#session?.onMessage(message);
  }

  disconnect(): void {
    this.#server = undefined;
    this.#inFlight = [];
  }

  take(limit: number): void {
    for (let i = 0; i < limit; i++) {
      const step = this.stream.buffer.take(3);
      if (step === undefined) return;
      if (step.type === "control") continue;
      for (const { path, value, type } of step.updates) {
        assert.equal(type, value === undefined ? "deleted" : this.delivered.has(path) ? "updated" : "new");
        assert.notEqual(this.delivered.get(path), value, `${path} is delivered again as ${String(value)}`);
        if (value === undefined) {
          this.deletes++;
          this.delivered.delete(path);
        } else this.delivered.set(path, value);
      }
    }
  }
}

/** The number of distinct keys. */
const PATHS = 64;
/** The initial contents of the datastore. */
const INITIAL_CHANGES: readonly Change[] = Array.from({ length: PATHS }, (_, i) => ({
  path: `/calico/v1/config/${i}`,
  value: 1,
}));
const server = fc.nat(2);
const action = fc.oneof(
  fc.record({
    type: fc.constant("change" as const),
    path: fc.nat(PATHS - 1),
    value: fc.option(fc.nat(2), { nil: undefined }),
  }),
  fc.record({ type: fc.constant("read" as const), server, share: fc.double({ min: 0, max: 1, noNaN: true }) }),
  fc.record({ type: fc.constant("sync" as const), server }),
  fc.record({ type: fc.constant("restart" as const), server }),
  fc.record({ type: fc.constant("connect" as const), server }),
  fc.record({ type: fc.constant("receive" as const), most: fc.nat(6) }),
  fc.record({ type: fc.constant("lose" as const) }),
  fc.record({ type: fc.constant("take" as const), most: fc.nat(4) }),
);

test("converges to the last in-sync server's state without duplicate updates after any sequence of failovers", () => {
  fc.assert(
    fc.property(fc.array(action, { maxLength: 120 }), (actions) => {
      const log: Change[] = [...INITIAL_CHANGES];
      const servers = [0, 1, 2].map((n) => new ModelServer(`e${n}`));
      const serverAt = (n: number): ModelServer => servers[n] as ModelServer;
      const client = new ModelClient();
      let restarts = 0;
      for (const step of actions) {
        if (step.type === "change") log.push({ path: `/calico/v1/config/${step.path}`, value: step.value });
        else if (step.type === "read") serverAt(step.server).advance(log, Math.ceil(log.length * step.share));
        else if (step.type === "sync") {
          serverAt(step.server).advance(log, log.length);
          serverAt(step.server).isInSync = true;
        } else if (step.type === "restart") {
          client.disconnect();
          serverAt(step.server).restart(`restart-${++restarts}`);
        } else if (step.type === "connect") client.connect(serverAt(step.server));
        else if (step.type === "receive") client.receive(step.most);
        else if (step.type === "lose") client.disconnect();
        else client.take(step.most);
      }
      const last = serverAt(0);
      last.advance(log, log.length);
      last.isInSync = true;
      client.connect(last);
      client.receive(Infinity);
      client.take(Infinity);
      assert.deepEqual(client.delivered, last.state);
    }),
    { numRuns: IS_LONG ? 20_000 : 1000 },
  );
});

test("deletes no keys while connecting only to servers that are not in sync", () => {
  fc.assert(
    fc.property(fc.array(action, { maxLength: 80 }), (actions) => {
      const log: Change[] = [...INITIAL_CHANGES];
      const client = new ModelClient();
      const first = new ModelServer("first");
      first.advance(log, log.length);
      first.isInSync = true;
      client.connect(first);
      client.receive(Infinity);
      client.take(Infinity);
      assert.equal(client.delivered.size, PATHS);
      const servers = [0, 1, 2].map((n) => new ModelServer(`e${n}`));
      const serverAt = (n: number): ModelServer => servers[n] as ModelServer;
      let restarts = 0;
      for (const step of actions) {
        if (step.type === "change") log.push({ path: `/calico/v1/config/${step.path}`, value: step.value });
        else if (step.type === "read") serverAt(step.server).advance(log, Math.ceil(log.length * step.share));
        else if (step.type === "restart") {
          client.disconnect();
          serverAt(step.server).restart(`restart-${++restarts}`);
        } else if (step.type === "connect") client.connect(serverAt(step.server));
        else if (step.type === "receive") client.receive(step.most);
        else if (step.type === "lose") client.disconnect();
        else if (step.type === "take") client.take(step.most);
      }
      client.take(Infinity);
      assert.equal(client.deletes, 0);
      assert.equal(client.delivered.size, PATHS);
    }),
    { numRuns: IS_LONG ? 20_000 : 1000 },
  );
});
