/** Attacks that store nothing, so that no budget or write rate counts them: dry runs and flow queries. */
import assert from "node:assert/strict";
import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import { request } from "node:https";
import { text } from "node:stream/consumers";
import { Worker } from "node:worker_threads";
import pMap from "p-map";
import { must } from "@bulrush/base";
import { ADMIN_AUDIENCE, ROUTES, TOKEN_HEADER } from "@bulrush/proto/admin";
import type { FlowQuery, FlowRecord } from "@bulrush/proto/flows";
import { waitFor } from "@bulrush/testkit";
import { fetchMetricLines } from "../../harness/endpoints.ts";
import { type KubeObject, KubeResponseError } from "../../harness/kube/kube-admin.ts";
import { mismatches, probesFor } from "../../harness/lab/cells.ts";
import type { Lab } from "../../harness/lab/lab.ts";
import { KubernetesStore } from "../../harness/lab/kubernetes-store.ts";
import { FABRIC_ADDRESS } from "../../harness/lab/network.ts";
import { UPLOAD_PORT } from "../../harness/manager.ts";
import { prepareWebhook } from "../../harness/webhook.ts";
import { networkSet, singleAttacks } from "./attacks.ts";
import { Fixture } from "./fixture.ts";
import { calicoPolicy, kubernetesPolicy, podOf, TENANT, times } from "./resources.ts";

/** The effect of one attack on Typha and on another namespace. */
export interface RequestMeasurement {
  readonly attack: string;
  /** The longest time for which Typha's main thread did not answer a health check. */
  readonly stallMs: number;
  /** The longest time that a change of a policy or an address took to be enforced. */
  readonly delayMs: number;
}

const TYPHA = { webhook: 5475, health: 9098 };
const MANAGER = { webhook: 5476, metrics: 9085 };
const EMPTY_POLICY = kubernetesPolicy("empty", {});
const INVALID_POLICY = calicoPolicy("invalid", { selector: "app ==" }, "shop");

/**
 * Attacks both webhooks through the API server, and the manager's route for tenants' queries. Throws if a process exits,
 * a verdict changes, or the webhooks and the queries do not work afterward.
 */
export async function requestAttacks(quick: boolean, onResult: (result: RequestMeasurement) => void): Promise<void> {
  const webhook = await prepareWebhook(TYPHA.webhook, MANAGER.webhook, FABRIC_ADDRESS);
  const attack = async (fixture: Fixture): Promise<void> => {
    const { cluster, tenant } = fixture;
    assert.ok(cluster.store instanceof KubernetesStore);
    const { admin } = cluster.store.server;
    const manager = await cluster.startManager({
      ...webhook.managerEnv,
      MANAGER_ADMINAUTHENTICATION: "kubernetes",
    });
    const token = await admin.createToken(TENANT, "tenant", [ADMIN_AUDIENCE]);
    const query = (body: FlowQuery) => queryFlows(token, body);

    // Small requests are expensive if they concern much that is stored or recorded.
    await pMap(lintedObjects(quick ? 100 : 2000), (object) => tenant.create(object), { concurrency: 4 });
    const labels = Object.fromEntries(times(1000, (i) => [`${"a.".repeat(80)}com/k${i}`, "v".repeat(60)]));
    await admin.patch({ apiVersion: "v1", kind: "Namespace", metadata: { name: TENANT } }, { metadata: { labels } });
    await admin.patch(podOf("guest/app") as KubeObject, { metadata: { labels } });
    await admin.create(webhook.registration);

    const expectService = async (connections: number): Promise<void> => {
      const isRefused = async (): Promise<boolean> =>
        /validate\.bulrush\.io.*selector/.test(await refusalOf(admin.dryRun(INVALID_POLICY)));
      await waitFor("Typha's webhook refuses an invalid policy", isRefused, manager.whileRunning);
      const before = await countAdvice();
      const isAdvised = () =>
        admin.dryRun(kubernetesPolicy("empty", {}, "shop")).then(async () => (await countAdvice()) > before);
      await waitFor("the manager's webhook completes a review", isAdvised, manager.whileRunning);
      const isRecorded = async (): Promise<boolean> => {
        const { status, body } = await query({});
        return status === 200 && (JSON.parse(body) as FlowRecord).flows.length >= connections;
      };
      await waitFor("the tenant's query has its connections", isRecorded, manager.whileRunning);
    };
    const connections = quick ? 200 : 1000;
    await connect(cluster, connections);
    await expectService(connections);

    const dryRuns = (objects: readonly KubeObject[], concurrency: number) => () =>
      pMap(objects, (object) => refusalOf(tenant.create(object, { dryRun: true })), { concurrency });
    const queries = (body: FlowQuery, statuses: readonly number[]) => () =>
      pMap(
        times(quick ? 20 : 200, () => body),
        async (each) => {
          const { status = 0, body: answer } = await query(each);
          assert.ok(statuses.includes(status), `${status} ${answer.slice(0, 200)}`);
        },
        { concurrency: 20 },
      );
    const oversized = singleAttacks()
      .flatMap(({ objects }) => objects)
      .filter(({ kind }) => /Network(?:Policy|Set)$/.test(kind));
    const attacks = {
      "dry runs beside expensive stored objects": dryRuns(
        times(quick ? 2 : 10, () => EMPTY_POLICY),
        1,
      ),
      "dry runs of oversized objects": dryRuns(quick ? oversized.slice(0, 3) : oversized, 2),
      "dry runs that are padded with escapes": dryRuns(times(quick ? 2 : 10, paddedPolicy), 2),
      "a flood of dry runs": dryRuns(
        times(quick ? 100 : 1000, () => EMPTY_POLICY),
        100,
      ),
      "queries for every flow": queries({ limit: 100_000 }, [200, 429]),
      "queries that match nothing": queries({ workload: "none" }, [200, 429]),
      "queries for another namespace": queries({ namespaces: ["shop"] }, [403, 429]),
    };

    const longestMs = new Int32Array(new SharedArrayBuffer(4));
    const workerData = { url: `http://127.0.0.1:${TYPHA.health}/liveness`, longestMs };
    await using probe = new Worker(new URL("stall-worker.ts", import.meta.url), { workerData });
    let probeError: unknown;
    probe.once("error", (error) => (probeError = error));
    /** Waits for a probe that ends after this call, so that a stall that is still going on counts. */
    const takeStallMs = async (): Promise<number> => {
      const earlierMs = Atomics.exchange(longestMs, 0, 0);
      const onRetry = (): void => assert.ifError(probeError);
      await waitFor("Typha answers a health check", () => Atomics.load(longestMs, 0) > 0, { onRetry });
      return Math.max(earlierMs, Atomics.exchange(longestMs, 0, 0));
    };
    await takeStallMs();
    for (const [name, send] of Object.entries(attacks)) {
      const delayMs = await fixture.delayDuring(name, send);
      manager.assertRunning();
      onResult({ attack: name, stallMs: await takeStallMs(), delayMs });
    }
    await expectService(connections);
  };
  await Fixture.use("requests", attack, webhook.env);
}

