import { seededRandom } from "@bulrush/base";
import type { SyncClient } from "@bulrush/sync-client";
import { ClusterFixture } from "../../harness/cluster/cluster-fixture.ts";
import { SoakChurn } from "./churn.ts";
import { sampleCluster, formatSamples, type SoakRow } from "./sample.ts";
import { memoryGrowth } from "../../harness/memory-growth.ts";
import { gridResources } from "../../harness/oracles/cluster-policy-cases.ts";
import { spreadPods } from "../cluster.ts";
import type { Scenario } from "../scenario.ts";

const NODES = ["host-a", "host-b", "host-c"] as const;
const CLIENTS = 20;
/** Tolerated growth in file descriptors, for retries and for an API server connection pool that is still growing. */
const SPARE_DESCRIPTORS = 12;
const MAX_RESIDENT_MB = 700;
const KERNEL_COUNTS = ["chains", "rules", "sets", "elements", "routes"] as const;
/** Tolerated growth in neighbor entries, because the kernel adds and expires dynamic entries. */
const SPARE_NEIGHBORS = 12;

/** Describes a resource leak or backlog relative to the baseline sample. Returns undefined if there is none. */
function findLeak(baseline: SoakRow, current: SoakRow): string | undefined {
  for (const field of KERNEL_COUNTS)
    if (current[field] !== baseline[field])
      return `${current.process}: ${field} ${baseline[field] ?? "-"}, now ${current[field] ?? "-"}`;
  if (current.descriptors > baseline.descriptors + SPARE_DESCRIPTORS)
    return `${current.process}: descriptors ${baseline.descriptors}, now ${current.descriptors}`;
  if ((current.neighbors ?? 0) > (baseline.neighbors ?? 0) + SPARE_NEIGHBORS)
    return `${current.process}: neighbors ${baseline.neighbors ?? 0}, now ${current.neighbors ?? 0}`;
  if ((current.queued ?? 0) > 0) return `${current.process}: ${current.queued ?? 0} sequences are queued`;
  return undefined;
}

/**
 * Runs cycles of churn and restores the initial resources after each cycle. Resource usage must then return to the
 * level measured after the first cycle.
 */
export const soak: Scenario = {
  name: "soak",
  summary: "Memory, file descriptors, kernel objects and queues stay flat under churn of pods, policies and clients",
  needsKube: true,
  async run({ quick, seed, minutes = 10, progress }) {
    const durationMs = quick ? 5000 : minutes * 60_000;
    const cycleMs = quick ? 3000 : Math.min(60_000, Math.max(10_000, durationMs / 12));
    const random = seededRandom(seed);
    const fixture = await ClusterFixture.create(NODES);
    const clients: SyncClient[] = [];
    const samples: (readonly [string, readonly SoakRow[]])[] = [];
    let dials = 0;
    try {
      await fixture.start(2);
      const base = spreadPods(gridResources());
      const churn = new SoakChurn(random, NODES);
      const dial = async (): Promise<void> => {
        clients.push(fixture.startClient(`soak-${dials++}`));
      };
      /**
       * Restores the initial datastore contents, waits for process resource usage to return to baseline, and records
       * it.
       */
      const restoreAndSample = async (label: string): Promise<void> => {
        await Promise.all(clients.splice(0).map((client) => client.stop()));
        await fixture.sync(base);
        let rows: readonly SoakRow[] = [];
        await fixture.until(`minute ${label}: resource usage returns to the baseline`, async () => {
          rows = await sampleCluster(fixture);
          const streams = rows.reduce((sum, row) => sum + (row.streams ?? 0), 0);
          const expected = NODES.length + fixture.typhas.length;
          if (streams !== expected) return `${streams} streams, expected ${expected}`;
          const [, baseline] = samples[0] ?? [];
          return (
            baseline && rows.map((row, i) => findLeak(baseline[i] ?? row, row)).find((reason) => reason !== undefined)
          );
        });
        samples.push([label, rows]);
      };
      const cycle = async (): Promise<void> => {
        for (const endMs = performance.now() + cycleMs; performance.now() < endMs; ) {
          await fixture.write([...base, ...churn.step()]);
          if (clients.length >= CLIENTS) await clients.shift()?.stop();
          await dial();
        }
      };
      await fixture.sync(base);
      // Warm up first, so that the baseline includes compiled code, buffers and API server connections.
      await cycle();
      await restoreAndSample("0");
      const startMs = performance.now();
      while (performance.now() - startMs < durationMs) {
        await cycle();
        await restoreAndSample(`${((performance.now() - startMs) / 60_000).toFixed(1)}`);
        progress(formatSamples(samples.slice(-1)));
      }
      progress(formatSamples(samples));
      const peakMB = Math.max(...samples.flatMap(([, rows]) => rows.map(({ residentMB }) => residentMB)));
      if (peakMB > MAX_RESIDENT_MB)
        throw new Error(`A process used ${peakMB} MB of resident memory; the limit is ${MAX_RESIDENT_MB} MB`);
      for (const [i, { process }] of (samples[0]?.[1] ?? []).entries()) {
        const resident = samples.map(([, rows]) => ({ heapBytes: 0, rssBytes: (rows[i]?.residentMB ?? 0) << 20 }));
        const growth = memoryGrowth(resident);
        if (growth !== undefined) throw new Error(`${process}: ${growth}\n${formatSamples(samples)}`);
      }
      return { cycles: samples.length - 1, changes: churn.changes, dials, mostResidentMB: peakMB };
    } finally {
      await Promise.all(clients.map((client) => client.stop()));
      await fixture.stop();
    }
  },
};
