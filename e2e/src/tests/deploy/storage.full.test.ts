/** Tests how the real Helm chooses the manager's storage on a real API server. Nothing provisions a volume here. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, afterEach, before, describe, test } from "node:test";
import { helmBinary } from "@bulrush/testkit/tools/programs";
import { execa } from "execa";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import type { KubeObject } from "../../harness/kube/kube-admin.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";
import { CRDS } from "../../harness/paths.ts";
import { kubectlBinary } from "../../harness/real-cluster/tools.ts";
import { CHART, containerOf, envOf, parseObjects, podsOf } from "./chart.ts";
import { runHook } from "./run-hook.ts";

const CLAIM = { apiVersion: "v1", kind: "PersistentVolumeClaim", metadata: { name: "bulrush-manager" } };
const QUICK = ["--no-hooks", "--set=admissionPolicies.enabled=false,webhook.enabled=false,crds.install=false"];

describe("the manager's storage", { skip: skipWithoutKube() }, () => {
  let kube: KubeServer;
  before(async () => {
    kube = await KubeServer.start();
    await kube.admin.installCrds(join(CRDS, "projectcalico.org"));
  });
  afterEach(async () => {
    await run(helmBinary, "uninstall", "bulrush", "--no-hooks", "--ignore-not-found");
    for (const claim of await kube.admin.list("v1", CLAIM.kind))
      await kube.admin.patch({ ...claim, ...CLAIM, metadata: claim.metadata }, { metadata: { finalizers: null } });
    await kubectl("delete", "pvc,storageclasses,csidrivers", "--all");
  });
  after(() => kube.stop());

  async function run(tool: () => Promise<string>, ...args: string[]): Promise<string> {
    const env = { KUBECONFIG: kube.kubeconfig, KUBECACHEDIR: kube.directory };
    return (await execa(await tool(), ["--namespace=kube-system", ...args], { env })).stdout;
  }
  const kubectl = (...args: string[]): Promise<string> => run(kubectlBinary, ...args);
  const claimed = (): Promise<string> =>
    kubectl("get", "pvc", "-o=jsonpath={..storageClassName} {..spec.resources.requests.storage}");

  function addClass(name: string, isDefault: boolean, provisioner = "example.com/none"): Promise<KubeObject> {
    const metadata = { name, annotations: { "storageclass.kubernetes.io/is-default-class": String(isDefault) } };
    return kube.admin.create({ apiVersion: "storage.k8s.io/v1", kind: "StorageClass", metadata, provisioner });
  }

  /** Installs or upgrades with only these arguments, and returns the storage that the manager's pod then has. */
  async function deploy(...args: string[]): Promise<string> {
    await run(helmBinary, "upgrade", "--install", "bulrush", CHART, ...QUICK, ...args);
    const hooks = parseObjects(await run(helmBinary, "get", "hooks", "bulrush"));
    const { code, output } = await runHook(kube, hooks, "bulrush-initialize");
    assert.equal(code, 0, output);
    const objects = (await kube.admin.list("apps/v1", "Deployment")).map((each) => ({ ...each, kind: "Deployment" }));
    const { volumes = [] } = podsOf(objects).get("bulrush-manager") ?? {};
    const state = volumes.find(({ name }) => name === "state");
    const env = envOf(containerOf(objects, "bulrush-manager"));
    assert.equal(env["MANAGER_STATEDIRISEPHEMERAL"] === "true", state?.emptyDir !== undefined);
    assert.equal(podsOf(objects).has("bulrush-record-anchor"), state?.hostPath !== undefined);
    if (state?.hostPath) return "node";
    return state === undefined ? "postgresql" : state.emptyDir ? "ephemeral" : "volume";
  }

  test("is on the node without a default class, and changes only with an explicit value", async () => {
    await addClass("other", false);
    assert.equal(await deploy(), "node");
    await addClass("standard", true);
    assert.equal(await deploy(), "node");
    assert.equal(await deploy("--set=manager.storage.className=other,manager.storage.size=20Gi"), "volume");
    assert.equal(await deploy(), "volume");
    assert.equal(await deploy("--set=manager.storage.size=9Gi"), "volume");
    assert.equal(await claimed(), "other 20Gi");
    assert.equal(await deploy("--set=manager.postgresql.secret=db"), "postgresql");
    await assert.rejects(deploy(), /the record is in PostgreSQL/);
  });

  test("keeps its volume while the manager is turned off", async () => {
    await addClass("standard", true);
    assert.equal(await deploy(), "volume");
    const uid = (): Promise<string> => kubectl("get", "pvc/bulrush-manager", "-o=jsonpath={.metadata.uid}");
    const before = await uid();
    await run(helmBinary, "upgrade", "bulrush", CHART, ...QUICK, "--set=manager.enabled=false");
    assert.equal(await kubectl("get", "deployment/bulrush-manager", "--ignore-not-found"), "");
    assert.equal(await deploy("--set=manager.enabled=true"), "volume");
    assert.equal(await uid(), before);
  });

  test("is a volume with a default class, which outlasts that class and the release", async () => {
    await addClass("standard", true);
    assert.equal(await deploy(), "volume");
    await kubectl("delete", "storageclass/standard");
    assert.equal(await deploy(), "volume");
    await assert.rejects(deploy("--set=manager.storage.className=other"), /cannot change from standard/);
    await kubectl("patch", "pvc/bulrush-manager", "--subresource=status", '--patch={"status":{"phase":"Bound"}}');
    // No controller removes the claim's finalizer, so this would time out if Helm deleted it.
    await run(helmBinary, "uninstall", "bulrush", "--no-hooks", "--wait");
    assert.equal(await deploy(), "volume");
    assert.equal(await claimed(), "standard 10Gi");
    assert.equal(await deploy("--set=manager.storage.type=ephemeral"), "ephemeral");
    assert.equal(await deploy("--reuse-values"), "ephemeral");
    assert.equal(await deploy("--reset-values"), "volume");
  });

  test("ignores the default class of EKS until its driver is installed", async () => {
    await addClass("gp2", true, "kubernetes.io/aws-ebs");
    const args = [
      "install",
      "bulrush",
      CHART,
      ...QUICK,
      "--dry-run=server",
      `--values=${join(CHART, "values/eks.yaml")}`,
    ];
    assert.match(await run(helmBinary, ...args), /bulrush.io\/storage: node/);
    const metadata = { name: "ebs.csi.aws.com" };
    await kube.admin.create({ apiVersion: "storage.k8s.io/v1", kind: "CSIDriver", metadata, spec: {} });
    assert.match(await run(helmBinary, ...args), /bulrush.io\/storage: volume/);
  });
});
