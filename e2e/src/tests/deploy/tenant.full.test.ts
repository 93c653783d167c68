/**
 * A tenant with the grants of docs/how-to/adopt-policy.md, against a real API server, role aggregation, Typha and manager.
 * The agent is a sync client that the test controls.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { request } from "node:https";
import { dirname, join } from "node:path";
import { text } from "node:stream/consumers";
import { after, before, describe, test } from "node:test";
import { buildConsole } from "@bulrush/console";
import { type CliResult, runCli } from "@bulrush/ctl/testing";
import { flow, pod } from "@bulrush/manager/testing";
import type { FlowUpload } from "@bulrush/proto/flows";
import type { SyncClient } from "@bulrush/sync-client";
import { startTestClient } from "@bulrush/sync-client/testing";
import { freePorts, tempDirectory, waitFor } from "@bulrush/testkit";
import { execa } from "execa";
import { installCtl } from "../../harness/bundle.ts";
import { installAdmissionPolicies } from "../../harness/kube/admission.ts";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import { Daemon } from "../../harness/kube/daemon.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";
import { managerEnv, ManagerProcess } from "../../harness/manager.ts";
import { launchTypha } from "../../harness/launcher.ts";
import type { Program } from "../../harness/program.ts";
import { kubectlBinary, kubernetesDirectory } from "../../harness/real-cluster/tools.ts";
import { readStep } from "../../harness/shell-blocks.ts";
import { issueSyncTls, SERVER_NAME, typhaTlsEnv } from "../../harness/tls.ts";
import { launchPage, rowsOf, skipWithoutBrowser, waitForText } from "../console/browser.ts";
import { DEPLOY, find, parseObjects, render } from "./chart.ts";
import { createManagerService, skipWithoutServiceProxy } from "./manager-service.ts";

const WAIT = { timeoutMs: 120_000, intervalMs: 250 };
const ALICE = "system:serviceaccount:shop:alice";
const CALICO = "crd.projectcalico.org";
/** Every name that the tenant may not learn contains "secret". */
const PODS = { "shop/web": "10.1.0.1", "shop/db": "10.1.0.2", "bank/secret": "10.1.0.3", "bank/secret2": "10.1.0.4" };
const OBJECTS = `
{apiVersion: v1, kind: ServiceAccount, metadata: {name: alice, namespace: shop}}
---
{apiVersion: v1, kind: Node, metadata: {name: elm}}
---
{apiVersion: ${CALICO}/v1, kind: Tier, metadata: {name: default}, spec: {}}
---
{apiVersion: ${CALICO}/v1, kind: GlobalNetworkPolicy, metadata: {name: secret}, spec: {selector: has(secret)}}
---
{apiVersion: v1, kind: Service, metadata: {name: sql, namespace: shop}, spec: {clusterIP: None, ports: [{port: 80}]}}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: sql, namespace: shop, labels: {kubernetes.io/service-name: sql}}
addressType: IPv4
endpoints: [{addresses: [10.1.0.2], hostname: db}]
ports: [{port: 80}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: clients, namespace: shop}
spec:
  podSelector: {matchLabels: {app: db}}
  ingress:
    - from: [{podSelector: {matchLabels: {app: web}}}, {namespaceSelector: {}, podSelector: {matchLabels: {role: auditor}}}]
      ports: [{port: 80}]
`;
const CALICO_POLICY =
  "{apiVersion: projectcalico.org/v3, kind: NetworkPolicy, metadata: {name: c}, spec: {selector: has(x), egress: [{action: Allow}]}}";

const certificates = issueSyncTls();
const agent = { isStuck: false, sequence: -1 };
let kube: KubeServer;
let controllers: Daemon;
let typha: Program;
let manager: ManagerProcess;
let client: SyncClient;
let kubeconfig: string;

function isolate(app: string, name = "trial", namespace = "shop"): string {
  const spec = { podSelector: { matchLabels: { app } } };
  return JSON.stringify({
    apiVersion: "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata: { name, namespace },
    spec,
  });
}

/** Runs bulrushctl as the tenant, and checks the exit code and that no hidden name is printed. */
async function tenant(line: string, input = "", code = 0): Promise<CliResult> {
  const result = await runCli(line.split(" "), input, { KUBECONFIG: kubeconfig });
  assert.equal(result.code, code, `${line}\n${result.out}${result.err}`);
  assert.doesNotMatch(result.out + result.err, /secret/);
  return result;
}

async function shell(script: string): Promise<void> {
  const PATH = `${dirname(await kubectlBinary())}:${process.env["PATH"]}`;
  const env = { PATH, KUBECONFIG: kube.kubeconfig, KUBECACHEDIR: kube.directory };
  await execa("sh", ["-ec", script.replaceAll("--user alice", `--user ${ALICE}`)], { env });
}

