import assert from "node:assert/strict";
import { type KindPosition, type KV, PROTOCOL_VERSION, type ServerMessage, type Welcome } from "@bulrush/proto";
import { ManualClock, waitFor } from "@bulrush/testkit";
import { createSyncClient } from "../client.ts";
import type { RestoredState, SyncClient, SyncClientOptions } from "../options.ts";
import type { ServerAddress } from "../server-address.ts";
import { Recorder } from "./recorder.ts";
import type { Peer, ScriptedServer } from "./scripted-server.ts";

/** A test client with a manual clock and callbacks that record their calls. */
export interface Fixture {
  readonly client: SyncClient;
  readonly clock: ManualClock;
  readonly recorder: Recorder;
}

export function startClient(
  servers: readonly ServerAddress[],
  overrides: Partial<SyncClientOptions> = {},
  restored?: RestoredState,
): Fixture {
  const clock = new ManualClock(1_000_000);
  const recorder = new Recorder();
  const client = createSyncClient({
    servers,
    hostname: "node-a",
    info: "test/1",
    syncer: "felix",
    callbacks: recorder,
    clock,
    random: () => 0.5,
    ...overrides,
  });
  if (restored !== undefined) client.restore(restored);
  client.start();
  return { client, clock, recorder };
}

/**
 * Waits for the client to back off, then advances the clock in 25 ms steps until the backoff ends. Returns the elapsed
 * milliseconds. The clock does not advance during socket I/O, which could trigger a timeout.
 */
export async function skipBackoff({ client, clock }: Fixture): Promise<number> {
  await waitFor("the client backs off", () => client.state().phase === "waiting");
  const startMs = clock.nowMs();
  const { failures } = client.state().counts;
  // Also check the failure count, because a dial can start and fail between two checks of the phase.
  while (client.state().phase === "waiting" && client.state().counts.failures === failures) await clock.advance(25);
  return clock.nowMs() - startMs;
}

/** Waits for a disconnect, skips the backoff and accepts the client's next connection. */
export async function acceptReconnect(fixture: Fixture, server: ScriptedServer): Promise<Peer> {
  await skipBackoff(fixture);
  return await server.accept();
}

export function welcome(overrides: Partial<Welcome> = {}): Welcome {
  return {
    type: "welcome",
    version: PROTOCOL_VERSION,
    epoch: "e1",
    syncer: "felix",
    sequence: 10,
    connectionId: "k",
    serverName: "typha-1",
    pingIntervalMs: 100,
    ...overrides,
  };
}

/** Returns a KV for the global configuration key `name`. */
export function kv(name: string, value: unknown = "1"): KV {
  return { path: `/calico/v1/config/${name}`, value, revision: "r", updateType: "unknown" };
}

/** Returns a KV that deletes the global configuration key `name`. */
export function deletedKV(name: string): KV {
  return { ...kv(name), value: undefined };
}

export function snapshotOf(sequence: number, kvs: readonly KV[]): ServerMessage[] {
  return [
    { type: "snapshot", kvs },
    { type: "snapshot-end", sequence, count: kvs.length },
  ];
}

export function deltaOf(fromSequence: number, sequence: number, ...kvs: readonly KV[]): ServerMessage {
  return { type: "delta", fromSequence, sequence, kvs, seenAtMs: 1 };
}

/** The position that `sync` states. */
export const POSITION: KindPosition = { kind: "Tier", revision: [77], epoch: "e1" };

export function positionOf(position: KindPosition): ServerMessage {
  return { type: "position", position };
}

export const IN_SYNC: ServerMessage = { type: "status", sequence: 0, status: "in-sync" };
export const RESYNC: ServerMessage = { type: "status", sequence: 0, status: "resync" };

/** Brings a fresh connection to in-sync at sequence 10 with a=1 and b=1. */
export async function sync(fixture: Fixture, server: ScriptedServer): Promise<Peer> {
  const peer = await server.accept();
  await peer.next("hello");
  peer.send(welcome(), positionOf(POSITION), ...snapshotOf(10, [kv("a"), kv("b")]), IN_SYNC);
  const { recorder } = fixture;
  await waitFor("the client is in sync", () => recorder.calls.includes("in-sync"));
  assert.deepEqual(recorder.take(), ["resync", "+a", "+b", "in-sync", "#"]);
  return peer;
}
