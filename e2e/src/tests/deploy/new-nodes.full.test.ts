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

  /** Leads the registration to the Typha of this test. Helm cannot update it afterward, but it can create it again. */
  async function register(): Promise<void> {
    const read = (file: string): string => readFileSync(join(webhook.directory, file), "utf8");
    const clientConfig = { url: `https://127.0.0.1:${port}/taint/${read("token")}`, caBundle: btoa(read("tls.crt")) };
    const rendered = find(await render(), REGISTRATION.kind, "bulrush")["webhooks"] as object[];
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

  /** Replaces Typha with one that has the chart's settings for the taint. */
  async function startTypha(...args: string[]): Promise<void> {
    await typha?.stop();
    const chartEnv = envOf(containerOf(await render(args), "calico-typha"));
    const { TYPHA_AGENTDAEMONSET = "", TYPHA_ADDSTARTUPTAINT = "true" } = chartEnv;
    const kubeconfig = kube.kubeconfigFor("typha", await kube.admin.createToken(namespace, "bulrush-typha"));
    const env = { ...webhook.env, TYPHA_AGENTDAEMONSET, TYPHA_ADDSTARTUPTAINT, TYPHA_INITIALIZEDATASTORE: "never" };
    typha = await TyphaProcess.start({ kubeconfig, env });
    await typha.until("Typha is ready", async () => (await typha.readiness()).ready);
  }

  before(async () => {
    kube = await KubeServer.start();
    const checkout = join(tempDirectory(), "earlier");
    await extractEarlierCommit(checkout);
    const earlierChart = join(checkout, "deploy/helm/bulrush");
    await helm("install", "bulrush", earlierChart, QUICK, "--no-hooks");
    await withHooks(kube, helm("upgrade", "bulrush", CHART, QUICK));
    [port = 0] = await freePorts(1);
    webhook = await prepareWebhook(port);
    await startTypha();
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
    assert.deepEqual(await clientConfigs(REGISTRATION.kind), [expected]);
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
    const placement = `agent.affinity=${JSON.stringify(affinity)},agent.tolerations=${JSON.stringify(tolerations)}`;
    await kube.admin.delete(REGISTRATION);
    await helm("upgrade", "bulrush", CHART, QUICK, "--no-hooks", `--set-json=${placement}`);
    await register();
    const pool = { pool: "b" };
    await waitFor("the webhook is called again", () => wouldTaint(node("probe", pool)));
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
  });

  test("ends when it is turned off without hooks or pruning, as with kubectl apply", async () => {
    await helm("upgrade", "bulrush", CHART, QUICK, "--no-hooks", "--set=startupTaint.enabled=false");
    await turnOnAndAddNodes();
    await startTypha("--set=startupTaint.enabled=false");
    await typha.until("the Nodes are freed", () =>
      expectFreed().then(
        () => true,
        () => false,
      ),
    );
    assert.equal(await wouldTaint(node("probe")), false);
    await helm("upgrade", "bulrush", CHART, QUICK, "--no-hooks", "--set=startupTaint.enabled=false");
    await startTypha();
  });

  test(`can still be removed after a rollback to ${EARLIER.version}`, async () => {
    await turnOnAndAddNodes();
    await kube.admin.delete(REGISTRATION);
    await helm("rollback", "bulrush", "1", "--no-hooks");
    await kube.admin.patch(node("plain"), { metadata: { labels: { "kubernetes.io/os": "windows" } } });
    await typha.until("the Node is freed", async () => (await taintsOf("plain")).length === 0);
    await helm("upgrade", "bulrush", CHART, QUICK, "--no-hooks", "--set=startupTaint.enabled=false");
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
});
