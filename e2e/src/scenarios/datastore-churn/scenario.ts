import assert from "node:assert/strict";
import { seededRandom, sleep, systemClock } from "@bulrush/base";
import type { SyncerType } from "@bulrush/model";
import { Choices, FaultProxy, waitFor } from "@bulrush/testkit";
import { type Coverage, type Fault, FAULTS, type FaultContext, missingCoverage } from "./faults.ts";
import { freshList, type ExpectedState } from "./fresh-list.ts";
import { ChurnOracle } from "./oracle.ts";
import { memoryGrowth, type MemorySample } from "../../harness/memory-growth.ts";
import type { Counts } from "./objects.ts";
import { withRetries } from "./retry.ts";
import { SyncerProcess } from "./syncer-process.ts";
import { ChurnWriter } from "./writer.ts";
import { ApiProxy } from "../../harness/kube/api-proxy.ts";
import { KubernetesStore } from "../../harness/lab/kubernetes-store.ts";
import { LabNetwork } from "../../harness/lab/network.ts";
import type { Scenario, ScenarioFigures, ScenarioOptions } from "../scenario.ts";

const CLOCK = systemClock({ keepAlive: true });
const NEVER = new AbortController().signal;
const DEFAULT_MINUTES = 3;
/** Duration of undisturbed writes between two faults. */
const FAULT_INTERVAL_MS = { quick: 300, full: 4000 };
/** Number of faults between two convergence checks. */
const FAULTS_PER_CHECK = 4;
const CONVERGE_TIMEOUT_MS = 90_000;
/** Watch idle timeout. With the default of 90 s, recovering from black-holed connections would dominate a run. */
const WATCH_IDLE_MS = 15_000;

/** Object counts for a full run, including 300 policies across all policy kinds. */
const FULL_COUNTS: Counts = {
  Namespace: 200,
  ServiceAccount: 100,
  Pod: 2000,
  KubernetesNetworkPolicy: 120,
  NetworkPolicy: 80,
  GlobalNetworkPolicy: 60,
  StagedNetworkPolicy: 40,
  NetworkSet: 20,
  GlobalNetworkSet: 10,
  HostEndpoint: 20,
  Node: 20,
  Service: 30,
  EndpointSlice: 30,
  IPPool: 10,
  BGPPeer: 20,
  BGPFilter: 10,
  BlockAffinity: 40,
  IPAMBlock: 40,
  CalicoNodeStatus: 20,
};
const QUICK_COUNTS: Counts = {
  ...FULL_COUNTS,
  Namespace: 12,
  ServiceAccount: 8,
  Pod: 120,
  KubernetesNetworkPolicy: 12,
  NetworkPolicy: 8,
  GlobalNetworkPolicy: 6,
  StagedNetworkPolicy: 4,
  Node: 7,
  Service: 6,
  EndpointSlice: 6,
  BlockAffinity: 10,
  IPAMBlock: 10,
};

/** One syncer of each type. They share one driver, as in Typha. */
const SYNCERS: readonly SyncerType[] = ["felix", "tunnel-ip-allocation", "bgp", "node-status"];

/**
 * Resources for which the API server's watch cache is disabled, so that etcd compaction expires their watches and
 * lists.
 */
const UNCACHED = ["pods", "namespaces", "serviceaccounts", "networkpolicies.networking.k8s.io"];

/**
 * Writes random changes, injects faults, and checks the syncers against the write history and a fresh list.
 *
 * ```
 *   writer ──────────────────────────────────────────────────> kube-apiserver ─> etcd
 *     │ write history                                               ^   (kill, pause, compact)
 *     v                                                             │
 *   oracle <─ updates ─ syncer process ─> TCP proxy ─> HTTP proxy ──┘
 *                           (disconnect, black-hole)   (delay list pages, count 410 responses)
 * ```
 */
