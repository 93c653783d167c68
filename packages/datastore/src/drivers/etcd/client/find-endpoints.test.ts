import assert from "node:assert/strict";
import { test } from "node:test";
import { datastoreCodeOf } from "../../../api/errors.ts";
import { findEndpoints, type ResolveSrv } from "./find-endpoints.ts";

const RECORDS: Readonly<Record<string, readonly { readonly name: string; readonly port: number }[]>> = {
  "_etcd-client-ssl._tcp.both.example": [{ name: "s1.both.example.", port: 2379 }],
  "_etcd-client._tcp.both.example": [{ name: "p1.both.example", port: 2380 }],
  "_etcd-client._tcp.plain.example": [
    { name: "p1.plain.example", port: 1 },
    { name: "p2.plain.example", port: 2 },
  ],
};

const resolve: ResolveSrv = (name) => {
  const found = RECORDS[name];
  return found === undefined ? Promise.reject(new Error(`querySrv ENOTFOUND ${name}`)) : Promise.resolve(found);
};

test("findEndpoints() returns the configured endpoints in order", async () => {
  const found = await findEndpoints({ type: "etcdv3", endpoints: ["http://a:1", "b:2"] }, resolve);
  assert.deepEqual(found, [
    { host: "a", port: 1, isSecure: false },
    { host: "b", port: 2, isSecure: false },
  ]);
});

test("findEndpoints() returns TLS SRV records first", async () => {
  const found = await findEndpoints({ type: "etcdv3", discoverySrv: "both.example" }, resolve);
  assert.deepEqual(found, [
    { host: "s1.both.example", port: 2379, isSecure: true },
    { host: "p1.both.example", port: 2380, isSecure: false },
  ]);
});

test("findEndpoints() ignores plaintext SRV records when certificates are configured", async () => {
  const config = { type: "etcdv3", caFile: "/ca" } as const;
  const found = await findEndpoints({ ...config, discoverySrv: "both.example" }, resolve);
  assert.deepEqual(found, [{ host: "s1.both.example", port: 2379, isSecure: true }]);
  await assert.rejects(
    findEndpoints({ ...config, discoverySrv: "plain.example" }, resolve),
    (error) => datastoreCodeOf(error) === "DATASTORE_CONNECTION_REFUSED",
  );
});

test("findEndpoints() reports the domain when it has no SRV records", async () => {
  await assert.rejects(
    findEndpoints({ type: "etcdv3", discoverySrv: "none.example" }, resolve),
    /No etcd SRV records for none\.example: querySrv ENOTFOUND _etcd-client-ssl\._tcp\.none\.example/,
  );
});
