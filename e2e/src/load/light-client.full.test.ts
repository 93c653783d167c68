import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import { after, test } from "node:test";
import {
  decodeClientMessage,
  frameMessage,
  type Hello,
  PROTOCOL_VERSION,
  type KV,
  type ServerMessage,
} from "@bulrush/proto";
import { waitFor } from "@bulrush/testkit";
import { Dialer } from "./dialer.ts";
import { FrameDecoder } from "./frame-decoder.ts";
import { FrameReader } from "./frame-reader.ts";
import { LightClient } from "./light-client.ts";
import { LoadRecord } from "./load-record.ts";

const KVS: readonly KV[] = [
  { path: "/calico/v1/config/LogSeverityScreen", value: "Info", revision: "1", updateType: "new" },
];

/** A fake sync server that sends the messages supplied by the test. */
class FakeServer {
  readonly #server: Server;
  readonly #sockets: Socket[] = [];

  private constructor(server: Server) {
    this.#server = server;
  }

  static async start(): Promise<FakeServer> {
    const server = createServer();
    server.listen(0, "127.0.0.1");
    await once(server, "listening");
    return new FakeServer(server);
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  /** Waits for the next client to connect and send its hello. */
  async accept(): Promise<{
    readonly hello: Hello;
    send(...messages: ServerMessage[]): void;
    closed: Promise<unknown>;
  }> {
    const [socket] = (await once(this.#server, "connection")) as [Socket];
    this.#sockets.push(socket);
    const closed = once(socket, "close");
    socket.on("error", () => {});
    const hello = await new Promise<Hello>((resolve) => {
      let head = "";
      const frames = new FrameReader();
      socket.on("data", (chunk) => {
        if (!head.endsWith("\r\n\r\n")) {
          head += chunk.toString("latin1");
          assert.match(head, /^GET \/v1\/sync HTTP\/1\.1\r\n/);
          socket.write("HTTP/1.1 101 Switching Protocols\r\n\r\n");
          return;
        }
        // FrameReader expects unmasked frames. The mask is all zeros, so removing the mask bit and key is enough.
        const lengthCode = (chunk[1] ?? 0) & 127;
        const header = lengthCode === 126 ? 4 : 2;
        const plain = Buffer.concat([
          Buffer.from([0x82, lengthCode]),
          chunk.subarray(2, header),
          chunk.subarray(header + 4),
        ]);
        frames.push(plain, (_, frame) => {
          const message = decodeClientMessage(frame);
          if (message.type === "hello") resolve(message);
        });
      });
    });
    return {
      hello,
      closed,
      send: (...messages) => void socket.write(Buffer.concat(messages.map((m) => frameMessage(m)))),
    };
  }

  close(): void {
    for (const socket of this.#sockets) socket.destroy();
    this.#server.close();
  }
}

function welcome(sequence: number): ServerMessage {
  return {
    type: "welcome",
    version: PROTOCOL_VERSION,
    epoch: "e1",
    syncer: "felix",
    pingIntervalMs: 10_000,
    sequence,
    connectionId: "c1",
    serverName: "s1",
  };
}
const inSync: ServerMessage = { type: "status", sequence: 5, status: "in-sync" };
const delta = (fromSequence: number, sequence: number, seenAtMs: number): ServerMessage => ({
  type: "delta",
  fromSequence,
  sequence,
  kvs: KVS,
  seenAtMs,
});

const primary: FakeServer = await FakeServer.start();
const secondary: FakeServer = await FakeServer.start();
after(() => {
  primary.close();
  secondary.close();
});

function startClient(
  ports: readonly number[],
  scoped = false,
): { readonly client: LightClient; readonly record: LoadRecord } {
  const record = new LoadRecord();
  const client = new LightClient({
    name: "light",
    servers: ports.map((port) => ({ host: "127.0.0.1", port })),
    firstServer: 0,
    dialer: new Dialer(undefined),
    decoder: new FrameDecoder(),
    syncer: "felix",
    record,
    random: () => 0,
    scoped,
  });
  client.start();
  return { client, record };
}

/** A timestamp later than any reconnect backoff. */
const LATER_MS = 1e15;

test("counts received updates and reconnects with its position after a goodbye", async () => {
  const { client, record } = startClient([primary.port]);
  const accepted = primary.accept();
  client.tick(Date.now(), true);
  const first = await accepted;
  const future = Date.now() + 60_000;
  const position = { kind: "Tier", revision: [7], epoch: "e1" };
  first.send(
    welcome(5),
    { type: "position", position },
    { type: "snapshot", kvs: KVS },
    { type: "snapshot-end", sequence: 5, count: 1 },
    inSync,
    delta(5, 6, 1), // Predates the connection, so it is not a latency sample.
    delta(6, 8, future),
    { type: "goodbye", code: "draining", reason: "", retryAfterMs: 0, peers: [] },
  );
  await first.closed;
  assert.deepEqual(record.disconnects, { "goodbye draining": 1 });
  assert.deepEqual([record.gaps, record.kvs], [0, 3]);
  assert.deepEqual([record.connect.count, record.latency.count], [1, 1]);
  assert.equal(client.isInSync, false);

  const reconnected = primary.accept();
  assert.equal(client.tick(LATER_MS, false), false);
  assert.equal(client.tick(LATER_MS, true), true);
  const second = await reconnected;
  assert.deepEqual([first.hello.position, second.hello.position], [undefined, [position]]);
  client.stop();
  await second.closed;
});

test("accepts skipped sequence numbers on a scoped stream, but not repeated ones", async () => {
  const { client, record } = startClient([primary.port], true);
  const accepted = primary.accept();
  client.tick(Date.now(), true);
  const peer = await accepted;
  peer.send(welcome(5), { type: "snapshot-end", sequence: 5, count: 0 }, delta(8, 9, 1), delta(8, 9, 1));
  await peer.closed;
  assert.deepEqual([record.kvs, record.gaps], [1, 1]);
  client.stop();
});

test("times out if the server is silent, but not if its data has waited during the client's own stall", async () => {
  const { client, record } = startClient([primary.port]);
  const accepted = primary.accept();
  client.tick(Date.now(), true);
  const peer = await accepted;
  peer.send(welcome(5), { type: "snapshot-end", sequence: 5, count: 0 }, inSync);
  client.tick(LATER_MS, true);
  assert.deepEqual(record.disconnects, {});
  await waitFor("the client is in sync", () => client.isInSync);

  client.tick(LATER_MS, true);
  assert.deepEqual(record.disconnects, {});
  client.tick(LATER_MS, true);
  assert.deepEqual(record.disconnects, { "timed out during streaming": 1 });
  await peer.closed;
});

test("records a sequence gap and moves to the next server", async () => {
  const { client, record } = startClient([primary.port, secondary.port]);
  const accepted = primary.accept();
  client.tick(Date.now(), true);
  const first = await accepted;
  first.send(welcome(5), { type: "snapshot-end", sequence: 5, count: 0 }, delta(6, 7, 1));
  await first.closed;
  assert.deepEqual([record.gaps, record.disconnects], [1, { gap: 1 }]);
  const next = secondary.accept();
  client.tick(LATER_MS, true);
  const second = await next;
  client.stop();
  await second.closed;
});

test("dials the replica that a goodbye or rejection names, even if it was not given that address", async () => {
  const { client, record } = startClient([primary.port]);
  const hints = (server: FakeServer) => ({ reason: "", retryAfterMs: 0, peers: [`127.0.0.1:${server.port}`] });
  const dial = async (server: FakeServer): ReturnType<FakeServer["accept"]> => {
    const accepted = server.accept();
    await waitFor("the client to dial", () => client.tick(LATER_MS, true));
    return accepted;
  };
  const first = await dial(primary);
  first.send(welcome(5), { type: "goodbye", code: "rebalancing", ...hints(secondary) });
  await first.closed;
  const second = await dial(secondary);
  second.send({ type: "reject", code: "too-many-connections", ...hints(secondary) });
  await second.closed;
  await dial(secondary);
  assert.equal(record.dials, 3);
  client.stop();
});
