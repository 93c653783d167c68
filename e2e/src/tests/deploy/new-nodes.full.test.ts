/**
 * Follows the taint of new Nodes through a release's life, with the real Helm, API server and Typha, and the chart's RBAC
 * and admission policies. No kubelet, controller or agent runs, so only Typha and the hooks can free a Node.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { freePorts, tempDirectory, waitFor } from "@bulrush/testkit";
import { helmBinary } from "@bulrush/testkit/tools/programs";
import type { V1MutatingWebhook, V1NodeSpec, V1Taint } from "@kubernetes/client-node";
import { execa } from "execa";
import { EARLIER, extractEarlierCommit } from "../../harness/earlier-release.ts";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import type { KubeObject } from "../../harness/kube/kube-admin.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";
import { TyphaProcess } from "../../harness/typha-process.ts";
import { prepareWebhook, type Webhook } from "../../harness/webhook.ts";
import { CHART, containerOf, envOf, find, render } from "./chart.ts";
import { runHook, withHooks } from "./run-hook.ts";

const KEY = "startup-taint.cluster-autoscaler.kubernetes.io/bulrush";
const ADDED = { key: KEY, value: "added-by-typha", effect: "NoSchedule" };
const OPERATORS = { key: KEY, effect: "NoSchedule" };
const KARPENTER = { "karpenter.sh/nodepool": "default" };
const QUICK = "--set=cleanupOnUninstall=false,manager.enabled=false,skipPreflight=true";
const namespace = "kube-system";
const REGISTRATION = {
  apiVersion: "admissionregistration.k8s.io/v1",
  kind: "MutatingWebhookConfiguration",
  metadata: { name: "bulrush" },
};
const POLICY = {
  apiVersion: "networking.k8s.io/v1",
  kind: "NetworkPolicy",
  metadata: { name: "deny", namespace: "default" },
  spec: { podSelector: {} },
};

function node(name: string, labels: object = {}, taints: readonly object[] = []): KubeObject {
  const metadata = { name, labels: { "kubernetes.io/os": "linux", ...labels } };
  return { apiVersion: "v1", kind: "Node", metadata, spec: { taints } };
}

function startupTaints({ spec }: KubeObject): V1Taint[] {
  return ((spec as V1NodeSpec).taints ?? []).filter(({ key }) => key.endsWith("/bulrush"));
}

describe("the taint of new Nodes", { skip: skipWithoutKube() }, () => {
  let kube: KubeServer;
  let typha: TyphaProcess;
  let webhook: Webhook;
  let earlierChart: string;
  let port = 0;

  async function helm(...args: string[]): Promise<unknown> {
    const env = { KUBECONFIG: kube.kubeconfig, KUBECACHEDIR: kube.directory };
    return execa(await helmBinary(), [`--namespace=${namespace}`, ...args], { env });
  }
  const taintsOf = async (name: string): Promise<V1Taint[]> => startupTaints(await kube.admin.get(node(name)));

  async function wouldTaint(object: KubeObject): Promise<boolean> {
    const { status, body } = await kube.admin.request("POST", "/api/v1/nodes?dryRun=All", object);
    assert.equal(status, 201, JSON.stringify(body));
    return startupTaints(body as KubeObject).length > 0;
  }

  /** Replaces the registration with the one that these Helm arguments render, and leads it to the Typha of this test. */
  async function register(...args: string[]): Promise<void> {
    const read = (file: string): string => readFileSync(join(webhook.directory, file), "utf8");
    const clientConfig = { url: `https://127.0.0.1:${port}/taint/${read("token")}`, caBundle: btoa(read("tls.crt")) };
    const rendered = find(await render(args), REGISTRATION.kind, "bulrush")["webhooks"] as object[];
    await kube.admin.patch(REGISTRATION, { webhooks: rendered.map((each) => ({ ...each, clientConfig })) });
  }

  /** Turns the taint on, and adds two Nodes that Typha taints and one that registers with the taint. */
  async function turnOnAndAddNodes(): Promise<void> {
    await kube.admin.request("DELETE", "/api/v1/nodes");
    await withHooks(kube, helm("upgrade", "bulrush", CHART, QUICK));
    await register();
    await typha.until("new Nodes are tainted", () => wouldTaint(node("probe")));
    for (const object of [node("plain"), node("karpenter", KARPENTER), node("operators", {}, [OPERATORS])])
      await kube.admin.create(object);
    assert.deepEqual(await taintsOf("plain"), [ADDED]);
    assert.deepEqual(await taintsOf("karpenter"), [{ ...ADDED, key: "readiness.k8s.io/bulrush" }]);
    const hasSeenAll = (): boolean => JSON.stringify([...typha.state.values()]).split("hasStartupTaint").length === 4;
    await typha.until("Typha has seen the Nodes", hasSeenAll);
  }

  async function expectFreed(): Promise<void> {
    assert.deepEqual(await Promise.all(["plain", "karpenter", "operators"].map(taintsOf)), [[], [], [OPERATORS]]);
  }

  before(async () => {
    kube = await KubeServer.start();
    const checkout = join(tempDirectory(), "earlier");
    await extractEarlierCommit(checkout);
    earlierChart = join(checkout, "deploy/helm/bulrush");
    await helm("install", "bulrush", earlierChart, QUICK, "--no-hooks", "--set=startupTaint.enabled=false");
    await withHooks(kube, helm("upgrade", "bulrush", CHART, QUICK));
    [port = 0] = await freePorts(1);
    webhook = await prepareWebhook(port);
    const { TYPHA_AGENTDAEMONSET = "" } = envOf(containerOf(await render(), "calico-typha"));
    const kubeconfig = kube.kubeconfigFor("typha", await kube.admin.createToken(namespace, "bulrush-typha"));
    const env = { ...webhook.env, TYPHA_AGENTDAEMONSET, TYPHA_INITIALIZEDATASTORE: "never" };
    typha = await TyphaProcess.start({ kubeconfig, env });
    await typha.until("Typha is ready", async () => (await typha.readiness()).ready);
  });
  after(async () => {
    await typha.stop();
    await kube.stop();
  });

  test("the hook gives the registration the token and the CA of Typha's other webhooks", async () => {
    const clientConfigs = async (kind: string): Promise<V1MutatingWebhook["clientConfig"][]> =>
      ((await kube.admin.get({ ...REGISTRATION, kind }))["webhooks"] as V1MutatingWebhook[]).map(
        (each) => each.clientConfig,
      );
    const offline = await render([QUICK]);
    await kube.admin.patch(REGISTRATION, { webhooks: find(offline, REGISTRATION.kind, "bulrush")["webhooks"] });
    const { code, output } = await runHook(kube, offline, "bulrush-register");
    assert.equal(code, 0, output);
    const [validating] = await clientConfigs("ValidatingWebhookConfiguration");
    assert.match(validating?.service?.path ?? "", /^\/validate\/\w+$/);
    const expected: unknown = JSON.parse(JSON.stringify(validating).replace("/validate/", "/taint/"));
    assert.deepEqual(await clientConfigs(REGISTRATION.kind), [expected, expected]);
  });

  test("starts with the first policy that is enforced, and needs the token", async () => {
    await register();
    await kube.admin.create(POLICY);
    await typha.until("new Nodes are tainted", () => wouldTaint(node("probe")));
    await kube.admin.create({ ...POLICY, apiVersion: "projectcalico.org/v3", kind: "StagedKubernetesNetworkPolicy" });
    await kube.admin.delete(POLICY);
    await typha.until("new Nodes are not tainted", async () => !(await wouldTaint(node("probe"))));
    await kube.admin.create(POLICY);
    assert.equal((await webhook.post("{}", "/taint/wrong")).status, 403);
  });

  test("goes only to the Nodes that the DaemonSet covers", async () => {
    const taint = (key: string, value = "", effect = "NoSchedule"): object[] => [{ key, value, effect }];
    await typha.until("new Nodes are tainted", () => wouldTaint(node("dedicated", {}, taint("gpu"))));
    for (const object of [
      node("windows", { "kubernetes.io/os": "windows" }),
      node("unlabeled", { "kubernetes.io/os": undefined }),
      node("virtual", { type: "virtual-kubelet" }),
      node("provider", {}, taint("virtual-kubelet.io/provider", "azure")),
      node("fargate", { "eks.amazonaws.com/compute-type": "fargate" }),
    ])
      assert.equal(await wouldTaint(object), false, object.metadata.name);

    const is = (key: string, operator: string, ...values: string[]): object => ({ key, operator, values });
    const nodeSelectorTerms = [
      { matchExpressions: [is("size", "Gt", "4"), is("size", "Lt", "16"), is("zone", "NotIn", "x")] },
      { matchExpressions: [is("pool", "In", "a", "b"), is("spot", "DoesNotExist")] },
      { matchExpressions: [is("edge", "Exists")], matchFields: [is("metadata.name", "In", "named")] },
      {},
    ];
    const affinity = { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms } } };
    const tolerations = [
      { key: "team", value: "a", effect: "NoSchedule" },
      { key: "any", operator: "Exists" },
    ];
    await register(
      `--set-json=agent.affinity=${JSON.stringify(affinity)},agent.tolerations=${JSON.stringify(tolerations)}`,
    );
    await waitFor("the new conditions apply", async () => !(await wouldTaint(node("probe"))));
    const pool = { pool: "b" };
    for (const [object, isCovered] of [
      [node("n", { size: "8" }), true],
      [node("n", { size: "4" }), false],
      [node("n", { size: "16" }), false],
      [node("n", { size: "large", ...pool }), true],
      [node("n", { size: "8", zone: "x" }), false],
      [node("n", { pool: "c" }), false],
      [node("n", { ...pool, spot: "" }), false],
      [node("named", { edge: "" }), true],
      [node("named2", { edge: "" }), false],
      [node("n", pool, taint("team", "a")), true],
      [node("n", pool, taint("team", "b")), false],
      [node("n", pool, taint("team", "a", "NoExecute")), false],
      [node("n", pool, taint("any", "b", "NoExecute")), true],
      [node("n", pool, taint("gpu")), false],
      [node("n", pool, taint("gpu", "", "PreferNoSchedule")), true],
      [node("n", pool, taint("node.cloudprovider.kubernetes.io/uninitialized", "true")), true],
    ] as const)
      assert.equal(await wouldTaint(object), isCovered, JSON.stringify(object));
  });

  test("leaves a Node that the DaemonSet stops covering, and no other", async () => {
    await helm("upgrade", "bulrush", CHART, QUICK, "--no-hooks", "--set=startupTaint.enabled=false");
    await turnOnAndAddNodes();
    for (const name of ["operators", "plain"])
      await kube.admin.patch(node(name), { metadata: { labels: { "kubernetes.io/os": "windows" } } });
    await typha.until("the Node is freed", async () => (await taintsOf("plain")).length === 0);
    assert.deepEqual(await taintsOf("operators"), [OPERATORS]);
    assert.equal((await taintsOf("karpenter")).length, 1);
    await helm("upgrade", "bulrush", CHART, QUICK, "--no-hooks", "--set=startupTaint.enabled=false");
    assert.deepEqual(await taintsOf("karpenter"), []);
  });

  test(`ends with a rollback to a revision of ${EARLIER.version} that has it off, without hooks`, async () => {
    await turnOnAndAddNodes();
    await helm("rollback", "bulrush", "1", "--no-hooks");
    await expectFreed();
    await assert.rejects(kube.admin.get(REGISTRATION), { status: 404 });
  });

  for (const [ending, args] of [
    ["an upgrade that turns the webhook off", ["upgrade", "bulrush", CHART, QUICK, "--set=webhook.enabled=false"]],
    ["an uninstall", ["uninstall", "bulrush"]],
  ] as const)
    test(`ends with ${ending}, also if Typha is not called`, async () => {
      await turnOnAndAddNodes();
      await kube.admin.patch(REGISTRATION, { webhooks: [] });
      await withHooks(kube, helm(...args));
      await expectFreed();
    });

  test("an upgrade keeps the agents' right in a release that had it without the webhook", async () => {
    // A new install without the webhook does not get the right, so this one adopts the binding.
    await kube.admin.apply(find(await render([QUICK]), "ClusterRoleBinding", "bulrush-startup-taint"));
    const values = [QUICK, "--no-hooks", "--set=startupTaint.enabled=true,webhook.enabled=false"];
    await helm("install", "bulrush", earlierChart, "--take-ownership", "--force-conflicts", ...values);
    await helm("upgrade", "bulrush", CHART, ...values);
    const rbac = { apiVersion: "rbac.authorization.k8s.io/v1", kind: "ClusterRoleBinding" };
    await kube.admin.get({ ...rbac, metadata: { name: "bulrush-startup-taint" } });
    await assert.rejects(kube.admin.get({ ...rbac, metadata: { name: "bulrush-free-nodes" } }), { status: 404 });
  });
});
