/** Checks from the datastore's side that a Typha lists and watches each kind once for all of its streams. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { waitFor } from "@bulrush/testkit";
import { fetchMetric } from "../../harness/endpoints.ts";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import { EtcdServer } from "../../harness/kube/etcd-server.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";
import { ShippedRole } from "../../harness/kube/shipped-role.ts";
import { CRDS } from "../../harness/paths.ts";
import { TyphaProcess } from "../../harness/typha-process.ts";
import { AuditLog } from "../kube-driver/audit-log.ts";

const skip = skipWithoutKube();

/** Waits until the kinds that are not in sync are exactly `expected`, as "syncer kind". Returns all kinds. */
async function waitForKinds(typha: TyphaProcess, expected: readonly string[]): Promise<ReadonlySet<string>> {
  let rows: string[][] = [];
  await typha.until(`all kinds are in sync, except: ${expected.join()}`, async () => {
    const lines = await typha.metrics("bulrush_typha_kind_in_sync");
    rows = lines.map((line) => /syncer="(.+)",kind="(.+)"\} (\d)/.exec(line)?.slice(1) ?? []);
    assert.ok(rows.length > 0);
    assert.deepEqual(
      rows.flatMap(([syncer, kind, value]) => (value === "1" ? [] : `${syncer} ${kind}`)),
      expected,
    );
  });
  return new Set(rows.map(([, kind = ""]) => kind));
}

test("Typha lists and watches each Kubernetes resource once, and a forbidden one delays only its stream", {
  skip,
}, async (t) => {
  const audit = new AuditLog();
  await using kube = await KubeServer.start({ extraArgs: audit.args });
  await kube.admin.installCrds(join(CRDS, "crd.projectcalico.org"));
  await kube.admin.installCrds(join(CRDS, "policy.networking.k8s.io"));
  const role = await ShippedRole.install(kube.admin);
  await role.without("bgpfilters");
  const typha = await TyphaProcess.start({ kubeconfig: kube.kubeconfigFor("typha", role.token) });
  t.after(() => audit.remove());
  try {
    await waitForKinds(typha, ["bgp BGPFilter"]);
    await kube.admin.create({ apiVersion: "v1", kind: "Node", metadata: { name: "n1" } });
    await typha.until("the felix stream is in sync and has the new Node", () => {
      assert.equal(typha.statuses.at(-1), "in-sync");
      assert.ok(typha.state.has("/calico/resources/v3/projectcalico.org/nodes/n1"));
    });
    await role.without();
    await waitForKinds(typha, []);
    const reads = await waitFor("every listed resource is watched", () => {
      const found = audit.readsOf("default", "bulrush-typha");
      assert.ok([...found.values()].every(({ openWatches }) => openWatches > 0));
      return found;
    });
    for (const resource of ["nodes", "ippools", "bgppeers", "bgpconfigurations", "bgpfilters", "pods"])
      assert.ok(
        [...reads.keys()].some((name) => name.endsWith(`/${resource}`)),
        resource,
      );
    assert.deepEqual(
      [...reads].filter(([, { lists, openWatches }]) => lists !== 1 || openWatches !== 1),
      [],
    );
  } finally {
    await typha.stop();
  }
});

test("Typha has one etcd watcher for each kind", { skip }, async () => {
  const etcd = await EtcdServer.start();
  const env = { DATASTORE_TYPE: "etcdv3", ETCD_ENDPOINTS: etcd.endpoint };
  const typha = await TyphaProcess.start({ kubeconfig: "", env });
  try {
    const kinds = await waitForKinds(typha, []);
    const watchers = await waitFor("every kind is watched", async () => {
      const count = (await fetchMetric(etcd.port, "etcd_debugging_mvcc_watcher_total")) ?? 0;
      assert.ok(count >= kinds.size, `${count} watchers for ${kinds.size} kinds`);
      return count;
    });
    assert.equal(watchers, kinds.size);
  } finally {
    await typha.stop();
    await etcd.stop();
  }
});
