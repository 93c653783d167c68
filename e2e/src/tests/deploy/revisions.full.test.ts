/**
 * Takes a release through its whole life while the cluster changes, with the real Helm and the hooks' own commands and
 * RBAC: on Kubernetes 1.30 with Helm 3, and on the newest API server with Helm 4. No kubelet or controller runs.
 */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { tempDirectory } from "@bulrush/testkit";
import { helmBinary } from "@bulrush/testkit/tools/programs";
import { execa } from "execa";
import { earlierBundle, EARLIER } from "../../harness/earlier-release.ts";
import { kubeBinaries, skipWithoutKube } from "../../harness/kube/binaries.ts";
import type { KubeObject } from "../../harness/kube/kube-admin.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";
import { REPOSITORY } from "../../harness/paths.ts";
import { helm3Binary, kubectlBinary, kubernetesDirectory } from "../../harness/real-cluster/tools.ts";
import { CHART, find, parseObjects, render } from "./chart.ts";
import { runHook, withHooks } from "./run-hook.ts";

const namespace = "kube-system";
const QUICK = "--set=admissionPolicies.enabled=false,cleanupOnUninstall=false";
const CLAIM = { apiVersion: "v1", kind: "PersistentVolumeClaim", metadata: { name: "bulrush-manager", namespace } };

const PLATFORMS = [
  {
    name: "Kubernetes 1.30 with Helm 3",
    apiServer: async () => join(await kubernetesDirectory("oldest"), "kube-apiserver"),
    binary: helm3Binary,
  },
  {
    name: "the newest Kubernetes with Helm 4",
    apiServer: () => Promise.resolve(kubeBinaries()["kube-apiserver"]),
    binary: helmBinary,
  },
];

async function chartOf(commit: string): Promise<string> {
  const directory = tempDirectory();
  await execa({ cwd: REPOSITORY })`git archive ${commit} deploy/helm`.pipe`tar -x -C ${directory}`;
  return join(directory, "deploy/helm/bulrush");
}

function isCheckedByFlux({ metadata }: KubeObject): boolean {
  const annotations = metadata["annotations"] as Record<string, string> | undefined;
  return annotations?.["helm.toolkit.fluxcd.io/driftDetection"] !== "disabled";
}

