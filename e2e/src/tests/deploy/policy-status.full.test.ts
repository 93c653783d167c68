/**
 * The manager's status writer with the chart's setting, RBAC and admission policy, against a real API server and two real Typhas
 * that require TLS and tokens. The agents are sync clients that the test controls.
 */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { formatTimestamp } from "@bulrush/model";
import { type ManagerStatus, ROUTES } from "@bulrush/proto/admin";
import type { SyncClient } from "@bulrush/sync-client";
import { startTestClient } from "@bulrush/sync-client/testing";
import { freePorts, IS_LONG, tempDirectory, testRandom, waitFor } from "@bulrush/testkit";
import { testReport } from "@bulrush/proto/testing";
import { execa } from "execa";
import { parse, stringify } from "yaml";
import { installAdmissionPolicies } from "../../harness/kube/admission.ts";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import type { KubeObject } from "../../harness/kube/kube-admin.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";
import { policyApiDirectory } from "../../harness/kube/policy-api.ts";
import { managerEnv, ManagerProcess } from "../../harness/manager.ts";
import { launchTypha } from "../../harness/launcher.ts";
import type { Program } from "../../harness/program.ts";
import { kubectlBinary } from "../../harness/real-cluster/tools.ts";
import { issueSyncTls, SERVER_NAME, typhaTlsEnv } from "../../harness/tls.ts";
import { Dialer } from "../../load/dialer.ts";
import { FrameDecoder } from "../../load/frame-decoder.ts";
import { LightClient } from "../../load/light-client.ts";
import { LoadRecord } from "../../load/load-record.ts";
import { containerOf, DEPLOY, envOf, find, render } from "./chart.ts";

const SIMULATED_NODES = IS_LONG ? 1000 : 50;
const WAIT = { timeoutMs: 90_000, intervalMs: 100 };
const CALICO = "crd.projectcalico.org/v1";
const ADMIN = "policy.networking.k8s.io";
const ALL = { namespaces: {} };

const certificates = issueSyncTls();
const tls = { ...certificates.client, serverCN: SERVER_NAME };
const programs: Program[] = [];
const typhas: { program: Program; port: number }[] = [];
const agents = new Map<string, { client: SyncClient; isStuck: boolean; sequence: number }>();
let kube: KubeServer;
let chart: KubeObject[];
let writer: Program;
let managerUrl: string;
let auditLog: string;

const policy = (apiVersion: string, kind: string, name: string, spec: object, namespace?: string): KubeObject => ({
  apiVersion,
  kind,
  metadata: { name, ...(namespace && { namespace }) },
  spec,
});
const native = (name: string): KubeObject =>
  policy("networking.k8s.io/v1", "NetworkPolicy", name, { podSelector: {} }, "shop");
const calico = (name: string, spec = {}): KubeObject => policy(CALICO, "NetworkPolicy", name, spec, "shop");
const cluster = (name: string): KubeObject =>
  policy(`${ADMIN}/v1alpha2`, "ClusterNetworkPolicy", name, { tier: "Admin", priority: 1, subject: ALL });

/** Waits until the real kubectl's description of a policy contains `text`, ignoring line breaks and alignment. */
async function expectDescribed({ apiVersion, kind, metadata }: KubeObject, text: string): Promise<void> {
  const args = ["describe", "-n=shop", `${kind}.${apiVersion.split("/")[0]}/${metadata.name}`];
  const env = { KUBECONFIG: kube.kubeconfig, KUBECACHEDIR: kube.directory };
  const check = async (): Promise<void> => {
    const { stdout } = await execa(await kubectlBinary(), args, { env });
    assert.ok(stdout.replaceAll(/\s+/g, " ").includes(text), `Expected "${text}" in:\n${stdout}`);
  };
  await waitFor(text, check, { ...WAIT, ...writer.whileRunning });
}

/** The writer's requests that could change anything but its Lease, from the API server's audit log. */
function writes(): string[] {
  return readFileSync(auditLog, "utf8").split("\n").slice(0, -1);
}

