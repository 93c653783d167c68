import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "@bulrush/base";
import type { Resource } from "@bulrush/model";
import { waitFor } from "@bulrush/testkit";
import type { LabCluster } from "../harness/lab/cluster.ts";
import type { LabSession } from "../harness/lab/session.ts";
import type { Traffic, TrafficReport } from "../harness/lab/traffic.ts";
import { writeManifest } from "../harness/lab/write-manifest.ts";
import { openDirectCluster } from "./direct.ts";
import {
  checkTraffic,
  guardedResources,
  startGuardedTraffic,
  startGuardedSession,
  WORK_DIR,
} from "../harness/lab/guarded-fixture.ts";
import type { Scenario } from "./scenario.ts";

const WAIT_MS = 240_000;
/** Longest tolerated pause in allowed traffic. It is generous because this scenario tests for leaks, not latency. */
const MAX_GAP_MS = 20_000;
const HOST = "host-a";
const DIRECT_DIR = "/run/bulrush-direct";

/**
 * Checks that a rebooted host enforces its saved state while its upstream (Typha or the API server) is down.
 *
 * 1. Wait for the agent to save its state, then kill the agent and its upstream.
 * 2. Recreate the network namespaces of the host and its pods, with IP forwarding off.
 * 3. Start traffic, then the agent. Allowed flows must recover, and denied flows must never pass.
 * 4. Restart the upstream and relabel a pod. The agent must apply the change.
 */
export const coldStart: Scenario = {
  name: "cold-start",
  summary: "A host that reboots while Typha or the API server is down enforces its saved state, then catches up",
  needsKube: true,
  async run({ quick, progress }) {
    const rounds = quick ? 1 : 5;
    const typha = await runWithTypha(rounds, progress);
    const direct = await runWithoutTypha(quick ? 1 : 3, progress);
    return { rounds, leaked: 0, enforcedMs: typha, directEnforcedMs: direct };
  },
};

type Progress = (text: string) => void;

async function runWithTypha(rounds: number, progress: Progress): Promise<number> {
  const session = await startGuardedSession();
  let enforcedMs = 0;
  try {
    for (let round = 1; round <= rounds; round++) {
      const { typha } = session.cluster;
      enforcedMs = Math.max(enforcedMs, await rebootRound(session.cluster, WORK_DIR, () => typha.stop("SIGKILL")));
      await verifyCatchUp(session, round);
      progress(`round ${round} of ${rounds}: nothing leaked, enforced after ${enforcedMs} ms at most`);
    }
  } catch (error) {
    throw new Error(`${session.cluster.logs()}\n${(error as Error).message}`);
  } finally {
    await session.stop();
  }
  return enforcedMs;
}

/**
 * Runs the reboot rounds with agents that watch the API server directly. Returns the slowest recovery in milliseconds.
 */
async function runWithoutTypha(rounds: number, progress: Progress): Promise<number> {
  const { cluster, store } = await openDirectCluster(DIRECT_DIR);
  let enforcedMs = 0;
  const write = async (resources: readonly Resource[]): Promise<void> => {
    const { updates, problems } = await store.sync(resources);
    if (problems.length > 0) throw new Error(problems.join("; "));
    cluster.reconcile(resources, updates);
  };
  try {
    await write(guardedResources());
    for (const host of ["host-a", "host-b"]) cluster.startAgent(host);
    await (await startGuardedTraffic({ cluster })).stop();
    for (let round = 1; round <= rounds; round++) {
      const stop = (): Promise<unknown> => store.server.apiserver.kill();
      enforcedMs = Math.max(enforcedMs, await rebootRound(cluster, DIRECT_DIR, stop));
      const traffic = await startGuardedTraffic({ cluster });
      await store.server.restart();
      // A restarted API server accepts requests before its storage is ready, so retry the write.
      await waitFor(() => write(relabeledResources()), { timeoutMs: WAIT_MS });
      const isBlocked = await waitUntilBlocked(traffic, "friend friend-far connects");
      if (!isBlocked) throw new Error("The relabeled pod can still open connections to the server");
      const others = traffic.report().filter(({ name }) => !name.includes("friend-far"));
      checkTraffic(others, `Round ${round}, while the API server restarted`, MAX_GAP_MS);
      await write(guardedResources());
      await traffic.stop();
      await (await startGuardedTraffic({ cluster })).stop();
      progress(`without Typha, round ${round} of ${rounds}: nothing leaked, enforced after ${enforcedMs} ms at most`);
    }
  } catch (error) {
    throw new Error(`${cluster.logs()}\n${(error as Error).message}`);
  } finally {
    await cluster.stop();
  }
  return enforcedMs;
}