async function may(verb: string, path: string, group = CALICO): Promise<boolean> {
  const [resource, subresource] = path.split("/");
  const spec = { user: ALICE, resourceAttributes: { verb, group, resource, subresource, namespace: "shop" } };
  const { body } = await kube.admin.request("POST", "/apis/authorization.k8s.io/v1/subjectaccessreviews", { spec });
  return (body as { status: { allowed: boolean } }).status.allowed;
}

async function createPods(): Promise<void> {
  for (const [id, podIP] of Object.entries(PODS)) {
    const [namespace = "", name = ""] = id.split("/");
    const metadata = { namespace, name, labels: { app: name, ...(name === "secret" && { role: "auditor" }) } };
    const spec = { nodeName: "elm", containers: [{ name, image: name }] };
    const created = await kube.admin.create({ apiVersion: "v1", kind: "Pod", metadata, spec });
    await kube.admin.patch(created, { status: { phase: "Running", podIP, podIPs: [{ ip: podIP }] } }, "status");
  }
}

async function startBulrush(): Promise<void> {
  const kubeconfigOf = async (account: string): Promise<string> =>
    kube.kubeconfigFor(account, await kube.admin.createToken("kube-system", account));
  const [port = 0] = await freePorts(1);
  const server = { host: "127.0.0.1", port };
  const env = {
    ...typhaTlsEnv(certificates.server),
    KUBECONFIG: await kubeconfigOf("bulrush-typha"),
    TYPHA_SERVERHOST: server.host,
    TYPHA_SERVERPORT: String(port),
    TYPHA_ADMINPORT: "0",
  };
  typha = launchTypha({ logFile: join(tempDirectory(), "typha.log"), env });
  const site = tempDirectory();
  await buildConsole(site);
  manager = await ManagerProcess.start({
    ...managerEnv(server, certificates),
    MANAGER_SERVERHOST: "0.0.0.0",
    MANAGER_CONSOLEDIR: site,
    MANAGER_ADMINAUTHENTICATION: "kubernetes",
    KUBECONFIG: await kubeconfigOf("bulrush-manager"),
  });
  const onSequence = (sequence: number): void => {
    agent.sequence = sequence;
    if (!agent.isStuck) client.ack(sequence);
  };
  const tls = { ...certificates.client, serverCN: SERVER_NAME };
  client = startTestClient({ servers: [server], hostname: "elm", tls, backoffMaxMs: 250 }, { onSequence });
  await manager.waitUntilReady();
  await createManagerService(kube, manager.ports.uploads);
}

/** Uploads the connections of web to db and to a domain name, and of a pod in bank to both. */
async function uploadFlows(): Promise<void> {
  const web = pod("shop/web", PODS["shop/web"]);
  const db = pod("shop/db", PODS["shop/db"]);
  const auditor = pod("bank/secret", PODS["bank/secret"]);
  const nowMs = Date.now();
  const flows = [
    flow(web.own, db.far, 0),
    flow(web.far, db.own, 0),
    flow(auditor.own, db.far, 0),
    flow(auditor.far, db.own, 0),
    flow(auditor.own, web.far, 0),
    flow(auditor.far, web.own, 0),
    flow(web.own, { address: "198.51.100.7" }, 0, { domain: "api.example.com" }),
  ].map((each) => ({ ...each, firstMs: nowMs, lastMs: nowMs }));
  const period = { sentMs: nowMs, fromMs: nowMs - 600_000, toMs: nowMs, completeMs: nowMs };
  const upload: FlowUpload = {
    node: "elm",
    stream: "s",
    sequence: 1,
    ...period,
    trustedResolvers: [],
    flows,
    repeats: [],
    gaps: [],
  };
  const { certFile, keyFile } = certificates.client;
  const tls = { cert: readFileSync(certFile), key: readFileSync(keyFile), rejectUnauthorized: false };
  const options = { ...tls, method: "POST", agent: false, headers: { "content-type": "application/json" } };
  const sent = request(`https://127.0.0.1:${manager.ports.uploads}/v2/flows`, options).end(JSON.stringify(upload));
  const [response] = (await once(sent, "response")) as [IncomingMessage];
  assert.equal(response.statusCode, 200, await text(response));
}

