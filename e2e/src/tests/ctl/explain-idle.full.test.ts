import assert from "node:assert/strict";
import { test } from "node:test";
import { runCli } from "@bulrush/ctl/testing";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";

const skip = skipWithoutKube();

test("explain --live evaluates a CronJob between its runs", { skip }, async (t) => {
  const kube = await KubeServer.start();
  t.after(() => kube.stop());
  const run = (line: string) =>
    runCli(line.split(" "), "", { DATASTORE_TYPE: "kubernetes", KUBECONFIG: kube.kubeconfig });
  assert.equal((await run("initialize --install-crds")).code, 0);
  await kube.admin.createNamespace("shop");
  const containers = [{ name: "main", image: "main" }];
  const metadata = { name: "db", namespace: "shop", labels: { app: "db" } };
  const db = await kube.admin.create({ apiVersion: "v1", kind: "Pod", metadata, spec: { nodeName: "a", containers } });
  await kube.admin.patch(db, { status: { phase: "Running", podIP: "10.65.0.1" } }, "status");
  const ingress = [{ from: [{ podSelector: { matchLabels: { app: "report" } } }] }];
  await kube.admin.create({
    apiVersion: "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata,
    spec: { podSelector: {}, ingress },
  });

  for (const [name, verdict] of Object.entries({ backup: "deny", report: "allow" })) {
    const template = { metadata: { labels: { app: name } }, spec: { restartPolicy: "Never", containers } };
    const spec = { schedule: "@daily", jobTemplate: { spec: { template } } };
    await kube.admin.create({ apiVersion: "batch/v1", kind: "CronJob", metadata: { name, namespace: "shop" }, spec });
    const { out, err } = await run(`explain --live -n shop --from cronjob/${name} --to db --port 5432`);
    assert.match(out, new RegExp(`^${verdict} .*stands for the pods of CronJob ${name}`, "s"), out + err);
  }
  assert.match(
    (await run("explain --live --from shop/nobody --to shop/db --port 1")).err,
    /Unknown pod "shop\/nobody"/,
  );
});
