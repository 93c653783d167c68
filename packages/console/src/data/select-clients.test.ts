import assert from "node:assert/strict";
import { test } from "node:test";
import { sequenceLag, type ClientQuery, type FleetClient, selectClients } from "./select-clients.ts";

function client(hostname: string, overrides: Partial<FleetClient> = {}): FleetClient {
  return {
    connectionId: hostname,
    hostname,
    syncer: "felix",
    typha: "typha-a",
    info: "bulrush-agent",
    version: "0.1.0",
    clientId: hostname,
    peer: "10.0.0.1:1",
    connectedAt: "2026-01-01T00:00:00.000Z",
    inSnapshot: false,
    serverSequence: 10,
    sentSequence: 10,
    appliedSequence: 10,
    lagMs: 0,
    bytesSent: 0,
    duplicate: false,
    ...overrides,
  };
}

const ALL: ClientQuery = { search: "", stream: undefined, order: "node", isDescending: false };
const names = (clients: readonly FleetClient[]): string[] => clients.map(({ hostname }) => hostname);

test("selectClients() sorts in both directions and breaks ties by node name", () => {
  const clients = [client("b", { lagMs: 5 }), client("c"), client("a")];
  assert.deepEqual(names(selectClients(clients, ALL)), ["a", "b", "c"]);
  assert.deepEqual(names(selectClients(clients, { ...ALL, order: "lag", isDescending: true })), ["b", "a", "c"]);
  assert.deepEqual(names(selectClients(clients, { ...ALL, order: "lag" })), ["a", "c", "b"]);
  assert.deepEqual(names(clients), ["b", "c", "a"], "the input is not modified");
});

test("selectClients() filters by stream and searches nodes, addresses and versions case-insensitively", () => {
  const clients = [
    client("Node-1"),
    client("two", { peer: "10.9.8.7:1" }),
    client("x", { syncer: "bgp", version: "v2" }),
  ];
  assert.deepEqual(names(selectClients(clients, { ...ALL, search: " node" })), ["Node-1"]);
  assert.deepEqual(names(selectClients(clients, { ...ALL, search: "9.8" })), ["two"]);
  assert.deepEqual(names(selectClients(clients, { ...ALL, search: "V2" })), ["x"]);
  assert.deepEqual(names(selectClients(clients, { ...ALL, stream: "bgp" })), ["x"]);
});

test("selectClients() sorts versions numerically", () => {
  const clients = [client("a", { version: "0.10.0" }), client("b", { version: "0.9.0" })];
  assert.deepEqual(names(selectClients(clients, { ...ALL, order: "version" })), ["b", "a"]);
});

test("sequenceLag() uses the applied sequence, or the sent sequence before the first ack", () => {
  assert.equal(sequenceLag(client("a", { appliedSequence: 7 })), 3);
  assert.equal(sequenceLag(client("a", { appliedSequence: null, sentSequence: 4 })), 6);
  assert.equal(sequenceLag(client("a", { appliedSequence: 12 })), 0);
});