/** Waits until a flow delivers none of 30 consecutive attempts. Returns false on timeout. */
async function waitUntilBlocked(traffic: Traffic, flow: string): Promise<boolean> {
  const currentReport = (): TrafficReport =>
    must(
      traffic.report().find(({ name }) => name === flow),
      flow,
    );
  for (const endMs = performance.now() + WAIT_MS; performance.now() < endMs; ) {
    const before = currentReport();
    await waitFor(() => currentReport().sent >= before.sent + 30, { timeoutMs: WAIT_MS });
    if (currentReport().delivered === before.delivered) return true;
  }
  return false;
}

/** Returns the fixture's resources with the allowed client on host-b relabeled so that policy denies it. */
function relabeledResources(): Resource[] {
  return guardedResources().map((resource) =>
    resource.metadata.name === "friend-far"
      ? { ...resource, metadata: { ...resource.metadata, labels: { role: "stranger" } } }
      : resource,
  );
}

/**
 * Reboots the host while its agent's data source (Typha or the API server) is down. Returns the milliseconds from agent
 * start until allowed traffic flows.
 */
async function rebootRound(
  cluster: LabCluster,
  workDir: string,
  stopUpstream: () => Promise<unknown>,
): Promise<number> {
  await waitFor(() => existsSync(join(workDir, `state-${HOST}`, "base")), { timeoutMs: WAIT_MS });
  await Promise.all([cluster.agent(HOST).stop("SIGKILL"), stopUpstream()]);
  reboot(cluster);
  const traffic = await startGuardedTraffic({ cluster }, [], { waitForAllowed: false });
  await waitFor(() => traffic.report().every(({ sent }) => sent > 5), { timeoutMs: WAIT_MS });
  const startedMs = performance.now();
  cluster.startAgent(HOST);
  // Ignore allowed long-lived flows: after a dropped SYN, they wait for TCP's exponential retransmission backoff.
  const checkedFlows = (): TrafficReport[] =>
    traffic.report().filter(({ name }) => !(name.startsWith("friend") && name.endsWith("established")));
  await waitFor(() => checkedFlows().every(({ name, delivered }) => !name.startsWith("friend") || delivered > 0), {
    timeoutMs: WAIT_MS,
  });
  const elapsedMs = Math.round(performance.now() - startedMs);
  // The traffic counters include the time before the agent started, so this check also detects denied traffic that got
  // through during boot.
  checkTraffic(checkedFlows(), "After the reboot, with the upstream down", Number.POSITIVE_INFINITY);
  await traffic.stop();
  return elapsedMs;
}

/** Simulates a reboot by recreating the host with new devices, no ruleset, no pod routes and IP forwarding off. */
function reboot({ network, prober }: LabCluster): void {
  const host = must(network.host(HOST), HOST).plan;
  const pods = network.pods.filter(({ plan }) => plan.host === HOST);
  for (const { plan, namespace } of pods) {
    prober.remove(namespace);
    network.removePod(plan.name);
  }
  network.removeHost(HOST);
  const { namespace } = network.addHost(host);
  namespace.run(() => {
    writeFileSync("/proc/sys/net/ipv4/ip_forward", "0");
    writeFileSync("/proc/sys/net/ipv6/conf/all/forwarding", "0");
  });
  for (const { plan } of pods) {
    const pod = network.addPod(plan);
    for (const { protocol, port } of plan.ports) prober.serve(pod.namespace, protocol, port);
  }
}

/** Relabels a client pod while Typha is down, starts Typha, checks that the pod is denied, and restores the label. */
async function verifyCatchUp(session: LabSession, round: number): Promise<void> {
  const { cluster } = session;
  const traffic = await startGuardedTraffic(session);
  const manifests = join(WORK_DIR, "manifests", "world.json");
  writeManifest(manifests, relabeledResources());
  cluster.startTypha();
  await session.refresh(WAIT_MS);
  await waitFor(() => traffic.report().every(({ sent }) => sent > 5), { timeoutMs: WAIT_MS });
  // Conntrack keeps the relabeled pod's existing flows alive, so only its new connections are checked, below.
  const others = traffic.report().filter(({ name }) => !name.includes("friend-far"));
  checkTraffic(others, `Round ${round}, while Typha restarted`, MAX_GAP_MS);
  await traffic.stop();
  const mismatches = (await session.probeAll()).filter(({ connects, explained }) => connects !== explained);
  if (mismatches.length > 0)
    throw new Error(
      `Observed verdicts differ from the explained verdicts: ${mismatches.map((flow) => `${flow.from.name} -> ${flow.to.name}`).join(", ")}`,
    );
  const denied = (await session.probeAll()).filter(
    ({ from, to }) => from.name === "world/friend-far" && to.name === "world/server",
  );
  if (denied.some(({ connects }) => connects))
    throw new Error("The relabeled pod can still open connections to the server");
  writeManifest(manifests, guardedResources());
  await session.refresh(WAIT_MS);
}