for (const { name: platform, apiServer, binary } of PLATFORMS)
  describe(platform, { skip: skipWithoutKube() }, () => {
    let kube: KubeServer;
    before(async () => {
      // Nothing here would remove a claim's finalizer.
      const extraArgs = ["--disable-admission-plugins=StorageObjectInUseProtection"];
      kube = await KubeServer.start({ program: await apiServer(), extraArgs });
      await addNode("first");
      await addDefaultClass("standard");
    });
    after(() => kube.stop());

    async function run(tool: () => Promise<string>, ...args: string[]): Promise<string> {
      const env = { KUBECONFIG: kube.kubeconfig, KUBECACHEDIR: kube.directory };
      return (await execa(await tool(), [`--namespace=${namespace}`, ...args], { env })).stdout;
    }
    const kubectl = (...args: string[]): Promise<string> => run(kubectlBinary, ...args);
    const helm = (...args: string[]): Promise<void> => withHooks(kube, run(binary, ...args));
    const deploy = (...args: string[]): Promise<void> => helm("upgrade", "--install", "bulrush", CHART, QUICK, ...args);
    const claimUid = async (): Promise<unknown> => (await kube.admin.get(CLAIM))?.metadata["uid"];

    /** Flux corrects whatever a server-side apply of the manifest would change. kubectl then exits with 1. */
    async function assertNoDrift(): Promise<void> {
      const items = parseObjects(await run(binary, "get", "manifest", "bulrush")).filter(isCheckedByFlux);
      const manifest = join(kube.directory, "manifest.json");
      writeFileSync(manifest, JSON.stringify({ apiVersion: "v1", kind: "List", items }));
      await kubectl("diff", "--server-side", "--force-conflicts", "-f", manifest);
    }

    function addNode(name: string): Promise<KubeObject> {
      const status = { conditions: [{ type: "Ready", status: "True" }] };
      return kube.admin.create({ apiVersion: "v1", kind: "Node", metadata: { name }, status });
    }

    function addDefaultClass(name: string): Promise<KubeObject> {
      const metadata = { name, annotations: { "storageclass.kubernetes.io/is-default-class": "true" } };
      const driver = { provisioner: "example.com/disk", allowVolumeExpansion: true };
      return kube.admin.create({ apiVersion: "storage.k8s.io/v1", kind: "StorageClass", metadata, ...driver });
    }

    async function setNetworkPlugin(container: string, nodes: number): Promise<void> {
      const labels = { app: container };
      const template = { metadata: { labels }, spec: { containers: [{ name: container, image: "plugin" }] } };
      const daemonSet = { apiVersion: "apps/v1", kind: "DaemonSet", metadata: { name: container, namespace } };
      await kube.admin.apply({ ...daemonSet, spec: { selector: { matchLabels: labels }, template } });
      await kube.admin.patch(daemonSet, { status: { desiredNumberScheduled: nodes, numberReady: nodes } }, "status");
    }

    test("only a first install stops for a CNI plugin that is proved to be unsupported", async () => {
      await setNetworkPlugin("cilium-agent", 1);
      const refusal = /Cilium forwards pod traffic outside nftables.*upgrade --install.*skipPreflight=true.*--no-hooks/;
      await assert.rejects(helm("install", "bulrush", CHART, QUICK), refusal);
      await assert.rejects(deploy(), refusal, "a retry without the override");
      assert.doesNotMatch(await kubectl("get", "daemonsets,crds,pvc", "-o=name"), /bulrush|calico/);

      // Without CRDs, the command fails after the check, and so leaves the datastore new.
      const hooks = await render(["--set=crds.install=false,certs.from=existing,webhook.enabled=false"]);
      const stops = async (objects = hooks): Promise<boolean> =>
        (await runHook(kube, objects, "bulrush-initialize")).output.includes("No node was changed");
      assert.equal(await stops(), true);
      assert.equal(await stops(await render(["--set=crds.install=false,skipPreflight=true"])), false);
      await setNetworkPlugin("kube-flannel", 1);
      assert.equal(await stops(), true, "chained after a supported plugin");
      await setNetworkPlugin("cilium-agent", 0);
      await setNetworkPlugin("antrea-agent", 1);
      assert.equal(await stops(), false, "for a leftover, and for a secondary network beside a supported plugin");
      await setNetworkPlugin("antrea-agent", 0);
      await setNetworkPlugin("cilium-agent", 1);
      const fargate = { name: "fargate", labels: { "eks.amazonaws.com/compute-type": "fargate" } };
      await kube.admin.create({ apiVersion: "v1", kind: "Node", metadata: fargate });
      assert.equal(await stops(), true, "beside a node that runs no DaemonSet");
      await kubectl("delete", "node/fargate");
      await setNetworkPlugin("kube-flannel", 0);
      await addNode("second");
      assert.equal(await stops(), false, "on only some nodes");
      await setNetworkPlugin("openvswitch", 2);
      assert.equal(await stops(), false, "for Open vSwitch alone");
      await setNetworkPlugin("cilium-agent", 2);
      assert.equal(await stops(), true);

      // Every later upgrade and reinstall in this suite runs beside Cilium, without the override.
      await deploy("--set=skipPreflight=true");
      assert.equal(await stops(), false, "in a later sync");
      await helm("uninstall", "bulrush");
    });

    test("rolls back to each revision after the cluster has changed, and a reinstall finds the volume", async (t) => {
      t.after(() => run(binary, "uninstall", "bulrush", "--no-hooks", "--ignore-not-found"));
      await deploy();
      const uid = await claimUid();
      assert.ok(uid);
      await kube.admin.patch(CLAIM, { status: { phase: "Bound" } }, "status");
      await deploy("--set=typha.replicas=2,manager.storage.size=20Gi");

      for (let index = 0; index < 25; index++) await addNode(`n${index}`);
      await setNetworkPlugin("cilium-agent", 27);
      await addDefaultClass("newer");
      await kubectl("delete", "secret/node-certs", "crd/bgpfilters.projectcalico.org", "--wait=false");
      await kubectl("patch", "configmap/bulrush-typha-limits", '--patch={"data":{"lower.tuned":"50"}}');
      await kubectl("scale", "deployment/calico-typha", "--replicas=4");
      await helm("rollback", "bulrush", "2");
      assert.equal(await kubectl("get", "deployment/calico-typha", "-o=jsonpath={.spec.replicas}"), "2");
      await helm("rollback", "bulrush", "1");
      await kubectl("get", "secret/node-certs");

      await helm("uninstall", "bulrush");
      await deploy();
      await kubectl("scale", "deployment/calico-typha", "--replicas=3");
      await assertNoDrift();
      assert.equal(await claimUid(), uid);
      const spec = { storageClassName: "standard", resources: { requests: { storage: "20Gi" } } };
      assert.partialDeepStrictEqual(await kube.admin.get(CLAIM), { spec });
    });

    test("a rollback across a rotation registers the current CA, and Flux leaves it there", async (t) => {
      t.after(() => run(binary, "uninstall", "bulrush", "--no-hooks", "--ignore-not-found"));
      const registeredCa = (): Promise<string> =>
        kubectl("get", "validatingwebhookconfiguration/bulrush", "-o=jsonpath={.webhooks[0].clientConfig.caBundle}");
      await deploy();
      const oldCa = await registeredCa();
      await kubectl("delete", "secret/typha-webhook-certs", "secret/typha-webhook-token");
      await deploy();
      const newCa = await registeredCa();
      assert.notEqual(newCa, oldCa);
      await helm("rollback", "bulrush", "1");
      assert.equal(await registeredCa(), newCa);
      await assertNoDrift();
    });

    async function installEarlier(...values: string[]): Promise<void> {
      await kubectl("delete", "pvc", "--all");
      const args = ["install", "bulrush", await chartOf(EARLIER.commit), QUICK, "--set=skipPreflight=true"];
      await withHooks(kube, run(binary, ...args, ...values), join(await earlierBundle(), "bin/bulrushctl"));
    }

    test(`an upgrade from ${EARLIER.version} and its rollback keep the volume`, async (t) => {
      t.after(() => run(binary, "uninstall", "bulrush", "--no-hooks", "--ignore-not-found"));
      await installEarlier();
      const uid = await claimUid();
      assert.ok(uid);
      await deploy("--reuse-values");
      await deploy("--no-hooks");
      await run(binary, "rollback", "bulrush", "1", "--no-hooks");
      assert.equal(await claimUid(), uid);
    });

    test("an upgrade to the default storage moves the record out of an emptyDir, and a rollback works", async (t) => {
      t.after(() => run(binary, "uninstall", "bulrush", "--no-hooks", "--ignore-not-found"));
      await kubectl("delete", "storageclasses", "--all");
      t.after(() => addDefaultClass("standard"));
      const volume = (): Promise<string> =>
        kubectl("get", "deployment/bulrush-manager", '-o=jsonpath={..volumes[?(@.name=="state")]}');
      await installEarlier("--set=manager.storage.type=ephemeral");
      assert.match(await volume(), /emptyDir/);
      await deploy("--reset-values");
      assert.match(await volume(), /hostPath/);
      await run(binary, "rollback", "bulrush", "1", "--no-hooks");
      assert.match(await volume(), /emptyDir/);
      assert.doesNotMatch(await kubectl("get", "deployments", "-o=name"), /anchor/);
    });

    test("an upgrade replaces a deleted claim once it is gone", async (t) => {
      t.after(() => run(binary, "uninstall", "bulrush", "--no-hooks", "--ignore-not-found"));
      await installEarlier();
      await kube.admin.patch(CLAIM, { metadata: { finalizers: ["example.com/in-use"] } });
      await kubectl("delete", "pvc/bulrush-manager", "--wait=false");
      const objects = await render([QUICK, "--set=manager.storage.type=volume"]);
      const { code, output } = await runHook(kube, objects, "bulrush-initialize");
      assert.notEqual(code, 0);
      assert.match(output, /bulrush-manager is being deleted/);

      await kube.admin.patch(CLAIM, { metadata: { finalizers: null } });
      await assert.rejects(claimUid(), { status: 404 });
      await deploy("--set=skipPreflight=true");
      assert.ok(await claimUid());
    });

    test("a sync without Helm creates a claim that is in no manifest, so that Argo CD does not prune it", async () => {
      await kubectl("delete", "pvc", "--all");
      const objects = await render([QUICK, `--values=${join(CHART, "values/gitops.yaml")}`]);
      assert.ok(!objects.some(({ kind }) => kind === "Lease" || kind === CLAIM.kind));
      const { code, output } = await runHook(kube, objects, "bulrush-initialize");
      assert.equal(code, 0, output);
      // Argo CD can also track an object by the label app.kubernetes.io/instance.
      const { metadata } = await kube.admin.get(CLAIM);
      assert.deepEqual(metadata["labels"], { "app.kubernetes.io/name": "bulrush" });
    });

    test("accepts the quotas that GKE needs outside kube-system", async () => {
      const gke = "--kube-version=1.30.5-gke.100";
      assert.ok(!(await render([gke])).some(({ kind }) => kind === "ResourceQuota"));
      const objects = await render([gke, "--namespace=default"]);
      for (const name of ["pods", "hooks"])
        await kube.admin.dryRun(find(objects, "ResourceQuota", `bulrush-critical-${name}`));
    });
  });
