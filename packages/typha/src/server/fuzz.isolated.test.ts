import assert from "node:assert/strict";
import type { Socket } from "node:net";
import { Duplex } from "node:stream";
import { test } from "node:test";
import { collectGarbage } from "@bulrush/base/heap";
import { IS_LONG, ManualClock } from "@bulrush/testkit";
import fc from "fast-check";
import { encodeMessage, type Hello, SYNC_PATH, SYNC_SUBPROTOCOL } from "@bulrush/proto";
import { createMetrics, silentLogger } from "@bulrush/runtime";
import { FakeTransport } from "../testing/fake-transport.ts";
import { memoryServer } from "../testing/memory-server.ts";
import { settingUpdate } from "../testing/updates.ts";
import { testHello } from "../testing/websocket-client.ts";
import { createServerMetrics } from "./server-metrics.ts";
import { SyncEndpoint } from "./sync-endpoint.ts";

const RUNS = IS_LONG ? 100_000 : 1500;
const MAX_HEAP_GROWTH = 16 * 1024 * 1024;

/** Returns the size of the heap without garbage, whose amount depends only on when the collector last ran. */
async function retainedBytes(): Promise<number> {
  // The test runner tracks each promise, and forgets it only after the promise has been collected.
  await collectGarbage();
  await new Promise((resolve) => setImmediate(resolve));
  await collectGarbage();
  return process.memoryUsage().heapUsed;
}

/** An in-memory server socket that discards all writes. */
class MemorySocket extends Duplex {
  readonly remoteAddress = "10.0.0.1";

  override _read(): void {}

  override _write(_chunk: Buffer, _encoding: string, done: () => void): void {
    done();
  }

  setNoDelay(): this {
    return this;
  }

  setTimeout(): this {
    return this;
  }

  destroySoon(): void {
    this.destroy();
  }
}

const HEAD = Buffer.from(
  `GET ${SYNC_PATH} HTTP/1.1\r\nHost: t\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n` +
    `Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Version: 13\r\n` +
    `Sec-WebSocket-Protocol: ${SYNC_SUBPROTOCOL}\r\n\r\n`,
);

/** Builds a client WebSocket frame with an all-zero mask (RFC 6455 section 5.2). */
function masked(payload: Buffer, opcode: number = 2): Buffer {
  const length = payload.length;
  const head = length < 126 ? [0x80 | length] : [0x80 | 126, length >> 8, length & 0xff];
  return Buffer.concat([Buffer.from([0x80 | opcode, ...head, 0, 0, 0, 0]), payload]);
}

const hello: Hello = { ...testHello("fuzz"), position: [{ kind: "Tier", revision: [1], epoch: "e" }] };
const scope = { allPeers: false, namespaces: ["shop"] };
const FRAMES: readonly Buffer[] = [
  masked(encodeMessage(hello)),
  masked(
    encodeMessage({
      ...hello,
      position: [{ kind: "Tier", revision: [2], digest: { count: 1, modified: [1] } }],
      scope,
    }),
  ),
  masked(encodeMessage({ type: "ack", sequence: 1 })),
  masked(encodeMessage({ type: "pong", pingSentAtMs: 1 })),
  masked(Buffer.from("ping"), 9),
  masked(Buffer.from([3, 232]), 8),
];