/** Returns `count` NetworkSets with a domain name, and twice as many rules that lint matches against each of them. */
function lintedObjects(count: number): KubeObject[] {
  const sets = times(count, (i) => ({
    ...networkSet(`set-${i}`, [], { x: `v${i}` }),
    spec: { allowedEgressDomains: ["example.com"] },
  }));
  const policies = times(4, (p) =>
    calicoPolicy(`rules-${p}`, {
      selector: "has(nobody)",
      egress: times(count / 2, (i) => ({ action: "Allow", destination: { selector: `x != '${p}-${i}'` } })),
    }),
  );
  return [...sets, ...policies];
}

/** The API server escapes each "<" as six bytes, which makes the review larger than a webhook accepts. */
function paddedPolicy(): KubeObject {
  const ownerReferences = [{ apiVersion: "v1", kind: "Pod", name: "<".repeat(1_250_000), uid: "1" }];
  return { ...EMPTY_POLICY, metadata: { ...EMPTY_POLICY.metadata, ownerReferences } } as KubeObject;
}

/** Connects two of the tenant's pods on `count` ports. */
async function connect({ network, prober }: Lab, count: number): Promise<void> {
  const [from, to] = ["guest/app", "guest/confined"];
  const cells = times(count, (i) => ({ from, to, protocol: "TCP" as const, port: 1000 + i, connects: true }));
  for (const { port } of cells) prober.serve(must(network.pod(to), to).namespace, "TCP", port);
  assert.deepEqual(await mismatches(prober, probesFor(network, cells)), []);
}

/** Returns the API server's reason for refusing a write, or "" if it accepts it. */
async function refusalOf(write: Promise<unknown>): Promise<string> {
  try {
    await write;
    return "";
  } catch (error) {
    if (error instanceof KubeResponseError) return error.message;
    throw error;
  }
}

async function countAdvice(): Promise<number> {
  const lines = await fetchMetricLines(MANAGER.metrics, "bulrush_manager_admission_reviews");
  return Number(
    lines
      .find((line) => line.includes('"complete"'))
      ?.split(" ")
      .at(-1) ?? 0,
  );
}

/** Queries like the API server's Service proxy, which does not verify the certificate. */
async function queryFlows(token: string, query: FlowQuery): Promise<{ status: number | undefined; body: string }> {
  const headers = { "content-type": "application/json", [TOKEN_HEADER]: `Bearer ${token}` };
  const url = `https://${FABRIC_ADDRESS}:${UPLOAD_PORT}${ROUTES.tenantFlows.url}`;
  const sent = request(url, { method: "POST", headers, rejectUnauthorized: false, agent: false }).end(
    JSON.stringify(query),
  );
  const [response] = (await once(sent, "response")) as [IncomingMessage];
  return { status: response.statusCode, body: await text(response) };
}
