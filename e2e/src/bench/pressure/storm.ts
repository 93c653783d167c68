/** Many nodes connect at once, with the agent's sync client, to a Typha that has just started and has a CPU quota. */
import { createPrivateKey } from "node:crypto";
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { must, systemClock } from "@bulrush/base";
import { createSyncClient, type SyncClient, tlsFromParameters } from "@bulrush/sync-client";
import { waitFor } from "@bulrush/testkit";
import { CpuQuota } from "../../harness/cpu-quota.ts";
import { clientTlsParameters } from "../../harness/tls.ts";
import type { Stack } from "../processes/stack.ts";
import type { BenchTestbed } from "../processes/testbed.ts";
import { tokenOf } from "../processes/token.ts";
import { nodeName } from "../processes/workload.ts";

export const STORM_CLIENTS = 300;
const TIMEOUT_MS = 400_000;
const METRICS_PORT = 9193;
/** The chart's readiness probe. */
const READINESS = { periodMs: 5000, timeoutMs: 10_000 } as const;
/** A Typha that uses at most this much CPU time in a second has finished its start. */
const IDLE_CPU_MS = 20;

export interface StormResult {
  readonly elapsedMs: number;
  readonly unserved: number;
  /** The number of TCP connections that Typha accepted. */
  readonly connections: number;
  readonly cpuMs: number;
  readonly failedProbes: number;
}

/** Starts a Typha, limits it to `millicores`, connects all clients, and stops it again. */
export async function runStorm(testbed: BenchTestbed, millicores: number): Promise<StormResult> {
  const [stack] = testbed.stacks;
  await using resources = new AsyncDisposableStack();
  const quota = resources.use(new CpuQuota());
  const typha = stack.launch("typha", {
    TYPHA_PROMETHEUSMETRICSENABLED: "true",
    TYPHA_PROMETHEUSMETRICSPORT: String(METRICS_PORT),
  });
  resources.defer(() => stack.stop(["typha"]));
  quota.add(typha);
  const clients = await createClients(testbed);
  for (const client of clients) resources.defer(() => client.stop());
  await waitFor("Typha is ready and idle", () => isIdle(stack), typha.whileRunning);

  quota.set(millicores);
  const cpuBeforeMs = stack.cpuMs("typha");
  const startMs = performance.now();
  const probes: Promise<boolean>[] = [];
  const probeTimer = setInterval(() => probes.push(isReady(stack)), READINESS.periodMs);
  const countUnserved = (): number => clients.filter((client) => client.state().phase !== "streaming").length;
  for (const client of clients) client.start();
  while (countUnserved() > 0 && performance.now() - startMs < TIMEOUT_MS) await sleep(100);
  clearInterval(probeTimer);
  const elapsedMs = performance.now() - startMs;
  const cpuMs = stack.cpuMs("typha") - cpuBeforeMs;
  const unserved = countUnserved();

  quota.set(Infinity);
  const failedProbes = (await Promise.all(probes)).filter((hasPassed) => !hasPassed).length;
  return { elapsedMs, unserved, connections: await acceptedConnections(), cpuMs, failedProbes };
}

/** Several clients read the scope of each node, so that every snapshot has pods, policies and peers. */
async function createClients({ kube, stacks: [stack], workload }: BenchTestbed): Promise<SyncClient[]> {
  const key = createPrivateKey(readFileSync(kube.files.serviceAccountKey));
  const loadTls = must(tlsFromParameters(clientTlsParameters(stack.tls.client)), "the clients' certificates");
  const tls = await loadTls();
  return Array.from({ length: STORM_CLIENTS }, (_, i) => {
    const node = nodeName(i % workload.size.nodes);
    return createSyncClient({
      servers: [{ host: "127.0.0.1", port: stack.syncPort }],
      tls: { ...tls, token: tokenOf(key, "bulrush-typha", node) },
      hostname: `${node}/${i}`,
      info: "bulrush-agent",
      syncer: "felix",
      scope: { allPeers: false, namespaces: [] },
      callbacks: { onUpdates() {}, onStatusUpdated() {} },
      clock: systemClock(),
      random: Math.random,
    });
  });
}

async function isReady({ typhaHealthPort }: Stack): Promise<boolean> {
  const signal = AbortSignal.timeout(READINESS.timeoutMs);
  const response = await fetch(`http://localhost:${typhaHealthPort}/readiness`, { signal }).catch(() => undefined);
  return response?.ok === true;
}

async function isIdle(stack: Stack): Promise<boolean> {
  const wasReady = await isReady(stack);
  const beforeMs = stack.cpuMs("typha");
  await sleep(1000);
  return wasReady && stack.cpuMs("typha") - beforeMs <= IDLE_CPU_MS;
}

async function acceptedConnections(): Promise<number> {
  const response = await fetch(`http://127.0.0.1:${METRICS_PORT}/metrics`);
  const match = /^typha_connections_accepted (\d+)$/m.exec(await response.text());
  return Number(must(match?.[1], "the count of accepted connections"));
}