const position = fc.double({ min: 0, max: 1, noNaN: true, maxExcluded: true });
const byte = fc.oneof(fc.constantFrom(0, 0x0a, 0x0d, 0x20, 0x7e, 0x7f, 0x80, 0x82, 0xfe, 0xff), fc.nat(255));
type Edit = (bytes: Buffer) => Buffer;
const edit: fc.Arbitrary<Edit> = fc.oneof(
  // Prepend another HTTP request to simulate pipelining.
  fc
    .constantFrom(HEAD, Buffer.from("GET /v1/load HTTP/1.1\r\nHost: t\r\n\r\n"))
    .map((first) => (bytes: Buffer) => Buffer.concat([first, bytes])),
  fc.tuple(position, byte).map(([fraction, to]) => (bytes: Buffer) => {
    const out = Buffer.from(bytes);
    out[Math.floor(fraction * out.length)] = to;
    return out;
  }),
  fc.tuple(position, fc.array(byte, { maxLength: 8 })).map(([fraction, inserted]) => (bytes: Buffer) => {
    const cut = Math.floor(fraction * bytes.length);
    return Buffer.concat([bytes.subarray(0, cut), Buffer.from(inserted), bytes.subarray(cut)]);
  }),
  fc.tuple(position, position).map(
    ([from, to]) =>
      (bytes: Buffer) =>
        Buffer.concat([
          bytes.subarray(0, Math.floor(from * bytes.length)),
          bytes.subarray(Math.floor(to * bytes.length)),
        ]),
  ),
);
/** Generates a connection's input: an upgrade request and a few frames, randomly mutated and split into chunks. */
const connection = fc.record({
  frames: fc.array(fc.constantFrom(...FRAMES), { minLength: 1, maxLength: 4 }),
  headEdits: fc.oneof(
    { weight: 3, arbitrary: fc.constant<Edit[]>([]) },
    { weight: 1, arbitrary: fc.array(edit, { maxLength: 3 }) },
  ),
  frameEdits: fc.array(edit, { maxLength: 4 }),
  cuts: fc.array(position, { maxLength: 3 }),
});

test("a mutated handshake or stream affects only its own connection and uses bounded memory", async () => {
  const clock = new ManualClock(1000);
  const registry = createMetrics();
  const { cache, server } = memoryServer(clock, { metrics: registry, yieldToEventLoop: () => Promise.resolve() });
  cache.publish({ updates: [settingUpdate("x=1@1")], status: "in-sync", nowMs: 1 });
  const validClient = new FakeTransport("10.0.0.2:1");
  server.accept(validClient);
  validClient.send(testHello("honest"));
  const startBytes = await retainedBytes();
  const outcomes = { failed: 0, upgraded: 0 };
  const metrics = { ...createServerMetrics(createMetrics()), rejected: () => outcomes.failed++ };
  const options = { tls: undefined, clock, logger: silentLogger, log: server.log, metrics };
  const endpoint = new SyncEndpoint(options, (transport) => {
    outcomes.upgraded++;
    server.accept(transport);
  });
  await fc.assert(
    fc.asyncProperty(connection, async ({ frames, headEdits, frameEdits, cuts }) => {
      const head = headEdits.reduce<Buffer>((bytes, change) => change(bytes), HEAD);
      const body = frameEdits.reduce<Buffer>((bytes, change) => change(bytes), Buffer.concat(frames));
      const bytes = Buffer.concat([head, body]);
      const socket = new MemorySocket();
      endpoint.accept(socket as unknown as Socket);
      const offsets = [0, ...cuts.map((cut) => Math.floor(cut * bytes.length)).toSorted((a, b) => a - b), bytes.length];
      for (let i = 1; i < offsets.length; i++) {
        if (!socket.destroyed) socket.push(bytes.subarray(offsets[i - 1], offsets[i]));
        await new Promise((resolve) => setImmediate(resolve));
      }
      socket.destroy();
      await new Promise((resolve) => setImmediate(resolve));
    }),
    { numRuns: RUNS },
  );
  for (let i = 0; i < 10; i++) await new Promise((resolve) => setImmediate(resolve));
  assert.equal(server.connectionCount, 1, "only the well-behaved client remains connected");
  cache.publish({ updates: [settingUpdate("x=2@2")], nowMs: 2 });
  for (let i = 0; i < 10; i++) await new Promise((resolve) => setImmediate(resolve));
  assert.ok(validClient.messages.some((message) => message.type === "delta" && message.sequence === 2));
  // Check that the generator produced both rejected and accepted upgrades.
  assert.ok(outcomes.failed > RUNS / 50 && outcomes.upgraded > RUNS / 4, JSON.stringify(outcomes));
  assert.match(await registry.text(), /bulrush_typha_connections_rejected\{code="bad-message"\}/);
  const growthBytes = (await retainedBytes()) - startBytes;
  assert.ok(growthBytes < MAX_HEAP_GROWTH, `The heap retained ${growthBytes} more bytes`);
  server.close();
});
