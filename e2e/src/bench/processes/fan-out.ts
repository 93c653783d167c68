/** The load that the `processes` and `scale` benchmarks put on one Typha: many clients, and pod churn. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { seededRandom } from "@bulrush/base";
import { waitFor } from "@bulrush/testkit";
import { Program } from "../../harness/program.ts";
import { clientTlsParameters } from "../../harness/tls.ts";
import type { ClientsPlan, ClientsSummary } from "./clients.ts";
import { KernelLatency } from "./kernel-latency.ts";
import type { Stack } from "./stack.ts";
import { CHURN_GROUP, churnOrder, paced, type Testbed } from "./testbed.ts";
import { nodeName, type Pod } from "./workload.ts";

/** Includes the agent. */
export const CLIENTS = 250;
/**
 * One event in this many changes a pod that every node admits, so it goes to all clients and gives a latency sample.
 * The others change a random pod, which few nodes need.
 */
const EVENTS_PER_SAMPLE = 10;
/** Keeps the deletion and the recreation of a pod in order. */
const MAX_WRITES_IN_FLIGHT = CHURN_GROUP;
const WAIT = { timeoutMs: 300_000, intervalMs: 200 } as const;

/**
 * Connects all clients but the agent to a stack's Typha. They stand for other nodes with pods, so they run in the idle
 * scheduling class and yield the cores at once to the measured processes.
 *
 * Returns a function that stops them. It throws if a client has missed a change.
 */
export async function startLightClients(testbed: Testbed, stack: Stack): Promise<() => Promise<ClientsSummary>> {
  testbed.progress(`connecting ${CLIENTS - 1} more clients to ${stack.name}'s Typha`);
  const nodes = [...new Set(testbed.workload.pods.map(({ node }) => node))].filter((node) => node !== 0).map(nodeName);
  const plan: ClientsPlan = {
    isCalico: stack.name === "calico",
    port: stack.syncPort,
    tls: clientTlsParameters(stack.tls.client),
    // In the small cluster, several clients share a node.
    hostnames: Array.from({ length: CLIENTS - 1 }, (_, i) => nodes[i] ?? `${nodes[i % nodes.length]}/${i}`),
  };
  const main = join(import.meta.dirname, "clients.ts");
  const args = ["--idle", "0", process.execPath, "--conditions=bulrush-source", main, JSON.stringify(plan)];
  const logFile = "/run/light-clients.log";
  rmSync(logFile, { force: true });
  const program = new Program("chrt", { args, logFile });
  await waitFor("all clients are in sync", () => program.logTail(1) === "in sync", {
    ...program.whileRunning,
    ...WAIT,
  });
  return async () => {
    if ((await program.stop("SIGINT")) !== 0) throw new Error(`The light clients failed:\n${program.logTail()}`);
    return program.log().at(-1) as unknown as ClientsSummary;
  };
}

interface ChurnResult {
  readonly eventsPerSecond: number;
  /** The times in milliseconds from the start of a pod's write until the agent's kernel has the change. */
  readonly latencies: readonly number[];
  /** The percentage of the events that changed a set on the measured node. */
  readonly percentInScope: number;
}

/** Deletes and recreates remote pods at an even pace, and times the changes that reach the measured node's kernel. */
export class TimedChurn {
  readonly #testbed: Testbed;
  readonly #stack: Stack;
  readonly #perSecond: number;
  readonly #random = seededRandom(1);
  readonly #sampled: Generator<Pod, never>;
  readonly #unsampled: Generator<Pod, never>;

  constructor(testbed: Testbed, stack: Stack, pods: readonly Pod[], eventsPerSecond: number) {
    this.#testbed = testbed;
    this.#stack = stack;
    this.#perSecond = eventsPerSecond;
    const { admittedNamespace } = testbed.workload;
    this.#sampled = churnOrder(pods.filter(({ namespace }) => namespace === admittedNamespace));
    this.#unsampled = churnOrder(pods.filter(({ namespace }) => namespace !== admittedNamespace));
  }

  /**
   * Writes events and waits until the kernel has followed. A full event also rewrites the pod's EndpointSlice and IPAM
   * block. Calls `everySecond` meanwhile.
   */
  async run(kind: "pod" | "full", seconds: number, everySecond = (): void => {}): Promise<ChurnResult> {
    const [testbed, perSecond] = [this.#testbed, this.#perSecond];
    await using latency = new KernelLatency(this.#stack.host);
    const startMs = performance.now();
    const changed: Pod[] = [];
    const inFlight: Promise<void>[] = [];
    for await (const event of paced(seconds * perSecond, perSecond)) {
      if (event % perSecond === 0) everySecond();
      if (event % (10 * perSecond) === 0) testbed.progress(`${kind} events, ${event / perSecond} of ${seconds} s`);
      // Evenly spaced samples would always meet the dataplane's rate limit in the same phase.
      const isSample = this.#random() < 1 / EVENTS_PER_SAMPLE;
      const pod: Pod = (isSample ? this.#sampled : this.#unsampled).next().value;
      changed.push(pod);
      // A second change would cancel one that is still on its way.
      if (latency.pending.includes(pod.address))
        await waitFor(`the kernel has followed ${pod.address}`, () => !latency.pending.includes(pod.address), WAIT);
      const writes = testbed.workload.toggle(pod).slice(0, kind === "pod" ? 1 : undefined);
      if (isSample) latency.expect(pod.address, writes[0]?.[1] !== undefined);
      // A slow write must not delay the next ones, or the load would drop whenever the machine is busy.
      inFlight.push(testbed.write(writes));
      if (inFlight.length >= MAX_WRITES_IN_FLIGHT) await inFlight.shift();
    }
    await Promise.all(inFlight);
    const eventsPerSecond = (seconds * perSecond * 1000) / (performance.now() - startMs);
    await waitFor("the kernel has followed the churn", () => latency.pending.length === 0, WAIT);
    return { eventsPerSecond, latencies: latency.samples, percentInScope: latency.percentSeen(changed) };
  }
}
