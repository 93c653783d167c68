/**
 * Runs a real API server and Typha, and for each database two nodes with agents and managers. All use TLS and
 * node-bound tokens. Four workloads call each other, and the ledger of these calls (ledger.ts) is the oracle.
 *
 * 1. Every pod and every node is replaced. SQLite's volume moves with the manager.
 * 2. The manager is killed during an upload, before the commit and after it.
 * 3. The managers stop for 10 minutes, or for seconds with `--quick`, while each address goes to another workload again
 *    and again.
 * 4. With PostgreSQL, one of two replicas is lost.
 * 5. One agent stops for a while, which is the only time that the coverage may lack.
 *
 * Both ends must count each connection once, in one row. Only a pod that ran during the outage may be an unknown peer,
 * and none may have another's name.
 */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { messageOf, must } from "@bulrush/base";
import { waitFor } from "@bulrush/testkit";
import { prepareLabBundle } from "../../harness/bundle.ts";
import { preparePostgres, skipWithoutPostgres } from "../../harness/postgres-server.ts";
import type { Scenario, ScenarioFigures, ScenarioOptions } from "../scenario.ts";
import { RecordControlPlane } from "./control-plane.ts";
import { expectCoverage } from "./coverage.ts";
import { postgres, sqlite } from "./databases.ts";
import { RecordSite, type SiteNode } from "./site.ts";
import { UploadService } from "./upload-service.ts";

const WORKLOADS = ["web", "api", "db", "cache"];
const PAIRS = WORKLOADS.flatMap((from) => WORKLOADS.flatMap((to) => (from === to ? [] : { from, to })));
/** The first port of each set of calls. An agent uploads the first call to a port at once, and repeats later. */
const PORTS = { regular: 8000, beforeCommit: 8100, afterCommit: 8200, outage: 8300, oneReplica: 8400 };
const OUTAGE = { full: { rounds: 10, roundMs: 60_000 }, quick: { rounds: 2, roundMs: 0 } };
/** The time for which one agent is stopped. */
const BLIND_MS = { full: 30_000, quick: 5000 };

const nodeAt = ({ nodes }: RecordSite, index: number): SiteNode => must(nodes[index % nodes.length], "a node");

/** Lets every workload call every other. Each pair has its own port, and its own number of connections. */
async function callAll(site: RecordSite, firstPort: number): Promise<void> {
  for (const [i, { from, to }] of PAIRS.entries())
    await site.connect(site.pod(from), site.pod(to), firstPort + i, 1 + (i % 4));
}

/** Waits until every replica has exactly the calls of one set, or of all. Returns the number of unknown ends. */
function waitForRecord(site: RecordSite, firstPort?: number): Promise<number> {
  const ports = firstPort === undefined ? undefined : PAIRS.map((_, i) => firstPort + i);
  const check = async (): Promise<number> =>
    Math.max(...(await site.query()).map((answer) => site.ledger.expectRecorded(answer, ports)));
  return waitFor("the record to match the ledger", check, { intervalMs: 1000 });
}

/** Replaces a workload's pod as a rolling update does. */
async function replacePod(site: RecordSite, workload: string, node: SiteNode): Promise<void> {
  const old = site.pods.get(workload);
  await site.run(await site.schedule(workload, node));
  if (old !== undefined) await site.delete(old);
}

async function replacePods(site: RecordSite, shift: number): Promise<void> {
  for (const [i, workload] of WORKLOADS.entries()) await replacePod(site, workload, nodeAt(site, i + shift));
}

const startManagers = (site: RecordSite): Promise<unknown> =>
  Promise.all(site.nodes.slice(0, site.database.replicas).map((node) => site.startManager(node)));

/** Drains each node to a new one, and deletes it. */
async function replaceNodes(site: RecordSite): Promise<void> {
  const oldNodes = [...site.nodes];
  for (const old of oldNodes) {
    const node = await site.addNode();
    await site.startAgent(node);
    await callAll(site, PORTS.regular);
    for (const workload of WORKLOADS) if (site.pod(workload).node === old) await replacePod(site, workload, node);
    if (old.manager !== undefined) {
      await site.stopManager(old, "SIGTERM");
      await site.startManager(node);
    }
    await site.removeNode(old);
  }
  await callAll(site, PORTS.regular);
}

/** Kills the replica that handles an upload. The agent gets no response either way, so it has to send it again. */
async function killDuringUpload(site: RecordSite, when: "beforeCommit" | "afterCommit"): Promise<void> {
  const intercepted = site.service.intercept(PORTS[when], async (address, forward) => {
    const node = must(
      site.nodes.find((each) => each.address === address),
      address,
    );
    const lock = when === "beforeCommit" ? await site.database.blockWrites() : undefined;
    const status = forward();
    await (lock?.reached() ?? status);
    await site.stopManager(node, "SIGKILL");
    await lock?.release();
    assert.equal((await status) === 200, when === "afterCommit", `The upload ended with status ${await status}`);
  });
  await callAll(site, PORTS[when]);
  await Promise.race([intercepted, sleep(120_000).then(() => assert.fail("No agent uploaded the new flows"))]);
  // With PostgreSQL, the other replica takes the retry.
  if (site.database.replicas > 1) await waitForRecord(site, PORTS[when]);
  const killed = site.nodes.slice(0, site.database.replicas).find(({ manager }) => manager === undefined);
  await site.startManager(must(killed, "a node without its manager"));
  await waitForRecord(site, PORTS[when]);
}

/**
 * Replaces every pod, so that each address goes to another workload. The new pods are created before the last calls to
 * the old ones, so their creation times do not tell who had an address.
 */