async function startWriter(): Promise<Program> {
  const { MANAGER_POLICYSTATUS = "" } = envOf(containerOf(chart, "bulrush-manager"));
  const KUBECONFIG = kube.kubeconfigFor("status", await kube.admin.createToken("kube-system", "bulrush-manager"));
  const { program, url } = await ManagerProcess.start({
    ...managerEnv({ host: "", port: 0 }, certificates),
    MANAGER_TYPHAADDR: "",
    MANAGER_TYPHAK8SSERVICENAME: "calico-typha",
    MANAGER_POLICYSTATUS,
    // Without the webhook, an expired change stays stored.
    MANAGER_RESTOREEXPIRED: "false",
    KUBECONFIG,
  });
  programs.push(program);
  managerUrl = url;
  return program;
}

/** The errors that the newest manager reports, as JSON. */
async function managerErrors(): Promise<string> {
  const { problems } = (await (await fetch(managerUrl + ROUTES.managerStatus.url)).json()) as ManagerStatus;
  return JSON.stringify(problems.filter(({ severity }) => severity === "error"));
}

async function startTypha(port: number): Promise<void> {
  const env = {
    ...typhaTlsEnv(certificates.server),
    KUBECONFIG: kube.kubeconfigFor(`typha-${port}`, await kube.admin.createToken("kube-system", "bulrush-typha")),
    TYPHA_SERVERHOST: "127.0.0.1",
    TYPHA_SERVERPORT: String(port),
    TYPHA_ADMINPORT: "0",
    TYPHA_ADMINAUTHENTICATION: "kubernetes",
  };
  const program = launchTypha({ logFile: join(tempDirectory(), "typha.log"), env });
  programs.push(program);
  typhas.push({ program, port });
  await kube.admin.create({
    apiVersion: "discovery.k8s.io/v1",
    kind: "EndpointSlice",
    metadata: {
      name: `typha-${port}`,
      namespace: "kube-system",
      labels: { "kubernetes.io/service-name": "calico-typha" },
    },
    // The API server refuses a loopback address of type IPv4.
    addressType: "FQDN",
    endpoints: [{ addresses: ["127.0.0.1"] }],
    ports: [{ name: "calico-typha", port }],
  });
}

function addNode(name: string): Promise<unknown> {
  return kube.admin.create({ apiVersion: "v1", kind: "Node", metadata: { name } });
}

async function startAgent(hostname: string, replica: number): Promise<void> {
  const servers = [{ host: "127.0.0.1", port: typhas[replica]?.port ?? 0 }];
  const onSequence = (sequence: number): void => {
    agent.sequence = sequence;
    if (!agent.isStuck) agent.client.ack(sequence);
  };
  const client = startTestClient({ servers, hostname, tls, backoffMaxMs: 250 }, { onSequence });
  const agent = { client, isStuck: false, sequence: -1 };
  agents.set(hostname, agent);
  await waitFor(`${hostname} is in sync`, () => agent.sequence >= 0, {
    ...WAIT,
    ...typhas[replica]?.program.whileRunning,
  });
}

const agentOn = (node: string) => agents.get(node) ?? assert.fail(node);

