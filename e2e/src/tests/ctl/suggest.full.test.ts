import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { runCli } from "@bulrush/ctl/testing";
import { testFlow, testPeer, testRecord } from "@bulrush/proto/testing";
import { waitFor } from "@bulrush/testkit";
import { parseAllDocuments } from "yaml";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import type { KubeObject } from "../../harness/kube/kube-admin.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";
import { REPOSITORY } from "../../harness/paths.ts";

const TENANT = `
{apiVersion: v1, kind: ServiceAccount, metadata: {name: tenant, namespace: shop}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: tenant, namespace: shop}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "system:aggregate-to-view"}
subjects: [{kind: ServiceAccount, name: tenant, namespace: shop}]
`;
const POD = `
apiVersion: v1
kind: Pod
metadata: {name: db-0, generateName: db-, namespace: shop, labels: {store: db}}
spec: {serviceAccountName: tenant, containers: [{name: c, image: i}]}
`;
const DB = { ...testPeer("shop/db"), labels: { store: "db", app: "sql" } };
const NODE = { kind: "node", name: "b", address: "10.244.2.0" } as const;
/** Later than the creation of the pod. */
const PERIOD = { fromMs: Date.UTC(2200), toMs: Date.UTC(2201) };
const RECORD = JSON.stringify({ ...testRecord([testFlow(NODE, DB, { direction: "ingress" })]), ...PERIOD });

function objectsOf(yaml: string): KubeObject[] {
  return parseAllDocuments(yaml).map((document) => document.toJS() as KubeObject);
}

test("suggest and rules --unused work for an administrator and for a namespace's viewer", {
  skip: skipWithoutKube(),
}, async (t) => {
  const server = await KubeServer.start();
  t.after(() => server.stop());
  await server.admin.createNamespace("shop");
  const cluster = readFileSync(join(REPOSITORY, "packages/addons/ctl/testdata/suggest/cluster.yaml"), "utf8");
  for (const object of objectsOf(`${cluster}---${TENANT}---${POD}`))
    if (object.metadata.namespace !== "default") await server.admin.create(object);
  const tenant = server.kubeconfigFor("tenant", await server.admin.createToken("shop", "tenant"));
  for (const kubeconfig of [server.kubeconfig, tenant]) {
    const run = async (...argv: string[]) => {
      const result = await runCli([...argv, "-n", "shop", "--flows", "-", "--kubeconfig", kubeconfig], RECORD);
      assert.equal(result.code, 0, result.err);
      return result;
    };
    await waitFor("the role binding is in effect", async () =>
      assert.match((await run("rules", "--unused")).out, /shop\/debug +egress\[0\] +allow +unused/),
    );
    const { out, err } = await run("suggest");
    assert.match(err, /diff --live/);
    assert.match(out, /podSelector: \{matchLabels: \{store: db\}\}/);
    assert.match(err, /CronJob backup/);
    assert.match(err, /older than the record.*: shop\/db$/m);
    assert.equal(out.includes("10.244.1.0/32"), kubeconfig !== tenant, out);
    assert.equal(err.includes("you may not list namespaces other than shop"), kubeconfig === tenant, err);
    for (const policy of objectsOf(out)) await server.admin.create(policy, { dryRun: true });
  }
});
