import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { request } from "node:https";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { type TestContext, test } from "node:test";
import { convertResources } from "@bulrush/convert";
import type { KubeRequest, KubeTransport } from "@bulrush/kube";
import type { FlowQuery, FlowRecord } from "@bulrush/proto/flows";
import { testFlow, testPeer, testRecord } from "@bulrush/proto/testing";
import type { AdmissionDecision, UserInfo } from "@bulrush/server-runtime";
import { createMetrics, silentLogger } from "@bulrush/runtime";
import { CertificateAuthority, ManualClock, tempDirectory } from "@bulrush/testkit";
import { ClusterStore } from "../cluster-state.ts";
import { loadManagerConfig } from "../config/load-manager-config.ts";
import { serveAdvice } from "./serve-advice.ts";
import { StoredIndex } from "./stored-index.ts";

const { ca, certFile, keyFile } = new CertificateAuthority().issue({ ips: ["127.0.0.1"] });
const RECORD = testRecord([testFlow(testPeer("shop/web"), testPeer("shop/db"), { direction: "ingress" })]);
/** Breaks the recorded connection, and has a mistake that only the stored tiers show. */
const DENY = {
  apiVersion: "projectcalico.org/v3",
  kind: "NetworkPolicy",
  metadata: { name: "deny", namespace: "shop" },
  spec: { tier: "missing" },
};
const NO_TIER = /Tier "missing" does not exist/;
const TENANT = "system:serviceaccount:shop:deployer";
const canReadFlows = async ({ username }: UserInfo, namespace: string | undefined): Promise<boolean> =>
  username === "reader" || (username === TENANT && namespace === "shop");

/** Returns an API server that serves both of Calico's groups, of which one is ready. */
function apiServer(readyGroup: string, resources: readonly object[] = []): KubeTransport {
  const groups = [{ name: "crd.projectcalico.org" }, { name: "projectcalico.org" }];
  async function fetch({ path }: KubeRequest): Promise<unknown> {
    if (!path.endsWith("/clusterinformations/default")) return { groups, resources };
    return { metadata: { name: "default" }, spec: { datastoreReady: path.startsWith(`/apis/${readyGroup}/`) } };
  }
  return { fetch } as KubeTransport;
}

async function start(
  t: TestContext,
  query: (query: FlowQuery) => Promise<FlowRecord>,
  api = apiServer("projectcalico.org"),
) {
  const [tokenFile, clock, state] = [join(tempDirectory(), "token"), new ManualClock(0), new ClusterStore()];
  writeFileSync(tokenFile, "secret");
  const files = { WebhookCertFile: certFile, WebhookKeyFile: keyFile, WebhookTokenFile: tokenFile };
  const config = { ...loadManagerConfig({ env: {} }).values, ...files, ServerHost: "127.0.0.1", WebhookPort: -1 };
  const cluster = { datastore: { type: "kubernetes" }, auth: { connect: async () => api }, signal: t.signal } as const;
  const context = { ...cluster, config, state, clock, logger: silentLogger, metrics: createMetrics() };
  const server = serveAdvice(context, { canReadFlows }, { query }, new StoredIndex(context.state)) ?? assert.fail();
  t.after(() => server.close());
  state.onUpdates(convertResources([]).updates);
  state.onStatusUpdated("in-sync");
  const { port } = await server.listening;
  async function post(username: string, object: object = DENY, path = "/advise/secret", length = 0) {
    const body = JSON.stringify({ request: { uid: "1", namespace: "shop", userInfo: { username }, object } });
    const sent = request({ host: "127.0.0.1", port, path, method: "POST", ca, agent: false }).end(body.padEnd(length));
    const [response] = (await once(sent, "response")) as [IncomingMessage];
    return { code: response.statusCode, ...((await json(response)) as { response?: AdmissionDecision }).response };
  }
  return { tokenFile, clock, post };
}

test("only a caller with the token gets advice that depends on the cluster, and only a reader gets flows", async (t) => {
  const queries: unknown[] = [];
  const { tokenFile, post } = await start(t, async (query) => {
    queries.push(query);
    return RECORD;
  });
  const [broken = "", lint = ""] = (await post("reader")).warnings ?? [];
  assert.match(broken, /^This change breaks shop\/web -> shop\/db TCP 80/);
  assert.match(lint, NO_TIER);
  assert.deepEqual((await post("writer")).warnings, [lint]);
  const global = { ...DENY, kind: "GlobalNetworkPolicy", metadata: { name: "deny" } };
  assert.doesNotMatch((await post(TENANT, global)).warnings?.join() ?? "", /break/);
  assert.deepEqual(await post("reader", DENY, "/validate/secret"), { code: 403 });
  assert.deepEqual(await post("reader", DENY, "/advise/secre"), { code: 403 });
  writeFileSync(tokenFile, "");
  assert.deepEqual((await post("reader")).warnings, []);
  assert.deepEqual(queries, [{ verdict: "allow", namespaces: ["shop"] }]);
});

test("gives no advice in the unused API group, but does through Calico's API server", async (t) => {
  const withCrds = await start(t, async () => RECORD, apiServer("crd.projectcalico.org"));
  assert.deepEqual((await withCrds.post("reader")).warnings, []);
  const aggregated = await start(t, async () => RECORD, apiServer("crd.projectcalico.org", [{ name: "profiles" }]));
  assert.match((await aggregated.post("reader")).warnings?.join() ?? "", /^This change breaks/);
});

test("never refuses, and says when the record was not checked", async (t) => {
  let onQuery = Promise.withResolvers<void>();
  const { clock, post } = await start(t, () => {
    onQuery.resolve();
    return new Promise(() => {});
  });
  const allowed = { code: 200, uid: "1", allowed: true, warnings: [] };
  assert.deepEqual(await post("reader", { ...DENY, spec: { selector: "!" } }), allowed);
  assert.deepEqual(await post("reader", DENY, undefined, 7 * 2 ** 20 + 1), allowed);

  const withoutRecord = post("reader", DENY, "/advise/secret?timeout=3s");
  await onQuery.promise;
  await clock.advance(1250);
  const [notice = "", lint = ""] = (await withoutRecord).warnings ?? [];
  assert.match(notice, /flow record could not be read/);
  assert.match(lint, NO_TIER);

  onQuery = Promise.withResolvers();
  const late = post("reader", { ...DENY, spec: {} }, "/advise/secret?timeout=3s");
  await onQuery.promise;
  await clock.advance(2500);
  assert.match((await late).warnings?.join() ?? "", /not checked for broken connections/);
});