class Churn {
  readonly #options: ScenarioOptions;
  readonly #store: KubernetesStore;
  readonly #oracle: ChurnOracle;
  readonly #writer: ChurnWriter;
  readonly #syncers: SyncerProcess;
  readonly #faults: FaultContext;
  readonly #coverage: Coverage = {
    cutWatches: 0,
    restarts: 0,
    compactions: 0,
    expiredWatches: 0,
    expiredContinuations: 0,
    lists: 0,
    namespacesDeleted: 0,
  };
  readonly #memory: MemorySample[] = [];
  #settleMs = 0;
  #keys = 0;
  #faultCount = 0;

  private constructor(options: ScenarioOptions, store: KubernetesStore, tcpProxy: FaultProxy, proxy: ApiProxy) {
    const { seed, quick } = options;
    this.#options = options;
    this.#store = store;
    this.#oracle = new ChurnOracle(SYNCERS);
    this.#writer = new ChurnWriter({
      admin: store.server.admin,
      clock: CLOCK,
      choices: new Choices(seededRandom(seed)),
      oracle: this.#oracle,
      counts: quick ? QUICK_COUNTS : FULL_COUNTS,
    });
    this.#syncers = new SyncerProcess(
      {
        kubeconfig: store.server.kubeconfig,
        server: `https://127.0.0.1:${tcpProxy.port}`,
        watchIdleTimeoutMs: WATCH_IDLE_MS,
        seed,
        syncers: SYNCERS,
      },
      this.#oracle,
    );
    this.#faults = {
      server: store.server,
      tcpProxy,
      proxy,
      clock: CLOCK,
      waitForChanges: (count) => this.#waitForChanges(count),
    };
  }

  static async start(options: ScenarioOptions): Promise<Churn> {
    const store = await KubernetesStore.start({ uncached: UNCACHED });
    const { server } = store;
    await store.sync([]);
    const proxy = await ApiProxy.start({ url: server.url, files: server.files, maxPage: options.quick ? 25 : 100 });
    return new Churn(options, store, await FaultProxy.start(proxy.port), proxy);
  }

  async run(): Promise<ScenarioFigures> {
    const { quick, minutes = DEFAULT_MINUTES, seed, progress } = this.#options;
    const startMs = CLOCK.monotonicMs();
    await this.#writer.populate();
    progress(`${this.#writer.changes} objects created`);
    await this.#check();
    const order = FAULTS.filter(({ isLong = false }) => !(quick && isLong));
    const choices = new Choices(seededRandom(seed + 1));
    // Inject each fault once in order, then random faults until the time is up.
    for (let i = 0; i < order.length || (!quick && CLOCK.monotonicMs() - startMs < minutes * 60_000); i++) {
      await this.#inject(order[i] ?? choices.pick(order));
      if ((i + 1) % FAULTS_PER_CHECK === 0) await this.#check();
    }
    await this.#check();
    return this.#summarize();
  }

  async stop(): Promise<void> {
    await this.#syncers.stop();
    this.#faults.tcpProxy.close();
    this.#faults.proxy.stop();
    await this.#store.stop();
  }

  /** Injects a fault while the writer keeps making changes. */
  async #inject(fault: Fault): Promise<void> {
    const { quick, progress } = this.#options;
    let isDone = false;
    const writing = this.#write(() => isDone);
    await Promise.race([sleep(CLOCK, quick ? FAULT_INTERVAL_MS.quick : FAULT_INTERVAL_MS.full, NEVER), writing]);
    progress(`${this.#writer.changes} changes; ${fault.name}`);
    try {
      await Promise.race([fault.run(this.#faults, this.#coverage), writing]);
    } finally {
      isDone = true;
    }
    this.#faultCount++;
    await writing;
  }

  async #write(isDone: () => boolean): Promise<void> {
    while (!isDone()) {
      await this.#writer.writeBatch();
      this.#syncers.assertRunning();
    }
  }

  async #waitForChanges(count: number): Promise<void> {
    const expected = this.#writer.changes + count;
    await waitFor(`${count} changes`, () => this.#writer.changes >= expected);
  }

  /** Checks, with writes stopped, that every syncer converges to a fresh list and has emitted no invalid update. */
  async #check(): Promise<void> {
    const { seed, progress } = this.#options;
    const startMs = CLOCK.monotonicMs();
    const { admin } = this.#store.server;
    const expected = await withRetries(CLOCK, async () => freshList(admin, await this.#store.list()));
    while (this.#differences(expected).length > 0 && CLOCK.monotonicMs() - startMs < CONVERGE_TIMEOUT_MS) {
      this.#syncers.assertRunning();
      await sleep(CLOCK, 50, NEVER);
    }
    const settleMs = Math.round(CLOCK.monotonicMs() - startMs);
    this.#settleMs = Math.max(this.#settleMs, settleMs);
    this.#keys = SYNCERS.reduce((sum, type) => sum + expected[type].size, 0);
    const differences = this.#differences(expected);
    if (differences.length > 0) progress(JSON.stringify(await this.#syncers.report(), null, 1));
    assert.deepEqual(differences, [], `A syncer did not converge to the datastore's contents (seed ${seed})`);
    assert.deepEqual(
      this.#oracle.violations.slice(0, 10),
      [],
      `A syncer's updates contradict the write history (seed ${seed})`,
    );
    const memory = await this.#syncers.memory();
    this.#memory.push(memory);
    const mib = (bytes: number): string => (bytes / (1 << 20)).toFixed(1);
    progress(
      `converged in ${settleMs} ms: ${this.#keys} keys, heap ${mib(memory.heapBytes)} MiB, resident ${mib(memory.rssBytes)} MiB`,
    );
  }

  #differences(expected: ExpectedState): string[] {
    return SYNCERS.flatMap((type, index) => {
      const status = this.#oracle.statusOf(index);
      const found = this.#oracle.differences(index, expected[type]);
      return [...(status === "in-sync" ? [] : [`status is ${status ?? "unset"}`]), ...found].map(
        (line) => `${type}: ${line}`,
      );
    });
  }

  #summarize(): ScenarioFigures {
    const { seed } = this.#options;
    const { traffic } = this.#faults.proxy;
    const coverage: Coverage = {
      ...this.#coverage,
      expiredWatches: traffic.expiredWatches,
      expiredContinuations: traffic.expiredContinuations,
      lists: traffic.lists,
      namespacesDeleted: this.#writer.namespacesDeleted,
    };
    assert.deepEqual(missingCoverage(coverage), [], "The run is invalid because these events never occurred");
    // Skip the first memory sample, which was taken before the process warmed up.
    const samples = this.#memory.slice(1);
    assert.equal(memoryGrowth(samples), undefined, `The syncer process's memory kept growing (seed ${seed})`);
    return {
      seed,
      changes: this.#writer.changes,
      faults: this.#faultCount,
      keys: this.#keys,
      updates: SYNCERS.reduce((sum, _, index) => sum + this.#oracle.updateCount(index), 0),
      ...coverage,
      settleMs: this.#settleMs,
      heapBytes: samples.map(({ heapBytes }) => heapBytes).join(" "),
      rssBytes: samples.map(({ rssBytes }) => rssBytes).join(" "),
    };
  }
}

async function run(options: ScenarioOptions): Promise<ScenarioFigures> {
  options.progress(`seed ${options.seed}`);
  const network = new LabNetwork();
  const churn = await Churn.start(options);
  const figures = await churn.run();
  await churn.stop();
  network.close();
  return figures;
}

export const datastoreChurn: Scenario = {
  name: "datastore-churn",
  summary: "Syncers converge while a real API server is written to, killed and compacted",
  needsKube: true,
  run,
};
