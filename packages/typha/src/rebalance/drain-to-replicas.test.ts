import assert from "node:assert/strict";
import { test } from "node:test";
import { allPeersRefuse } from "./drain-to-replicas.ts";

const READY = { address: "ready:5473", streams: 5, limit: 10, acceptsClients: true };
const DRAINING = { ...READY, acceptsClients: false };
const SILENT = { address: "silent:5473", streams: null, limit: null, acceptsClients: false };

test("allPeersRefuse() relies only on what the peers have reported", () => {
  assert.equal(allPeersRefuse({ peers: [], problem: null }), true);
  assert.equal(allPeersRefuse({ peers: [DRAINING], problem: null }), true);
  assert.equal(allPeersRefuse({ peers: [DRAINING, READY], problem: null }), false);
  assert.equal(allPeersRefuse({ peers: [DRAINING, SILENT], problem: null }), false);
  assert.equal(allPeersRefuse({ peers: [], problem: "getaddrinfo ENOTFOUND typha" }), false);
});
