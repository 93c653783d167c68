import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { systemClock } from "@bulrush/base";
import { openStatusStore, type StatusStore } from "@bulrush/datastore";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import { EtcdServer } from "../../harness/kube/etcd-server.ts";
import { timeoutSignal } from "./fixture.ts";

const HOST = "/calico/felix/v2/no-region/host/h/";

describe("StatusStore on a real etcd", { skip: skipWithoutKube() }, () => {
  let etcd: EtcdServer;
  let store: StatusStore;
  before(async () => {
    etcd = await EtcdServer.start();
    const opened = await openStatusStore(
      { type: "etcdv3", endpoints: [etcd.endpoint] },
      { clock: systemClock({ keepAlive: true }) },
    );
    assert.ok(opened !== undefined);
    store = opened;
  });
  after(async () => {
    await store.close();
    await etcd.stop();
  });

  test("put() and delete() are unconditional, and list() returns the keys under a prefix", async () => {
    await store.put(`${HOST}status`, "1", timeoutSignal());
    await store.put(`${HOST}status`, "2", timeoutSignal());
    await store.put(`${HOST}endpoint/eth0`, "up", timeoutSignal());
    await store.put("/calico/felix/v2/no-region/host/h2/status", "other", timeoutSignal());
    assert.deepEqual(
      await store.list(HOST, timeoutSignal()),
      new Map([
        [`${HOST}endpoint/eth0`, "up"],
        [`${HOST}status`, "2"],
      ]),
    );
    await store.delete(`${HOST}endpoint/eth0`, timeoutSignal());
    await store.delete(`${HOST}endpoint/eth0`, timeoutSignal());
    assert.deepEqual([...(await store.list(HOST, timeoutSignal())).keys()], [`${HOST}status`]);
    assert.equal((await etcd.ctl("get", `${HOST}status`, "--print-value-only")).trim(), "2");
  });

  test("put() attaches a lease with a TTL and removes the lease without a TTL", async () => {
    const leaseOf = async (): Promise<unknown> => {
      const text = await etcd.ctl("get", `${HOST}status`, "-w", "json");
      return (JSON.parse(text) as { kvs: readonly { lease?: number }[] }).kvs[0]?.lease ?? 0;
    };
    await store.put(`${HOST}status`, "3", timeoutSignal(), 90);
    assert.notEqual(await leaseOf(), 0);
    await store.put(`${HOST}status`, "4", timeoutSignal());
    assert.equal(await leaseOf(), 0);
  });
});

test("the file and Kubernetes datastores have no status store", async () => {
  const clock = systemClock();
  assert.equal(await openStatusStore({ type: "kubernetes" }, { clock }), undefined);
  assert.equal(await openStatusStore({ type: "file", directory: "/nowhere" }, { clock }), undefined);
});
