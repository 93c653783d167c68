/** Tests concurrent tunnel address allocation with scarce IPAM blocks, on etcd and on both Calico API groups. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { describe, test } from "node:test";
import { systemClock } from "@bulrush/base";
import { type DatastoreConfig, type DatastoreWriter, openDatastoreWriter } from "@bulrush/datastore";
import { reconcileTunnelAddresses, type TunnelAddressResult } from "@bulrush/agent/testing";
import { CALICO_V3, type Resource, validateResource } from "@bulrush/model";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import { EtcdServer } from "../../harness/kube/etcd-server.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";
import { CRDS } from "../../harness/paths.ts";

const NODES = Array.from({ length: 10 }, (_, i) => `node-${i}`);
const clock = systemClock({ keepAlive: true });
const { signal } = new AbortController();

interface Store {
  readonly config: DatastoreConfig;
  /** The apiVersion with which Nodes are created in this datastore. */
  readonly nodeVersion: string;
  stop(): Promise<void>;
}

async function startEtcd(): Promise<Store> {
  const etcd = await EtcdServer.start();
  const config: DatastoreConfig = { type: "etcdv3", endpoints: [etcd.endpoint] };
  return { config, nodeVersion: CALICO_V3, stop: () => etcd.stop() };
}

async function startKube(group: string): Promise<Store> {
  const kube = await KubeServer.start();
  await kube.admin.installCrds(join(CRDS, group));
  const config: DatastoreConfig = { type: "kubernetes", kubeconfig: [kube.kubeconfig] };
  return { config, nodeVersion: "v1", stop: () => kube.stop() };
}

const STORES: Readonly<Record<string, () => Promise<Store>>> = {
  etcd: startEtcd,
  "crd.projectcalico.org": () => startKube("crd.projectcalico.org"),
  "projectcalico.org": () => startKube("projectcalico.org"),
};

function pool(name: string, spec: object): Resource {
  return { apiVersion: CALICO_V3, kind: "IPPool", metadata: { name }, spec };
}

async function listAll(writer: DatastoreWriter, kind: string): Promise<readonly Resource[]> {
  const out: Resource[] = [];
  for await (const page of writer.list({ apiVersion: CALICO_V3, kind }, signal))
    out.push(...page.map(({ resource }) => resource));
  return out;
}

const distinctActions = (results: readonly (readonly TunnelAddressResult[])[]): readonly string[] =>
  [...new Set(results.flat().map(({ kind, plan }) => `${kind} ${plan.action}`))].sort();

describe("ten nodes concurrently allocate, keep and release tunnel addresses", { skip: skipWithoutKube() }, () => {
  for (const [label, start] of Object.entries(STORES)) {
    test(label, async (t) => {
      const store = await start();
      t.after(() => store.stop());
      const open = async (): Promise<DatastoreWriter> => {
        const opened = await openDatastoreWriter(store.config, { clock });
        t.after(() => opened.close());
        return opened;
      };
      const writer = await open();
      // The IPv4 pool has eight blocks for ten nodes, so two nodes must borrow an address from another node's block.
      await writer.create(pool("p4", { cidr: "10.7.0.0/26", blockSize: 29, ipipMode: "Always" }), signal);
      await writer.create(pool("p6", { cidr: "fd00:7::/118", vxlanMode: "Always" }), signal);
      for (const name of NODES)
        await writer.create({ apiVersion: store.nodeVersion, kind: "Node", metadata: { name }, spec: {} }, signal);
      const writers = await Promise.all(NODES.map(() => open()));
      const reconcile = (): Promise<readonly (readonly TunnelAddressResult[])[]> =>
        Promise.all(
          writers.map((nodeWriter, i) =>
            reconcileTunnelAddresses(nodeWriter, { node: NODES[i] ?? "", signal, now: () => clock.nowMs() }),
          ),
        );

      const first = await reconcile();
      const allocated = first.flat().flatMap(({ after }) => (after === undefined || after === "" ? [] : [after]));
      assert.deepEqual([allocated.length, new Set(allocated).size], [20, 20]);
      for (const kind of ["IPAMBlock", "BlockAffinity", "IPAMHandle"])
        for (const resource of await listAll(writer, kind)) assert.deepEqual(validateResource(resource), []);
      assert.deepEqual(
        new Set((await listAll(writer, "BlockAffinity")).map(({ spec }) => (spec as { state: string }).state)),
        new Set(["confirmed"]),
      );

      const expectedActions = ["ipip keep", "vxlan clear", "vxlanV6 keep", "wireguard clear", "wireguardV6 clear"];
      assert.deepEqual(distinctActions(await reconcile()), expectedActions);

      const storedPool = await writer.get({ apiVersion: CALICO_V3, kind: "IPPool", namespace: "", name: "p4" }, signal);
      assert.ok(storedPool !== undefined);
      const spec = { ...(storedPool.resource.spec as object), allowedUses: ["Workload"] };
      await writer.update({ ...storedPool.resource, spec }, storedPool.revision, signal);
      assert.ok(distinctActions(await reconcile()).includes("ipip clear"));
      const handles = (await listAll(writer, "IPAMHandle")).map(({ metadata }) => metadata.name);
      assert.deepEqual(handles.sort(), NODES.map((name) => `vxlan-v6-tunnel-addr-${name}`).sort());
    });
  }
});
