/** Node identity and admin API authorization, with a real API server, real Typha processes and the chart's RBAC. */
import assert from "node:assert/strict";
import { sign } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { buildConsole } from "@bulrush/console";
import { runCli } from "@bulrush/ctl/testing";
import type { FlowRecord } from "@bulrush/proto/flows";
import type { SyncClient } from "@bulrush/sync-client";
import { startTestClient } from "@bulrush/sync-client/testing";
import { freePorts, tempDirectory, waitFor } from "@bulrush/testkit";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import { ADMIN_TOKEN } from "../../harness/kube/kube-files.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";
import { managerEnv, ManagerProcess } from "../../harness/manager.ts";
import { launchTypha } from "../../harness/launcher.ts";
import type { Program } from "../../harness/program.ts";
import { agentTlsEnv, issueSyncTls, SERVER_NAME, typhaTlsEnv } from "../../harness/tls.ts";
import { launchPage, skipWithoutBrowser } from "../console/browser.ts";
import { DEPLOY, parseObjects } from "./chart.ts";
import { createManagerService, skipWithoutServiceProxy } from "./manager-service.ts";

const WAIT = { timeoutMs: 120_000, intervalMs: 100 };
const certificates = issueSyncTls();
const typhas: Program[] = [];
const clients: SyncClient[] = [];
let kube: KubeServer;
let first: { port: number; admin: string };
let second: typeof first;
let manager: ManagerProcess;

async function startTypha(kubeconfig: string): Promise<typeof first> {
  const [port = 0, adminPort = 0] = await freePorts(2);
  const env = {
    ...typhaTlsEnv(certificates.server),
    KUBECONFIG: kubeconfig,
    TYPHA_SERVERPORT: String(port),
    TYPHA_ADMINPORT: String(adminPort),
    TYPHA_ADMINAUTHENTICATION: "auto",
    TYPHA_AGENTSERVICEACCOUNT: "bulrush-agent",
    TYPHA_SHUTDOWNTIMEOUTSECS: "0.1",
  };
  typhas.push(launchTypha({ logFile: join(tempDirectory(), "typha.log"), env }));
  const admin = `http://127.0.0.1:${adminPort}`;
  await waitFor("the admin API", async () => (await status(ADMIN_TOKEN, `${admin}/api/v1/status`)) === 200, WAIT);
  return { port, admin };
}

/** Requests a token. If `isBound`, it is bound to a pod on node elm, as the kubelet's tokens are. */
async function token(account: string, audience: string, isBound = true): Promise<string> {
  const boundObjectRef = isBound ? { apiVersion: "v1", kind: "Pod", name: account } : undefined;
  const path = `/api/v1/namespaces/kube-system/serviceaccounts/${account}/token`;
  const { body } = await kube.admin.request("POST", path, { spec: { audiences: [audience], boundObjectRef } });
  return (body as { status: { token: string } }).status.token;
}

/** Signs a copy of a token that expired at Unix time `exp`. The API server issues none for less than ten minutes. */
function expire(original: string, exp = Date.now() / 1000 - 3600): string {
  const [header, payload = ""] = original.split(".");
  const claims = JSON.parse(Buffer.from(payload, "base64url").toString()) as object;
  const text = `${header}.${Buffer.from(JSON.stringify({ ...claims, exp })).toString("base64url")}`;
  return `${text}.${sign("sha256", Buffer.from(text), readFileSync(kube.files.serviceAccountKey)).toString("base64url")}`;
}

/** Connects a sync client to Typha. Returns "accepted" and stays connected, or returns the error. */
async function connect(hostname: string, bearer: string | undefined, { port } = first): Promise<string> {
  const tls = { ...certificates.client, serverCN: SERVER_NAME, ...(bearer !== undefined && { token: bearer }) };
  let result: string | undefined;
  const client = startTestClient(
    { scope: { allPeers: false, namespaces: [] }, servers: [{ host: "127.0.0.1", port }], hostname, tls },
    { onSequence: () => void (result = "accepted") },
  );
  await waitFor("Typha's answer", () => (result ??= client.state().lastError?.message) !== undefined, WAIT);
  if (result === "accepted") clients.push(client);
  else await client.stop();
  return result ?? "";
}

async function status(bearer: string | undefined, url = `${first.admin}/api/v1/status`): Promise<number> {
  const headers = bearer === undefined ? {} : { authorization: `Bearer ${bearer}` };
  const response = await fetch(url, { headers }).catch(() => undefined);
  await response?.arrayBuffer();
  return response?.status ?? 0;
}

