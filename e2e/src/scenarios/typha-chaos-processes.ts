import { join } from "node:path";
import { must, seededRandom, systemClock } from "@bulrush/base";
import { tlsFromParameters } from "@bulrush/sync-client";
import { tempDirectory, testRandom, waitFor } from "@bulrush/testkit";
import { FleetClient } from "../harness/fleet/fleet-client.ts";
import { EtcdSets, writeMany } from "../harness/fleet/etcd-sets.ts";
import { SetModel } from "../harness/fleet/set-model.ts";
import { TyphaProcesses } from "../harness/fleet/typha-processes.ts";
import { LabNetwork } from "../harness/lab/network.ts";
import { VerifyingClient } from "../load/verifying-client.ts";
import type { LoadPlan } from "../load/load-plan.ts";
import { runLoad } from "../load/run-load.ts";
import type { Scenario } from "./scenario.ts";
import { REPOSITORY } from "../harness/paths.ts";

const TYPHAS = [0, 1, 2] as const;
/** Timeout for each wait, long enough for a heavily loaded machine. */
const WAIT_MS = 1_800_000;
const MAX_PEAK_MB = 700;
const CHANGE_MS = 100;
const FREEZE_MS = 2000;
const PARTITION_MS = 3000;
/** Typha's staleness threshold. It covers the 30 s before an idle watch is probed, plus a slow response. */
const STALE_SECS = "50";
const PATH_PREFIX = "/calico/v1/netset/";

/** Returns the load generator's plan: about 300 well-behaved clients in a full run, plus misbehaving clients. */
function loadPlan(quick: boolean, typhas: TyphaProcesses): LoadPlan {
  const size = (full: number, short: number): number => (quick ? short : full);
  const bad = size(10, 2);
  return {
    servers: TYPHAS.map((i) => typhas.address(i)),
    tls: typhas.tls,
    syncer: "felix",
    namePrefix: "load",
    light: size(280, 20),
    verifying: size(12, 3),
    bad: { "slow-reader": bad, "black-hole": bad, garbage: 2 * bad, "half-open": 2 * bad, flood: size(4, 1) },
    storm: size(60, 5),
    stormEveryMs: 3000,
    dialRate: 100,
    ackEveryMs: 1000,
    slowBytesPerSecond: 1000,
  };
}

/**
 * Injects faults into Typha processes under load and checks that every client converges to the contents of etcd.
 *
 * ```
 *   etcd <─ FaultProxy ─ 3 bulrush-typha processes <─mTLS─┬─ bulrush-sync-load processes
 *          (partition)   (SIGKILL, SIGTERM, SIGSTOP)      └─ local clients: one pinned to each Typha, others roaming
 * ```
 * Keys are created, updated and deleted during faults; a quick run creates and deletes them only between faults. Names
 * are never reused, so a deletion of a key that exists in etcd is always spurious.
 */
