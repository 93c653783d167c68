import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualClock } from "@bulrush/testkit";
import { FakeTransport } from "../testing/fake-transport.ts";
import { memoryServer } from "../testing/memory-server.ts";
import { testHello } from "../testing/websocket-client.ts";
import { DEFAULT_SERVER_SETTINGS } from "./settings.ts";
import type { SyncServer } from "./sync-server.ts";

const CLIENTS = 120;
const STEP_MS = 100;

async function settle(): Promise<void> {
  for (let i = 0; i < 5; i++) await new Promise((resolve) => setImmediate(resolve));
}

/** A server with many synced clients, each of which disconnects when it receives a goodbye message. */
class Fixture {
  readonly clock: ManualClock = new ManualClock(1_000_000);
  readonly server: SyncServer;
  readonly #waiting = new Map<string, FakeTransport>();
  /** Arrival time of each goodbye message, with 100 ms resolution. */
  readonly goodbyesMs: number[] = [];
  readonly codes: Set<string> = new Set();

  constructor(
    options: { readonly upstreamAgeMs?: () => number; readonly suggestPeers?: () => readonly string[] } = {},
  ) {
    const { cache, server } = memoryServer(this.clock, options);
    cache.publish({ updates: [], status: "in-sync", nowMs: this.clock.nowMs() });
    this.server = server;
  }

  async connectClients(): Promise<void> {
    for (let i = 0; i < CLIENTS; i++) {
      const client = new FakeTransport(`10.0.0.${i}:4000`);
      this.server.accept(client);
      client.send({ ...testHello(`node-${i}`), clientId: `client-${i}` });
      this.#waiting.set(`node-${i}`, client);
    }
    await settle();
    assert.equal(this.server.sessions().length, CLIENTS);
  }

  /** Advances the clock while the clients reply to pings. */
  async advance(seconds: number): Promise<void> {
    for (let ms = 0; ms < seconds * 1000; ms += STEP_MS) {
      await this.clock.advance(STEP_MS);
      for (const [name, client] of this.#waiting) this.#read(name, client);
    }
  }

  #read(name: string, client: FakeTransport): void {
    for (const message of client.messages.splice(0)) {
      if (message.type === "ping") client.send({ type: "pong", pingSentAtMs: message.sentAtMs });
      if (message.type !== "goodbye") continue;
      this.goodbyesMs.push(this.clock.nowMs());
      this.codes.add(message.code);
      this.#waiting.delete(name);
      client.hangUp();
    }
  }

  /** Returns the largest number of goodbye messages in any window of `ms` milliseconds. */
  maxGoodbyesWithin(ms: number): number {
    return Math.max(
      ...this.goodbyesMs.map(
        (startMs) => this.goodbyesMs.filter((other) => other >= startMs && other < startMs + ms).length,
      ),
    );
  }
}

test("a drain disconnects one client per second and finishes within the timeout", async () => {
  const fixture = new Fixture();
  await fixture.connectClients();
  let isOver = false;
  void fixture.server.drain().then(() => (isOver = true));
  await fixture.advance(CLIENTS + 5);
  assert.equal(fixture.goodbyesMs.length, CLIENTS);
  assert.deepEqual([...fixture.codes], ["draining"]);
  // With random() = 0.5 there is no jitter, so the draining server disconnects exactly one client per second.
  assert.equal(fixture.maxGoodbyesWithin(DEFAULT_SERVER_SETTINGS.shutdownMaxGapMs), 1);
  assert.ok(isOver);
  fixture.server.close();
});

test("a stale server sheds its clients gradually, and only while another replica is available", async () => {
  let peers: readonly string[] = [];
  let ageMs = 0;
  const fixture = new Fixture({ upstreamAgeMs: () => ageMs, suggestPeers: () => peers });
  await fixture.connectClients();
  ageMs = DEFAULT_SERVER_SETTINGS.staleAfterMs + 1;
  await fixture.advance(20);
  assert.deepEqual(fixture.goodbyesMs, [], "no other replica is available");
  peers = ["10.0.1.1:5473"];
  await fixture.advance(10);
  // Typha sheds 120 clients per minute, or two per second. The exact count depends on when its periodic timer fires.
  const early = fixture.goodbyesMs.length;
  assert.ok(early >= 18 && early <= 22, `${early} after ten seconds`);
  assert.equal(fixture.maxGoodbyesWithin(400), 1);
  ageMs = 0;
  await fixture.advance(10);
  assert.ok(fixture.goodbyesMs.length <= early + 1, "shedding stops when the datastore responds again");
  ageMs = DEFAULT_SERVER_SETTINGS.staleAfterMs + 1;
  // The shedding rate falls with the number of remaining clients, to a minimum of one per second.
  await fixture.advance(120);
  assert.equal(fixture.goodbyesMs.length, CLIENTS);
  assert.deepEqual([...fixture.codes], ["stale"]);
  fixture.server.close();
});
