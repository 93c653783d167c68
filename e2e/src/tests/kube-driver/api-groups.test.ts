/** Tests the choice between Calico's two API groups against a real API server. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { systemClock } from "@bulrush/base";
import {
  type CalicoGroupVersion,
  createSyncer,
  ensureInitialized,
  openDatastore,
  withDatastoreWriter,
} from "@bulrush/datastore";
import { CALICO_CRD_V1 as V1, CALICO_V3 as V3, type Update } from "@bulrush/model";
import { waitFor } from "@bulrush/testkit";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import type { KubeObject } from "../../harness/kube/kube-admin.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";
import { DEPLOY } from "../deploy/chart.ts";

const WAIT = { timeoutMs: 120_000 };

function policy(apiVersion: string, name: string): KubeObject {
  return { apiVersion, kind: "GlobalNetworkPolicy", metadata: { name }, spec: { types: ["Ingress"] } };
}

function information(apiVersion: string): KubeObject {
  return { apiVersion, kind: "ClusterInformation", metadata: { name: "default" } };
}

test("Calico's API groups", { skip: skipWithoutKube() }, async (t) => {
  await using kube = await KubeServer.start();
  await using cleanup = new AsyncDisposableStack();
  const { admin } = kube;
  const clock = systemClock({ keepAlive: false });
  const config = { type: "kubernetes", kubeconfig: [kube.kubeconfig] } as const;
  const initialize = (apiGroup?: CalicoGroupVersion): Promise<void> =>
    withDatastoreWriter({ ...config, ...(apiGroup && { apiGroup }) }, { clock, ...WAIT }, (writer, signal) =>
      ensureInitialized(writer, { version: "", clusterType: "", clock, signal, newGuid: () => "0".repeat(32) }),
    );
  const groupAfterRestart = (): Promise<string | undefined> =>
    withDatastoreWriter(config, { clock, ...WAIT }, async (writer, signal) => writer.apiGroup?.(signal));
  const setReady = (group: string, datastoreReady: boolean): Promise<KubeObject> =>
    admin.patch(information(group), { spec: { datastoreReady } });

  await admin.installCrds(join(DEPLOY, "crds", "projectcalico.org"));
  await initialize();
  await admin.create(policy(V3, "first"));

  const policies = new Set<string>();
  let isReady = false;
  /** The sets of policies that an agent could have programmed. */
  const programmed = new Set<string>();
  const onUpdates = (updates: readonly Update[]): void => {
    for (const { key, value } of updates) {
      if (key.type === "ReadyFlag") isReady = value === true;
      else if (key.type === "Policy") policies[value === undefined ? "delete" : "add"](key.name);
      else continue;
      if (isReady) programmed.add([...policies].sort().join());
    }
  };
  const driver = await openDatastore(config, { clock, onProblems() {} });
  const syncer = createSyncer("felix", { driver, clock, callbacks: { onUpdates, onStatusUpdated() {} } });
  cleanup.defer(() => syncer.stop().then(() => driver.close()));
  syncer.start();
  await waitFor("the first policy", () => programmed.has("first"), WAIT);
  programmed.clear();
  const ignored = (): Promise<unknown[]> =>
    Promise.all([V1, V3].map(async (group) => driver.ignoresApiGroup?.(group, t.signal)));
  const problems = (): string =>
    driver
      .problems()
      .map(({ kind, name }) => `${kind} ${name}`)
      .join();

  await t.test("the other group's CRDs change nothing, and its policies are reported", async () => {
    await admin.installCrds(join(DEPLOY, "crds", "crd.projectcalico.org"));
    assert.deepEqual(await ignored(), [true, false]);
    await admin.create(policy(V1, "second"));
    await waitFor("the report", () => problems() === "GlobalNetworkPolicy.crd.projectcalico.org second", WAIT);
    assert.equal(await groupAfterRestart(), V3);
  });

  await t.test("initializing the other group too is reported, and changes nothing after a restart", async () => {
    await initialize(V1);
    await waitFor("the report", () => problems().includes("ClusterInformation.crd.projectcalico.org"), WAIT);
    assert.equal(await groupAfterRestart(), V3);
    assert.deepEqual([...programmed], []);
  });

  await t.test("locking the group in use moves the cluster, and initialization records the move", async () => {
    await setReady(V3, false);
    await waitFor("the move", () => programmed.has("second"), WAIT);
    await initialize();
    await setReady(V3, true);
    assert.equal(await groupAfterRestart(), V1);
    assert.deepEqual([...programmed], ["second"]);
  });

  await t.test("follows Calico's migration, and never presents a mixture of the groups as ready", async () => {
    await admin.delete(information(V3));
    await setReady(V1, false);
    const metadata = { name: "default", annotations: { "migration.projectcalico.org/migrated-by": "1" } };
    await admin.create({ ...information(V3), metadata, spec: { datastoreReady: false } });
    assert.deepEqual(await ignored(), [false, false]);
    await admin.create(policy(V3, "second"));
    programmed.clear();
    await setReady(V3, true);
    await waitFor("the move", () => programmed.has("first,second"), WAIT);
    assert.deepEqual([...programmed], ["first,second"]);
    assert.deepEqual(await ignored(), [true, false]);
    assert.equal(problems(), "");
    assert.equal(await groupAfterRestart(), V3);
    await admin.delete(policy(V3, "first"));
    await waitFor("a change in the new group", () => programmed.has("second"), WAIT);
  });
});