export const typhaChaosProcesses: Scenario = {
  name: "typha-chaos-processes",
  summary: "Clients converge while Typha processes under load are killed, stopped, paused and partitioned from etcd",
  needsKube: true,
  async run({ quick, seed, steps = quick ? 2 : 60, progress }) {
    // Creating the test network brings up the loopback device, which is down in a new namespace.
    new LabNetwork();
    const workDir = tempDirectory();
    const random = seededRandom(seed);
    const pick = <T>(items: readonly T[]): T => items[Math.floor(random() * items.length)] as T;
    const clock = systemClock({ keepAlive: true });
    const store = await EtcdSets.start();
    const proxies = await Promise.all(TYPHAS.map(() => store.proxy()));
    const datastore = (index: number): Readonly<Record<string, string>> => ({
      DATASTORE_TYPE: "etcdv3",
      ETCD_ENDPOINTS: must(proxies[index], "a proxy").url,
    });
    const typhas = new TyphaProcesses(workDir, datastore, {
      TYPHA_SERVERPINGINTERVALSECS: "2",
      TYPHA_SERVERPONGTIMEOUTSECS: "10",
      TYPHA_STALEAFTERSECS: STALE_SECS,
    });
    const sets = new SetModel(store);
    const names: string[] = [];
    let version = 0;
    const add = async (): Promise<void> => {
      const name = `set-${version}`;
      await sets.set(name, version++);
      names.push(name);
    };
    const change = (): Promise<void> => sets.set(pick(names), ++version);
    const remove = (): Promise<void> =>
      sets.delete(must(names.splice(Math.floor(random() * names.length), 1)[0], "a name"));
    /** Writes random changes until the signal is aborted. Resolves after the last write completes. */
    const write = async (end: AbortSignal): Promise<void> => {
      while (!end.aborted) {
        await pick(quick ? [change] : [add, remove, change, change])();
        await new Promise((resolve) => setTimeout(resolve, CHANGE_MS));
      }
    };
    const tls = await must(tlsFromParameters(typhas.tls), "TLS")();
    const createClient = (name: string, replicas: readonly number[]): FleetClient =>
      new FleetClient({
        name,
        servers: () => replicas.map((i) => typhas.address(i)),
        tls,
        clock,
        random: testRandom,
        exists: (path) => store.has(path.slice(PATH_PREFIX.length)),
      });
    const pinned = TYPHAS.map((i) => createClient(`pinned-${i}`, [i]));
    const roaming = Array.from({ length: quick ? 3 : 8 }, (_, i) => createClient(`roaming-${i}`, TYPHAS));
    const clients = [...pinned, ...roaming];
    const allConverged = (): boolean => {
      typhas.assertRunning();
      return clients.every(
        (peer) => peer.isInSync && peer.client.state().phase === "streaming" && sets.matchesClient(peer),
      );
    };
    /**
     * Waits until all local clients are in sync and match etcd. On timeout, throws an error that lists the lagging
     * clients.
     */
    const waitForConvergence = async (): Promise<void> => {
      await waitFor(allConverged, { timeoutMs: WAIT_MS }).catch((error: unknown) => {
        const lagging = clients.flatMap((peer, i) => {
          const { phase, status, lastError, serverName } = peer.client.state();
          const hasConverged = peer.isInSync && phase === "streaming" && sets.matchesClient(peer);
          return hasConverged
            ? []
            : [`client ${i}: ${phase}, server ${serverName ?? "none"}, ${status}, ${lastError?.code ?? "no error"}`];
        });
        throw new Error(`Clients did not converge within ${WAIT_MS} ms: ${lagging.join("; ")}`, { cause: error });
      });
    };
    const plan = loadPlan(quick, typhas);
    const verifier = new VerifyingClient({ name: "verifier", plan, tls, clock, random: testRandom });
    const verifierState = (): string | undefined => Object.keys(verifier.stats().states)[0];
    const abort = new AbortController();
    const counts: Record<string, number> = { SIGKILL: 0, SIGTERM: 0, freeze: 0, cut: 0, stale: 0 };
    const wrongDeletes = (): number => clients.reduce((sum, peer) => sum + peer.wrongDeletes, 0);
    /**
     * Number of keys that the load generator's verifying clients saw deleted and re-created, as of their last report.
     */
    let flaps = 0;
    let peakMB = 0;
    const sampleMemory = async (): Promise<void> => {
      peakMB = Math.max(peakMB, ...(await typhas.residentMB()));
    };

    const actions = ["SIGKILL", "cut", "SIGTERM", "SIGKILL", "freeze", "cut", "stale"] as const;
    const injectFault = async (step: number): Promise<void> => {
      const index = pick(TYPHAS);
      // Run the faults in order first, so that a quick run covers a kill and a partition. Then pick them at random.
      const action = actions[step - 1] ?? pick(actions);
      counts[action] = (counts[action] ?? 0) + 1;
      await sampleMemory();
      if (action === "cut" || action === "stale") {
        const proxy = must(proxies[index], "a proxy");
        await typhas.readiness(index, true);
        proxy.blackHole();
        // A "stale" partition lasts until Typha reports not ready. A "cut" partition ends before Typha detects it.
        if (action === "stale") await typhas.readiness(index, false);
        else await new Promise((resolve) => setTimeout(resolve, PARTITION_MS));
        proxy.restore();
        return;
      }
      if (action === "freeze") {
        typhas.freeze(index);
        await new Promise((resolve) => setTimeout(resolve, FREEZE_MS));
        typhas.thaw(index);
        return;
      }
      const code = await typhas.stop(index, action);
      if (action === "SIGTERM" && code !== 0) throw new Error(`Typha ${index} exited with code ${code} after SIGTERM`);
      await waitFor(() => pinned[index]?.client.state().phase !== "streaming", { timeoutMs: WAIT_MS });
      typhas.start(index);
    };

    try {
      await writeMany(quick ? 200 : 2000, add);
      for (const i of TYPHAS) typhas.start(i);
      const load = runLoad({
        plan,
        processes: quick ? 1 : 2,
        program: join(REPOSITORY, "e2e/src/load/main.ts"),
        seconds: 86_400,
        settleSeconds: WAIT_MS / 1000,
        // The load generator's clients can agree with each other before the last change arrives, so compare them with a
        // reference client that starts after the last write.
        isSettled: ({ verifying }) => verifying.state === verifierState(),
        signal: abort.signal,
        onProgress: ({ verifying }) => (flaps = verifying.flaps),
      });
      let failure: Error | undefined;
      load.catch((error: unknown) => (failure = error as Error));
      for (let step = 1; step <= steps; step++) {
        await waitForConvergence();
        if (quick) {
          for (let i = 0; i < 5; i++) await pick([add, remove])();
          await waitForConvergence();
        }
        const end = new AbortController();
        const written = write(end.signal);
        written.catch((error: unknown) => (failure = error as Error));
        try {
          await injectFault(step);
          await waitFor(() => pinned.every((peer) => peer.client.state().phase === "streaming"), {
            timeoutMs: WAIT_MS,
          });
        } finally {
          end.abort();
          await written.catch(() => {});
        }
        if (failure !== undefined) throw failure;
        progress(
          `step ${step} of ${steps}: ${JSON.stringify(counts)}, ${wrongDeletes()} spurious deletions, ${flaps} flaps`,
        );
      }
      await waitForConvergence();
      await sampleMemory();
      // A client that starts after the last write can only receive the final state.
      verifier.start();
      await waitFor(() => verifier.stats().inSync === 1, { timeoutMs: WAIT_MS });
      abort.abort();
      const figures = await load;
      if (figures.problems.length > 0) throw new Error(figures.problems.join("\n"));
      if (figures.verifying.state !== verifierState())
        throw new Error("The verifying clients' state differs from etcd");
      if (wrongDeletes() > 0) throw new Error(`Clients deleted ${wrongDeletes()} keys that still exist`);
      if (peakMB > MAX_PEAK_MB)
        throw new Error(`A Typha used ${peakMB} MB of resident memory; the limit is ${MAX_PEAK_MB} MB`);
      const { latencyMs, dials } = figures;
      return {
        clients: plan.light + plan.verifying + clients.length,
        keys: names.length,
        steps,
        wrongDeletes: wrongDeletes(),
        peakMB,
        dials,
        p50Ms: latencyMs.p50 ?? "none",
        p99Ms: latencyMs.p99 ?? "none",
        ...counts,
      };
    } finally {
      abort.abort();
      await Promise.all([verifier.stop(), ...clients.map((peer) => peer.client.stop())]);
      await typhas.stopAll();
      for (const proxy of proxies) proxy.close();
      await store.stop();
    }
  },
};