describe("a tenant", { skip: skipWithoutKube() || skipWithoutServiceProxy() }, () => {
  before(async () => {
    kube = await KubeServer.start();
    controllers = await Daemon.start({
      program: join(await kubernetesDirectory(), "kube-controller-manager"),
      args: [
        `--kubeconfig=${kube.kubeconfig}`,
        "--leader-elect=false",
        "--secure-port=0",
        "--controllers=clusterrole-aggregation",
      ],
      logFile: join(kube.directory, "controllers.log"),
      isReady: () => Promise.resolve(true),
    });
    for (const group of [CALICO, "policy.networking.k8s.io"]) await kube.admin.installCrds(join(DEPLOY, "crds", group));
    const chart = (await render()).filter(
      ({ kind, metadata }) => /ServiceAccount|Role/.test(kind) || /deadlines|tiers/.test(metadata.name ?? ""),
    );
    await installAdmissionPolicies(kube.admin, chart.map((object) => JSON.stringify(object)).join("\n---\n"));
    for (const name of ["shop", "bank"]) await kube.admin.createNamespace(name);
    for (const object of parseObjects(OBJECTS)) await kube.admin.create(object);
    await createPods();
    kubeconfig = kube.kubeconfigFor("alice", await kube.admin.createToken("shop", "alice"));
    await shell(`kubectl --kubeconfig ${kubeconfig} config set-context --current --namespace shop`);
    for (const { script } of readStep("grant-tenant")) await shell(script);
    await startBulrush();
    await waitFor("the roles are aggregated", () => may("list", "networkpolicies"), WAIT);
    await waitFor("the manager accepts the upload", uploadFlows, WAIT);
    await waitFor("the flows are named", async () => (await tenant("flows")).out.includes("bank/*"), WAIT);
  });
  after(async () => {
    await Promise.all([client?.stop(), typha?.stop("SIGKILL"), manager?.stop("SIGKILL"), controllers?.kill()]);
    await kube.stop();
  });

  test("explains its own connections as an administrator does, and is told what is unknown", async () => {
    for (const [port, verdict] of [
      [80, "allow"],
      [81, "deny"],
    ]) {
      const line = `explain --live --from shop/web --to shop/db --port ${port}`;
      const { out } = await tenant(line);
      assert.match(out, RegExp(`^${verdict} .*policies that you may read[^]*is unknown.*GlobalNetworkPolicy`));
      const control = await runCli(line.split(" "), "", { KUBECONFIG: kube.kubeconfig });
      assert.deepEqual(out.match(/^(?:in|e)gress.*/gm), control.out.match(/^(?:in|e)gress.*/gm));
      assert.doesNotMatch(control.out, /you may/);
    }
    assert.match((await tenant("explain --live --from 10.1.0.3 --to db --port 80")).out, /^unknown /);
    assert.match((await tenant("explain --live --from web --to x.bank --port 80")).out, /^unknown /);
    const byName = await tenant("explain --live --from deploy/web --to db.sql.shop.svc.cluster.local --port 80");
    assert.match(byName.out, /^allow [^]*NetworkPolicy shop\/clients/);
    for (const end of ["bank/secret", "bank/absent", "service:bank/x", "x.bank.svc.cluster.local"])
      assert.match(
        (await tenant(`explain --live --from web --to ${end} --port 80`, "", 1)).err,
        /unknown.*namespace bank/,
      );
  });

  test("is told which right a command lacks", async () => {
    assert.match((await tenant("connectivity --live", "", 1)).err, /cannot list resource .* at the cluster scope/);
    assert.match((await tenant("confirm -n bank", "", 1)).err, /cannot list resource "networkpolicies".*"bank"/);
    const foreign = isolate("x", "x", "bank");
    assert.match((await tenant("diff --live -f -", foreign, 2)).err, /cannot list resource .*"bank"/);
    assert.match(
      (await tenant("diff --live -f -", `${foreign}\n---\n${isolate("x")}`, 2)).err,
      /Cannot compare .*bank\/x/,
    );
    assert.match((await tenant("wait -f -", foreign, 1)).err, /cannot get resource "networkpolicies".*"bank"/);
    assert.doesNotMatch((await tenant("status", "", 1)).err, /Install the chart/);
  });

  test("sees which recorded connections a change breaks", async () => {
    const { out } = await tenant("diff --live -f - --recorded-only", isolate("web"), 1);
    assert.match(out, /^breaks +bank\/\* -> shop\/web/m);
    assert.match(
      (await tenant("diff --live -f -", isolate("web"), 1)).out,
      /you may not list namespaces other than shop/,
    );
  });

  test("waits until the node has the manifest's version, and rolls a trial back", async () => {
    agent.isStuck = true;
    await tenant("apply -f - --confirm-within 10m", isolate("x"));
    assert.match((await tenant("wait -f - --timeout 1s", isolate("x"), 1)).err, /Enforced on 0 of 1 node/);
    agent.isStuck = false;
    client.ack(agent.sequence);
    // The status writer also gives the policy a revision that means nothing to agents.
    await shell("kubectl -n shop annotate networkpolicy.networking.k8s.io trial bulrush.io/status=x");
    assert.match((await tenant("wait -f - --timeout 60s", isolate("x"))).out, /Enforced on 1 of 1 node; reverts at/);
    assert.match((await tenant("wait -f - --timeout 1s", isolate("y"), 1)).err, /differs from the manifest/);
    assert.match((await tenant("rollback")).out, /trial.* deleted/);
  });

  test("opens the console, which shows only its namespace", { skip: skipWithoutBrowser() }, async (t) => {
    const argv = ["console", "-n", "shop", "--no-browser"];
    const command = execa(await installCtl(), argv, { env: { KUBECONFIG: kubeconfig }, reject: false });
    t.after(() => command.kill());
    const exited = command.then(({ stderr }) => assert.fail(stderr));
    const [url] = await Promise.race([once(command.stdout, "data"), exited]);
    const page = await launchPage();
    t.after(() => page.browser().close());
    await page.goto(String(url).trim());
    await page.waitForSelector(".edge");
    assert.doesNotMatch(await page.content(), /secret/);
    await page.click("nav a[href*=policies]");
    await waitForText(page, /Ingress isolated/i);
    assert.deepEqual(await rowsOf(page, "Isolated workloads"), [["shop", "2", "1", "0", "Ingress: web"]]);
  });

  test("does the five steps, and widens no rule for a peer that it may not read", async () => {
    assert.match((await tenant("flows")).out, /bank\/\* +shop\/db/);
    const { out: draft, err } = await tenant("suggest");
    assert.match(err, /^warning: Whether the existing rules .* is unknown.*: bank\/\* -> shop\/db TCP 80$/m);
    assert.match(err, /In web, you may not read .* whole namespace is allowed/);
    assert.match(err, /bulrush-calico-edit/);
    // The node uploads only once.
    assert.match((await tenant("diff --live -f - --recorded-only --min-coverage 0", draft)).out, /breaks 0 of 4 /);
    await tenant("apply -f - --confirm-within 10m", draft);
    await tenant("wait -f - --timeout 60s", draft);
    assert.match((await tenant("confirm")).out, /confirmed/);
    for (const [from, verdict] of Object.entries({
      "bank/secret": "allow",
      "bank/secret2": "deny",
      "shop/web": "allow",
    })) {
      const argv = ["explain", "--live", "--from", from, "--to", "shop/db", "--port", "80"];
      assert.equal((await runCli(argv, "", { KUBECONFIG: kube.kubeconfig })).out.split(" ")[0], verdict, from);
    }
    assert.match((await tenant("suggest")).err, /No changes/);
  });

  test("writes Calico policies only after an opt-in, which grants no tier, status or deadline", async () => {
    assert.match((await tenant("apply -f -", CALICO_POLICY, 1)).err, /cannot \w+ resource "networkpolicies"/);
    for (const { script } of readStep("grant-calico-writes")) await shell(script);
    await waitFor("the binding", () => may("create", "networkpolicies"), WAIT);
    await tenant("apply -f - --confirm-within 10m", CALICO_POLICY);
    await tenant("wait -f - --timeout 60s", CALICO_POLICY);
    assert.match((await tenant("rollback")).out, /deleted/);

    await shell("kubectl -n shop delete rolebinding alice-deadlines alice-calico");
    await waitFor("the deletion", async () => !(await may("create", "networkpolicies")), WAIT);
    await kube.admin.apply(
      find(await render(["--set=rbac.aggregateCalicoWrites=true"]), "ClusterRole", "bulrush-calico-edit"),
    );
    await waitFor("the aggregation", () => may("create", "networkpolicies"), WAIT);
    const others = [
      may("get", "tiers"),
      may("create", "tier.networkpolicies", "projectcalico.org"),
      may("patch", "networkpolicies/status"),
      may("set", "deadlines", "bulrush.io"),
    ];
    assert.deepEqual(await Promise.all(others), [false, false, false, false]);
  });

  test("can wait if it may also list Typha's pods, but not connect to them", async () => {
    const labels = { "app.kubernetes.io/name": "bulrush", "k8s-app": "calico-typha" };
    const spec = { serviceAccountName: "bulrush-typha", containers: [{ name: "typha", image: "typha" }] };
    const metadata = { name: "typha-1", namespace: "kube-system", labels };
    const created = await kube.admin.create({ apiVersion: "v1", kind: "Pod", metadata, spec });
    const containerStatuses = [{ name: "typha", ready: true, state: { running: {} } }];
    await kube.admin.patch(created, { status: { phase: "Running", containerStatuses } }, "status");
    await shell("kubectl create clusterrolebinding alice --clusterrole view --user alice");
    await tenant("apply -f -", isolate("x"));
    assert.match((await tenant("wait -f - --timeout 60s", isolate("x"))).out, /Enforced on 1 of 1 node/);
  });
});