/** Binds a Role to a ServiceAccount of namespace shop. With `rule`, creates the Role first. */
async function grant(account: string, namespace: string, name: string, rule?: object): Promise<void> {
  const object = { apiVersion: "rbac.authorization.k8s.io/v1", metadata: { namespace, name } };
  if (rule) await kube.admin.create({ ...object, kind: "Role", rules: [{ apiGroups: [""], ...rule }] });
  const subjects = [{ kind: "ServiceAccount", namespace: "shop", name: account }];
  await kube.admin.create({ ...object, kind: "RoleBinding", roleRef: { kind: "Role", name }, subjects });
}

describe("authentication in a cluster", { skip: skipWithoutKube() }, () => {
  before(async () => {
    kube = await KubeServer.start();
    for (const object of parseObjects(readFileSync(join(DEPLOY, "manifests/bulrush.yaml"), "utf8")))
      if (/ServiceAccount|Role/.test(object.kind)) await kube.admin.create(object);
    await kube.admin.create({ apiVersion: "v1", kind: "Node", metadata: { name: "elm" } });
    for (const name of ["bulrush-agent", "bulrush-viewer"]) {
      const spec = { nodeName: "elm", serviceAccountName: name, containers: [{ name, image: name }] };
      await kube.admin.create({ apiVersion: "v1", kind: "Pod", metadata: { name, namespace: "kube-system" }, spec });
    }
    const kubeconfig = kube.kubeconfigFor("typha", await kube.admin.createToken("kube-system", "bulrush-typha"));
    const site = tempDirectory();
    await buildConsole(site);
    second = await startTypha(kubeconfig);
    first = await startTypha(kubeconfig);
    const MANAGER_TYPHATOKENFILE = join(tempDirectory(), "token");
    writeFileSync(MANAGER_TYPHATOKENFILE, await token("bulrush-manager", "bulrush-typha", false));
    manager = await ManagerProcess.start({
      ...managerEnv({ host: "127.0.0.1", port: first.port }, certificates),
      MANAGER_TYPHATOKENFILE,
      MANAGER_SERVERHOST: "0.0.0.0",
      MANAGER_CONSOLEDIR: site,
      MANAGER_ADMINAUTHENTICATION: "auto",
      KUBECONFIG: kube.kubeconfigFor("manager", await kube.admin.createToken("kube-system", "bulrush-manager")),
    });
    await manager.waitUntilReady();
  });
  after(async () => {
    await Promise.all([...clients, ...typhas, manager].map((running) => running.stop()));
    await kube.stop();
  });

  test("bulrushctl debug watch presents the agent's token", async () => {
    const tokenFile = join(tempDirectory(), "token");
    writeFileSync(tokenFile, await token("bulrush-agent", "bulrush-typha"));
    const args = [
      "debug",
      "watch",
      "--syncer=felix",
      "--once",
      "--hostname=elm/bulrushctl",
      `--addr=127.0.0.1:${first.port}`,
    ];
    const env = agentTlsEnv(certificates.client);
    const { code, err } = await runCli(args, "", { ...env, FELIX_TYPHATOKENFILE: tokenFile });
    assert.equal(code, 0, err);
  });

  test("a tenant reads the flows of its namespace with bulrushctl, and no others", {
    skip: skipWithoutServiceProxy(),
  }, async () => {
    await createManagerService(kube, manager.ports.uploads);
    await kube.admin.create({ apiVersion: "v1", kind: "Namespace", metadata: { name: "shop" } });
    for (const name of ["alice", "bulrush-viewer"])
      await kube.admin.create({ apiVersion: "v1", kind: "ServiceAccount", metadata: { namespace: "shop", name } });
    await grant("alice", "kube-system", "bulrush-flows");
    await grant("alice", "shop", "tokens", { resources: ["serviceaccounts/token"], verbs: ["create"] });
    await grant("bulrush-viewer", "shop", "pods", { resources: ["pods"], verbs: ["list"] });

    const apiToken = await kube.admin.createToken("shop", "alice");
    const env = { KUBECONFIG: kube.kubeconfigFor("alice", apiToken) };
    const { out, err } = await runCli(["flows", "-n", "shop", "-o", "json"], "", env);
    assert.notEqual(out, "", err);
    assert.deepEqual((JSON.parse(out) as FlowRecord).flows, []);

    const file = join(tempDirectory(), "token");
    for (const [bearer, error] of [
      [await token("bulrush-agent", "bulrush-admin"), /403 .*cannot read the flows of namespace "bank"/],
      [apiToken, /401 .*audience bulrush-admin/],
    ] as const) {
      writeFileSync(file, bearer);
      assert.match((await runCli(["flows", "-n", "bank", "--token-file", file], "", env)).err, error);
    }
  });

  test("a client connects only as the node that its agent token is bound to", async () => {
    const elm = await token("bulrush-agent", "bulrush-typha");
    assert.equal(await connect("elm", elm), "accepted");
    assert.match(await connect("oak", elm), /hostname must be elm/);
    assert.match(await connect("elm", undefined), /set TyphaTokenFile/);
    assert.match(await connect("elm", "garbage"), /The token is invalid/);
    assert.match(await connect("elm", expire(elm)), /"exp"/);
    assert.match(await connect("elm", await token("bulrush-agent", "other")), /"aud"/);
    assert.match(await connect("elm", await token("bulrush-agent", "bulrush-typha", false)), /names no node/);
    assert.match(await connect("elm", await token("bulrush-viewer", "bulrush-typha")), /belongs to/);
    const results = await Promise.all(Array.from({ length: 20 }, (_, i) => connect(`elm/${i}`, elm)));
    assert.equal(results.filter((result) => result.includes("already has 16")).length, 5);
  });

  test("the admin API requires an authorized token on loopback", async () => {
    for (const path of ["api/v1/clients", "%61pi/v1/status"])
      assert.equal(await status(undefined, `${first.admin}/${path}`), 401, path);
    assert.equal(await status("garbage"), 401);
    assert.equal(await status(await token("bulrush-viewer", "other")), 401);
    assert.equal(await status(await token("bulrush-agent", "bulrush-admin")), 403);
    assert.equal(await status(await kube.admin.createToken("kube-system", "bulrush-agent")), 403);
    assert.equal(await status(await token("bulrush-typha", "bulrush-admin", false)), 200);
  });

  test("a flood of invalid tokens does not lock out a viewer at the same address", async () => {
    const viewer = await token("bulrush-viewer", "bulrush-admin");
    const flood = Array.from({ length: 100 }, (_, i) => status(`garbage-${i}`));
    assert.equal(await status(viewer), 200);
    await Promise.all(flood);
  });

  test("bulrushctl gets a token with a client certificate", async () => {
    const { caFile, certFile, keyFile } = kube.files.admin;
    const env = { K8S_API_ENDPOINT: kube.url, K8S_CA_FILE: caFile, K8S_CERT_FILE: certFile, K8S_KEY_FILE: keyFile };
    const { out, err } = await runCli(["status", "--admin", first.admin], "", env);
    assert.match(out, /^TYPHA +STATE/m, err);
    assert.match((await runCli(["status", "--admin", first.admin])).out, /set --token-file/);
  });

  test("the console asks for a token and then loads the snapshot", { skip: skipWithoutBrowser() }, async (t) => {
    const page = await launchPage();
    t.after(() => page.browser().close());
    await page.goto(`${manager.url}/#/policies`);
    await (await page.waitForSelector("input[type=password]"))?.focus();
    await page.keyboard.sendCharacter(await token("bulrush-viewer", "bulrush-admin"));
    await page.keyboard.press("Enter");
    await page.waitForFunction("/If no tier decides/.test(document.querySelector('main')?.innerText)");
  });

  test("without the API server, an expired token still proves its node to a replica that never saw it", async () => {
    const issued = await token("bulrush-agent", "bulrush-typha");
    const viewer = await token("bulrush-viewer", "bulrush-admin");
    await kube.apiserver.kill();
    // Typha tolerates 60 seconds of clock skew, so this token becomes invalid just after the outage begins.
    const invalidAt = Math.ceil(Date.now() / 1000) + 1;
    const elm = expire(issued, invalidAt - 60);
    await waitFor(() => Date.now() / 1000 >= invalidAt);
    assert.equal(await connect("elm", elm, second), "accepted");
    assert.match(await connect("elm", expire(issued), second), /"exp"/);
    assert.match(await connect("oak", elm, second), /hostname must be elm/);
    assert.equal(await status(viewer), 503);
  });
});
