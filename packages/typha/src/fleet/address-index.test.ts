import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import { formatKey, type Key, type Update } from "@bulrush/model";
import { encodeMessage } from "@bulrush/proto";
import { SnapshotCache } from "../cache/snapshot-cache.ts";
import { AddressIndex } from "./address-index.ts";

function update(key: Key, value: object | undefined): Update {
  return { key, path: formatKey(key), value, revision: "1", type: value === undefined ? "deleted" : "new" } as Update;
}

function node(name: string, fields?: object): Update {
  const resource = fields && { apiVersion: "projectcalico.org/v3", kind: "Node", metadata: { name }, ...fields };
  return update({ type: "Resource", kind: "Node", namespace: "", name }, resource);
}

test("AddressIndex names a node at each of its addresses, unless an endpoint or another node has the address", async () => {
  const cache = new SnapshotCache({
    syncer: "felix",
    epoch: "e",
    nowMs: 0,
    encodeFrame: encodeMessage,
    yieldToEventLoop,
  });
  const publish = (...updates: Update[]) => cache.publish({ updates, status: "in-sync", nowMs: 0 });
  const index = new AddressIndex(cache);
  await index.start();
  const addresses = ["192.0.2.1", "192.0.2.7", "192.0.2.8"].map((address) => ({ address, type: "InternalIP" }));
  publish(
    node("a", {
      spec: { addresses, ipv4VXLANTunnelAddr: "10.65.1.0" },
      status: { podNetworkAddresses: ["fd44:1::1"] },
    }),
    node("b", { spec: { addresses: [{ address: "192.0.2.7" }] }, status: { podNetworkAddresses: "malformed" } }),
    update(
      { type: "HostEndpoint", hostname: "a", endpoint: "eth1" },
      { expected_ipv4_addrs: ["192.0.2.8"], expected_ipv6_addrs: [] },
    ),
  );
  assert.deepEqual(
    ["192.0.2.1", "10.65.1.0", "fd44:1::1", "192.0.2.7", "192.0.2.8"].map((address) => index.describe(address).name),
    ["node:a", "node:a", "node:a", null, "eth1"],
  );
  assert.equal(index.describe("10.65.1.0", "b").name, null);
  publish(node("a"));
  assert.equal(index.describe("10.65.1.0").name, null);
});