describe("policy status", { skip: skipWithoutKube() }, () => {
  before(async () => {
    const auditPolicy = join(tempDirectory(), "audit.yaml");
    auditLog = join(tempDirectory(), "audit.log");
    const users = ["system:serviceaccount:kube-system:bulrush-manager"];
    const rules = [
      { level: "None", resources: [{ group: "coordination.k8s.io" }] },
      { level: "Metadata", users, verbs: ["create", "update", "patch", "delete"], omitStages: ["RequestReceived"] },
    ];
    writeFileSync(auditPolicy, stringify({ apiVersion: "audit.k8s.io/v1", kind: "Policy", rules }));
    const extraArgs = [`--audit-policy-file=${auditPolicy}`, `--audit-log-path=${auditLog}`];
    [kube, chart] = await Promise.all([KubeServer.start({ extraArgs }), render()]);
    for (const group of ["crd.projectcalico.org", ADMIN]) await kube.admin.installCrds(join(DEPLOY, "crds", group));
    const upstream = join(await policyApiDirectory("v0.1.1"), "config/crd");
    for (const plural of ["adminnetworkpolicies", "baselineadminnetworkpolicies"])
      await kube.admin.create(parse(readFileSync(join(upstream, `${ADMIN}_${plural}.yaml`), "utf8")) as KubeObject);
    const own = chart.filter(
      ({ kind, metadata }) =>
        !["Deployment", "Service"].includes(kind) &&
        !kind.endsWith("WebhookConfiguration") &&
        /status|(?:typha|manager)$/.test(metadata.name ?? ""),
    );
    await installAdmissionPolicies(kube.admin, own.map((object) => stringify(object)).join("---\n"));
    await kube.admin.createNamespace("shop");
    for (const name of ["default", "kube-admin", "kube-baseline"])
      await kube.admin.create(policy(CALICO, "Tier", name, {}));
    await Promise.all(["elm", "fir", "oak"].map(addNode));
    await Promise.all((await freePorts(2)).map(startTypha));
    writer = await startWriter();
    await Promise.all([startAgent("elm", 0), startAgent("fir", 0), startAgent("oak", 1)]);
  });
  after(async () => {
    await Promise.all([...agents.values()].map(({ client }) => client.stop()));
    await Promise.all(programs.map((program) => program.stop("SIGKILL")));
    await kube.stop();
  });

  test("kubectl describe shows that a policy of any kind is enforced through both replicas", async () => {
    const policies = [
      native("web"),
      calico("web"),
      policy(CALICO, "GlobalNetworkPolicy", "default.web", {}),
      cluster("web"),
      policy(`${ADMIN}/v1alpha1`, "AdminNetworkPolicy", "web", { priority: 1, subject: ALL }),
      policy(`${ADMIN}/v1alpha1`, "BaselineAdminNetworkPolicy", "default", { subject: ALL }),
    ];
    for (const each of policies) await kube.admin.create(each);
    for (const each of policies) await expectDescribed(each, "Enforced on 3 of 3 nodes (generation 1)");
  });

  test("names the node that has not acknowledged the new generation, and keeps other conditions", async () => {
    const other = { type: "Other", status: "True", reason: "Fine", message: "of another controller" };
    const { status } = (await kube.admin.get(cluster("web"))) as KubeObject & { status: { conditions: object[] } };
    await kube.admin.patch(cluster("web"), { status: { conditions: [other, ...status.conditions] } }, "status");
    const oak = agentOn("oak");
    oak.isStuck = true;
    await kube.admin.patch(cluster("web"), { spec: { priority: 2 } });
    await expectDescribed(cluster("web"), "Enforced on 2 of 3 nodes; lagging: oak (generation 2)");
    oak.isStuck = false;
    oak.client.ack(oak.sequence);
    await expectDescribed(cluster("web"), "Enforced on 3 of 3 nodes (generation 2)");
    assert.partialDeepStrictEqual((await kube.admin.get(cluster("web")))["status"], {
      conditions: [other, { type: "bulrush.io/Enforced", status: "True", reason: "Enforced", observedGeneration: 2 }],
    });
  });

  test("gives the reason for a rejection, and replaces it after the correction", async () => {
    await kube.admin.patch(calico("web"), { spec: { selector: "app == " } });
    await expectDescribed(calico("web"), "bulrush-status Rejected: spec.selector: ");
    await kube.admin.patch(calico("web"), { spec: { selector: "app == 'web'" } });
    await expectDescribed(calico("web"), "Enforced on 3 of 3 nodes (generation 3)");
    const events = (await kube.admin.list("v1", "Event")).filter(({ metadata }) => metadata.namespace === "shop");
    assert.deepEqual(
      events.map((event) => event["type"]),
      ["Normal"],
    );
  });

  test("reports the problems that arise without a change to the policy", async () => {
    const rejected = [{ policy: "KubernetesNetworkPolicy shop/web", reason: "Too many rules" }];
    const tier = await kube.admin.create(policy(CALICO, "Tier", "team", {}));
    const tiered = await kube.admin.create(calico("team.web", { tier: "team" }));
    await expectDescribed(tiered, "Enforced on 3 of 3 nodes");
    await kube.admin.delete(tier);
    agentOn("fir").client.report(testReport({ rejected }));
    await expectDescribed(tiered, "Rejected: Tier team does not exist (generation 1)");
    await expectDescribed(native("web"), "Failed closed on fir: Too many rules (generation 1)");
    agentOn("fir").client.report(testReport());
    await expectDescribed(native("web"), "Enforced on 3 of 3 nodes (generation 1)");
  });

  test("reports a policy that exceeds its namespace's budget", async () => {
    // Each protocol counts as a rule.
    const ports = ["TCP", "UDP", "SCTP"].map((protocol) => ({ protocol }));
    const ingress = Array.from({ length: 8001 }, () => ({ ports }));
    const large = await kube.admin.create({ ...native("large"), spec: { podSelector: {}, ingress } });
    const annotations = async (): Promise<string> =>
      JSON.stringify((await kube.admin.get(large)).metadata["annotations"]);
    await waitFor("the rejection", async () => assert.match(await annotations(), /Rejected: .*budget/), WAIT);
    await kube.admin.delete(large);
  });

  test("shows the version in effect before a deadline, after it, and after a confirmation", async () => {
    const setDeadline = (deadline: string | null): Promise<unknown> =>
      kube.admin.patch(native("web"), { metadata: { annotations: { "bulrush.io/confirm-by": deadline } } });
    const future = formatTimestamp(Date.now() + 3_600_000);
    await setDeadline(future);
    await expectDescribed(native("web"), `Enforced on 3 of 3 nodes; reverts at ${future} unless confirmed`);
    const soon = formatTimestamp(Date.now() + 1500);
    await setDeadline(soon);
    await expectDescribed(native("web"), `The policy was not confirmed by ${soon}, so it is not in effect`);
    await setDeadline(null);
    await expectDescribed(native("web"), "Enforced on 3 of 3 nodes (generation 1)");
  });

  test("the writer's account cannot change a policy", async (t) => {
    const client = kube.clientFor(await kube.admin.createToken("kube-system", "bulrush-manager"));
    t.after(() => client.close());
    const attacks: [KubeObject, object][] = [
      [native("web"), { spec: { ingress: [{}] } }],
      [native("web"), { metadata: { annotations: { "bulrush.io/confirm-by": "2020-01-01T00:00:00Z" } } }],
      [native("web"), { metadata: { ownerReferences: [{ apiVersion: "v1", kind: "Pod", name: "x", uid: "x" }] } }],
      [native("web"), { metadata: { labels: { a: "b" } } }],
      [calico("web"), { metadata: { annotations: { "bulrush.io/status": "x" } } }],
      [cluster("web"), { spec: { priority: 3 } }],
    ];
    for (const [object, patch] of attacks) await assert.rejects(client.patch(object, patch), /403/);
    await assert.rejects(client.apply(native("web")), /403.*server-side apply/);
    await assert.rejects(client.create(native("new")), /403/);
    await assert.rejects(client.delete(native("web")), /403/);
    const metadata = { annotations: { "bulrush.io/confirm-by": "2020-01-01T00:00:00Z" } };
    const patched = await client.patch(cluster("web"), { metadata, spec: { priority: 3 } }, "status");
    assert.deepEqual(
      [patched.metadata["annotations"], patched["spec"]],
      [undefined, { ...cluster("")["spec"]!, priority: 2 }],
    );
  });

  test("creates its Lease with an owner, and reports an error while it cannot use the Lease", async () => {
    const metadata = { name: "bulrush-leader", namespace: "kube-system" };
    const lease = { apiVersion: "coordination.k8s.io/v1", kind: "Lease", metadata };
    const owned = { metadata: { ownerReferences: [{ kind: "ServiceAccount", name: "bulrush-manager" }] } };
    assert.partialDeepStrictEqual(await kube.admin.get(lease), owned);

    const role = find(chart, "Role", "bulrush-manager");
    const rules = (role["rules"] as object[]).filter((rule) => !JSON.stringify(rule).includes("leases"));
    await kube.admin.apply({ ...role, rules });
    await kube.admin.delete(lease);
    await waitFor("the error", async () => assert.match(await managerErrors(), /ManagerTaskFailing.*Lease/), WAIT);
    await kube.admin.apply(role);
    await waitFor("the error to end", async () => (await managerErrors()) === "[]", WAIT);
    assert.partialDeepStrictEqual(await kube.admin.get(lease), owned);
    await expectDescribed(await kube.admin.create(calico("after")), "Enforced on 3 of 3 nodes");
  });

  test("a standby takes over the Lease, and rewrites nothing although a node has joined", async () => {
    const standby = await startWriter();
    await addNode("yew");
    const count = writes().length;
    assert.equal(await writer.stop(), 0);
    writer = standby;
    await waitFor("the standby leads", () => writer.logTail().includes("Acquired the Lease"), WAIT);
    await expectDescribed(await kube.admin.create(calico("db")), "Enforced on 3 of 4 nodes; not connected: yew");
    await startAgent("yew", 1);
    await expectDescribed(calico("db"), "Enforced on 4 of 4 nodes");
    await expectDescribed(cluster("web"), "Enforced on 3 of 3 nodes");
    assert.equal(
      new Set(
        writes()
          .slice(count)
          .map((line) => (JSON.parse(line) as { requestURI: string }).requestURI),
      ).size,
      1,
    );
  });

  test(`a change causes at most 3 writes with ${SIMULATED_NODES} more nodes`, async (t) => {
    const servers = typhas.map(({ port }) => ({ host: "127.0.0.1", port }));
    const shared = { servers, dialer: new Dialer(tls), decoder: new FrameDecoder(), record: new LoadRecord() };
    const clients: LightClient[] = [];
    const timer = setInterval(() => {
      let dials = 0;
      for (const client of clients) {
        dials += Number(client.tick(Date.now(), dials < 20));
        // Spread the acknowledgments, so that the writer sees many different counts.
        if (testRandom() < 0.5) client.ack();
      }
    }, 100);
    t.after(() => {
      clearInterval(timer);
      for (const client of clients) client.stop();
    });
    const names = Array.from({ length: SIMULATED_NODES }, (_, i) => `node-${i}`);
    await Promise.all(names.map(addNode));
    for (const [i, name] of names.entries()) {
      clients.push(new LightClient({ ...shared, name, firstServer: i, syncer: "felix", random: testRandom }));
      clients[i]?.start();
    }
    await waitFor("the simulated agents are in sync", () => clients.every(({ isInSync }) => isInSync), WAIT);
    const total = SIMULATED_NODES + 4;
    for (const each of [native("web"), calico("db"), cluster("web")]) {
      const count = writes().length;
      const spec = { NetworkPolicy: each.apiVersion === CALICO ? { order: 5 } : { ingress: [{}] } }[each.kind];
      await kube.admin.patch(each, { spec: spec ?? { priority: 5 } });
      await expectDescribed(each, `Enforced on ${total} of ${total} nodes`);
      assert.ok(writes().length - count <= 3, writes().slice(count).join("\n"));
    }
  });

  test("the status of a change is unknown while no Typha responds", async () => {
    await Promise.all(typhas.map(({ program }) => program.stop("SIGKILL")));
    await kube.admin.patch(cluster("web"), { spec: { priority: 6 } });
    await expectDescribed(cluster("web"), "Unknown: Typha cannot be reached (generation 4)");
  });
});
