/** What the chart's RBAC lets the cleanup hook and a user without any role do, against a real API server. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { runCli } from "@bulrush/ctl/testing";
import { waitFor } from "@bulrush/testkit";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import type { KubeObject } from "../../harness/kube/kube-admin.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";
import { CRDS } from "../../harness/paths.ts";
import { dataOf, find, render } from "./chart.ts";
import { runHook } from "./run-hook.ts";

function condition(type: string): object {
  return { type, status: "True", reason: "Enforced", message: "", lastTransitionTime: "2027-01-01T00:00:00Z" };
}

describe("the chart's default rights", { skip: skipWithoutKube() }, () => {
  let kube: KubeServer;
  before(async () => {
    kube = await KubeServer.start();
    await kube.admin.installCrds(join(CRDS, "policy.networking.k8s.io"));
    for (const name of ["shop", "netpol"]) await kube.admin.createNamespace(name);
  });
  after(() => kube.stop());

  test("the cleanup removes Bulrush's status from policies, and nothing else", async () => {
    const annotations = { "bulrush.io/status": "Enforced on 2 of 2 nodes", owner: "shop" };
    const namespaced = (name: string): KubeObject => ({
      apiVersion: "networking.k8s.io/v1",
      kind: "NetworkPolicy",
      metadata: { name, namespace: "shop", annotations },
      spec: { podSelector: {} },
    });
    const policies = Array.from({ length: 40 }, (_, i) => namespaced(`p${i}`));
    const clusterWide = {
      apiVersion: "policy.networking.k8s.io/v1alpha2",
      kind: "ClusterNetworkPolicy",
      metadata: { name: "all" },
      spec: { tier: "Admin", priority: 1, subject: { namespaces: {} } },
    };
    for (const policy of [...policies, clusterWide]) await kube.admin.create(policy);
    const conditions = [condition("Other"), condition("bulrush.io/Enforced")];
    await kube.admin.patch(clusterWide, { status: { conditions } }, "status");

    const objects = await render();
    const file = join(kube.directory, "daemonset.yaml");
    writeFileSync(file, dataOf(find(objects, "ConfigMap", "bulrush-cleanup"))["daemonset.yaml"] ?? "");
    await kube.admin.apply(find(objects, "Job", "bulrush-cleanup"));
    // No controller runs the cleanup DaemonSet, so the nodes are not cleaned.
    const { output } = await runHook(kube, objects, "bulrush-cleanup", ["-f", file, "--timeout=0"]);
    assert.match(output, /Removed the status of 41 policies/);
    assert.doesNotMatch(output, /still have a status/);
    for (const policy of policies)
      assert.deepEqual((await kube.admin.get(policy))?.metadata["annotations"], { owner: "shop" });
    assert.deepEqual((await kube.admin.get(clusterWide))?.["status"], { conditions: [condition("Other")] });
  });

  test("any user finds the release's namespace, and can read no other binding", async () => {
    const objects = await render(["--namespace=netpol"]);
    await kube.admin.apply(find(objects, "ClusterRole", "bulrush-discovery"));
    for (const name of ["bulrush-discovery", "bulrush-typha"])
      await kube.admin.apply(find(objects, "ClusterRoleBinding", name));
    await kube.admin.create({
      apiVersion: "v1",
      kind: "ServiceAccount",
      metadata: { name: "nobody", namespace: "shop" },
    });
    const KUBECONFIG = kube.kubeconfigFor("nobody", await kube.admin.createToken("shop", "nobody"));
    await waitFor("bulrushctl to look in the release's namespace", async () => {
      const { err } = await runCli(["debug", "drift", "--node", "a"], "", { KUBECONFIG });
      assert.match(err, /list pods in namespace netpol/);
    });
    assert.deepEqual(find(objects, "ClusterRole", "bulrush-discovery")["rules"], [
      {
        apiGroups: ["rbac.authorization.k8s.io"],
        resources: ["clusterrolebindings"],
        resourceNames: ["bulrush-typha"],
        verbs: ["get"],
      },
    ]);
  });
});
