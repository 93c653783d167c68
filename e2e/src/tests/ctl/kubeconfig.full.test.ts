/** Tests how bulrushctl selects a cluster, a namespace and an installation, against kube-apiserver. */
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { runCli } from "@bulrush/ctl/testing";
import { tempDirectory } from "@bulrush/testkit";
import { parse } from "yaml";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";
import { CRDS } from "../../harness/paths.ts";

describe("bulrushctl with only a kubeconfig", { skip: skipWithoutKube() }, () => {
  const home = tempDirectory();
  const kubeconfig = join(home, ".kube/config");
  let server: KubeServer;
  before(async () => {
    server = await KubeServer.start();
    await server.admin.installCrds(join(CRDS, "crd.projectcalico.org"));
    for (const name of ["shop", "tenant", "netpol"])
      await server.admin.create({ apiVersion: "v1", kind: "Namespace", metadata: { name } });
    const { clusters, users } = parse(readFileSync(server.kubeconfig, "utf8")) as {
      clusters: [{ name: string }];
      users: [{ user: { token: string } }];
    };
    mkdirSync(join(home, ".kube"));
    writeFileSync(join(home, ".kube/token"), users[0].user.token);
    const config = {
      clusters: [...clusters, { name: "down", cluster: { server: "https://127.0.0.1:1" } }],
      users: [{ name: "me", user: { tokenFile: "token" } }],
      contexts: [
        { name: "down", context: { cluster: "down", user: "me" } },
        { name: "prod", context: { cluster: clusters[0].name, user: "me", namespace: "shop" } },
      ],
      "current-context": "down",
    };
    writeFileSync(kubeconfig, JSON.stringify(config));
  });
  after(() => server.stop());

  const run = (line: string, input = "") => runCli(`--context prod ${line}`.split(" "), input, { HOME: home });

  test("uses the context's cluster, token file and namespace", async () => {
    const policy = "{apiVersion: projectcalico.org/v3, kind: NetworkPolicy, metadata: {name: web}, spec: {}}";
    assert.equal((await run("apply -f -", policy)).code, 0);
    assert.match((await run("get np -A")).out, /^shop +web/m);
    assert.match((await run("get np")).out, /^web/m);
    assert.equal((await run("get np -n default")).out, "");
    const env = { BULRUSH_DATASTORE_DIR: tempDirectory(), KUBECONFIG: "/nonexistent" };
    assert.match((await runCli(["get", "np", "--kubeconfig", kubeconfig, "--context", "prod"], "", env)).out, /^web/m);
    assert.equal((await run("delete np web")).code, 0);
  });

  test("lists where it looked if Bulrush is not installed", async () => {
    const { code, err } = await run("status");
    assert.equal(code, 1);
    assert.match(err, /ClusterRoleBinding bulrush-typha: 404[^]*namespace kube-system/);
  });

  test("ignores a tenant's pod that has Typha's labels, and says why the real pod is not running", async () => {
    const labels = { "app.kubernetes.io/name": "bulrush", "k8s-app": "calico-typha" };
    for (const namespace of ["tenant", "shop", "netpol"]) {
      await server.admin.create({
        apiVersion: "v1",
        kind: "ServiceAccount",
        metadata: { name: "bulrush-typha", namespace },
      });
      const spec = { serviceAccountName: "bulrush-typha", containers: [{ name: "main", image: "image" }] };
      await server.admin.create({
        apiVersion: "v1",
        kind: "Pod",
        metadata: { name: `in-${namespace}`, namespace, labels },
        spec,
      });
    }
    assert.match((await run("status")).err, /Cannot find Bulrush in the cluster/);
    await server.admin.create({
      apiVersion: "rbac.authorization.k8s.io/v1",
      kind: "ClusterRoleBinding",
      metadata: { name: "bulrush-typha" },
      roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name: "view" },
      subjects: [{ kind: "ServiceAccount", name: "bulrush-typha", namespace: "netpol" }],
    });
    const { code, out } = await run("status");
    assert.equal(code, 1);
    assert.match(out, /\(namespace netpol\)\nNo Typha is ready[^]*Typha pod in-netpol is not ready/);
    const wide = (await run("status -o wide")).out;
    assert.match(wide, /warning: ManagerNotReady: .*it has no pod/);
    assert.match(wide, /error: ManagerDown: /);
  });

  test("takes neither a mirror pod nor another account's pod for Typha or the manager", async () => {
    await server.admin.create({
      apiVersion: "v1",
      kind: "ServiceAccount",
      metadata: { name: "default", namespace: "netpol" },
    });
    for (const app of ["calico-typha", "bulrush-manager"])
      for (const [kind, annotations] of Object.entries({ mirror: { "kubernetes.io/config.mirror": "x" }, other: {} })) {
        const labels = { "app.kubernetes.io/name": "bulrush", "k8s-app": app };
        const metadata = { name: `false-${kind}-${app}`, namespace: "netpol", labels, annotations };
        const spec = { nodeName: "b", containers: [{ name: "main", image: "image" }] };
        await server.admin.create({ apiVersion: "v1", kind: "Pod", metadata, spec });
      }
    assert.doesNotMatch((await run("status")).out, /false-/);
  });

  test("gives the remedy for a volume that is never provisioned", async () => {
    const spec = { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Gi" } } };
    const metadata = { name: "bulrush-manager", namespace: "netpol" };
    await server.admin.create({ apiVersion: "v1", kind: "PersistentVolumeClaim", metadata, spec });
    assert.match((await run("status")).out, /error: ManagerVolumePending: .*\n +Remedy: .*manager.storage.type=node/);
  });
});