async function swapAddresses(site: RecordSite): Promise<void> {
  const old = WORKLOADS.map((workload) => site.pod(workload));
  const heirs = [];
  for (const [i, { node, address }] of old.entries())
    heirs.push({ address, pending: await site.schedule(must(WORKLOADS[(i + 1) % old.length], "a workload"), node) });
  // A creation time is rounded down to a second, and each call must be clearly later.
  await sleep(2000);
  await callAll(site, PORTS.outage);
  for (const pod of old) await site.delete(pod);
  for (const { pending, address } of heirs) await site.run(pending, address);
  for (const pod of [...old, ...site.pods.values()]) pod.mayBeUnknown = true;
  await callAll(site, PORTS.outage);
}

async function stopManagers(site: RecordSite, { rounds, roundMs }: typeof OUTAGE.full): Promise<void> {
  const before = [...site.pods.values()];
  for (const node of site.nodes) if (node.manager !== undefined) await site.stopManager(node, "SIGTERM");
  for (let round = 0; round < rounds; round++) await Promise.all([swapAddresses(site), sleep(roundMs)]);
  await startManagers(site);
  for (const pod of before) pod.foundMissingMs = Date.now();
  await waitForRecord(site, PORTS.outage);
}

async function loseReplica(site: RecordSite): Promise<void> {
  await callAll(site, PORTS.regular);
  await site.stopManager(nodeAt(site, 0), "SIGKILL");
  await replacePods(site, 1);
  await callAll(site, PORTS.regular);
  await callAll(site, PORTS.oneReplica);
  await waitForRecord(site, PORTS.oneReplica);
}

/** Stops an agent for a while, in which nothing connects. Returns the running time of its pods meanwhile. */
async function blindNode(site: RecordSite, durationMs: number): Promise<{ leastMs: number; mostMs: number }> {
  const node = nodeAt(site, 0);
  const pods = [...site.pods.values()].filter((pod) => pod.node === node).length;
  const startMs = Date.now();
  await site.stopAgent(node);
  await sleep(durationMs);
  await site.startAgent(node);
  return { leastMs: pods * durationMs, mostMs: pods * (Date.now() - startMs) };
}

async function runSite(
  plane: RecordControlPlane,
  site: RecordSite,
  options: ScenarioOptions,
): Promise<ScenarioFigures> {
  const form = options.quick ? "quick" : "full";
  const step = (text: string): void => options.progress(`[${process.uptime().toFixed(0)}s] ${site.namespace}: ${text}`);
  const { namespace, ledger } = site;
  step("starting two nodes");
  await plane.admin.createNamespace(namespace);
  const nodes = [await site.addNode(), await site.addNode()];
  const startedMs = Date.now();
  await startManagers(site);
  await Promise.all(nodes.map((node) => site.startAgent(node)));
  await replacePods(site, 0);
  await callAll(site, PORTS.regular);
  await waitForRecord(site);

  step("replacing every pod, and adding a policy");
  const spec = { podSelector: {}, ingress: [{ from: [{ podSelector: {} }] }] };
  const metadata = { namespace, name: "own-namespace" };
  await plane.admin.create({ apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy", metadata, spec });
  await replacePods(site, 1);
  await callAll(site, PORTS.regular);
  step("replacing every node");
  await replaceNodes(site);
  for (const when of ["beforeCommit", "afterCommit"] as const) {
    step(`killing the manager during an upload (${when})`);
    await killDuringUpload(site, when);
  }
  step("stopping every manager while addresses change their owners");
  await stopManagers(site, OUTAGE[form]);
  // The pods that outlasted the outage are in doubt only until then.
  await replacePods(site, 0);
  if (site.database.replicas > 1) {
    step("losing one of two replicas");
    await loseReplica(site);
  }
  step("stopping an agent");
  const blind = await blindNode(site, BLIND_MS[form]);
  await callAll(site, PORTS.regular);

  step("comparing the record with the ledger");
  // An agent that stops uploads all that it has, so nothing can arrive after this check.
  const untilMs = Date.now();
  await Promise.all(site.nodes.map((node) => site.stopAgent(node)));
  const answer = await site.flows();
  const unknownEnds = ledger.expectRecorded(answer);
  const coverage = await expectCoverage(site, { startedMs, untilMs, blind });
  return { pods: ledger.pods.length, connections: ledger.connections, unknownEnds, coverage };
}

export const record: Scenario = {
  name: "record",
  summary: "On SQLite and PostgreSQL, each connection is counted once while pods, nodes and managers are replaced",
  needsKube: true,
  skip: skipWithoutPostgres,
  prepare: () => Promise.all([prepareLabBundle(), preparePostgres()]),
  async run(options) {
    const { only = ["sqlite", "postgres"] } = options;
    const plane = await RecordControlPlane.start();
    // The sites share the API server and Typha, and run concurrently, so that the outage passes only once.
    const sites = only.map(async (name, index) => {
      assert.ok(name === "sqlite" || name === "postgres", `--only is '${name}', expected sqlite or postgres`);
      const database = name === "sqlite" ? sqlite() : await postgres();
      const site = new RecordSite(plane, index + 1, database, await UploadService.start(plane.tls));
      const figures = await runSite(plane, site, options).catch((cause: unknown) => {
        throw new Error(`${name}: ${messageOf(cause)}\n${site.logs()}`, { cause });
      });
      return Object.entries(figures).map(([figure, value]) => [`${name}.${figure}`, value] as const);
    });
    const results = await Promise.allSettled(sites);
    const failures = results.flatMap((result) => (result.status === "rejected" ? messageOf(result.reason) : []));
    if (failures.length > 0) throw new Error(failures.join("\n\n"));
    return Object.fromEntries((await Promise.all(sites)).flat());
  },
};
