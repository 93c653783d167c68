/** The load that the `processes` and `scale` benchmarks put on one Typha: many clients, and pod churn. */
import { setPriority } from "node:os";
import { join } from "node:path";
import { must, seededRandom } from "@bulrush/base";
import { waitFor } from "@bulrush/testkit";
import { execa } from "execa";
import { clientTlsParameters } from "../../harness/tls.ts";
import type { ClientsCommand, ClientsPlan, ClientsSummary } from "./clients.ts";
import { KernelLatency } from "./kernel-latency.ts";
import type { Stack } from "./stack.ts";
import { CHURN_GROUP, churnOrder, paced, type BenchTestbed } from "./testbed.ts";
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
const WAIT = { timeoutMs: 120_000, intervalMs: 200 } as const;

/** The numbers of the first `count` nodes after the measured one. A cluster with fewer nodes gives all of them. */
export function otherNodes({ workload }: BenchTestbed, count: number): number[] {
  return Array.from({ length: Math.min(count, workload.size.nodes - 1) }, (_, i) => i + 1);
}

/** The earlier release's Typha serves only its agent. */
export function acceptsLightClients({ name }: Stack): boolean {
  return name !== "earlier";
}

/**
 * The command that starts the clients at each priority. `idle` yields the cores at once to the measured processes. On
 * saturated cores it can starve the clients until Typha disconnects them, whereas `low` leaves them a small share.
 */
const PRIORITY_COMMANDS = {
  normal: ["chrt", "--other", "0"],
  low: ["nice", "--adjustment=10"],
  idle: ["chrt", "--idle", "0"],
} as const;

type Priority = keyof typeof PRIORITY_COMMANDS;

/** A process whose clients read the streams of other nodes from a stack's Typha, and store nothing. */
export class LightClients {
  readonly #child;

  /** @param priority Below `normal`, the clients are only load, and connect one by one. */
  constructor({ kube }: BenchTestbed, stack: Stack, nodes: readonly number[], priority: Priority) {
    const plan: ClientsPlan = {
      isCalico: stack.name === "calico",
      port: stack.syncPort,
      tls: clientTlsParameters(stack.tls.client),
      keyFile: kube.files.serviceAccountKey,
      hostnames: nodes.map(nodeName),
      dialIntervalMs: priority === "normal" ? 0 : 20,
    };
    const node = [process.execPath, "--conditions=bulrush-source", join(import.meta.dirname, "clients.ts")];
    const options = { ipc: true, stderr: "inherit", reject: false } as const;
    this.#child = execa(options)`${PRIORITY_COMMANDS[priority]} ${node} ${JSON.stringify(plan)}`;
  }

  /** Sets the nice value of the clients' main thread. */
  setPriority(nice: number): void {
    setPriority(must(this.#child.pid, "the clients' process"), nice);
  }

  /** Runs a command, whether or not the clients get in sync. Throws if a client has missed a change. */
  async attempt(command: ClientsCommand): Promise<ClientsSummary> {
    const [reply] = await Promise.all([this.#child.getOneMessage(), this.#child.sendMessage(command)]);
    const summary = reply as unknown as ClientsSummary;
    if (summary.gaps > 0) throw new Error(`${summary.gaps} deltas were out of sequence`);
    return summary;
  }

  /** Like {@link attempt}, but also throws unless all clients get in sync. */
  async run(command: ClientsCommand): Promise<ClientsSummary> {
    const summary = await this.attempt(command);
    if (summary.unsynced > 0) throw new Error(`${summary.unsynced} clients are not in sync after "${command}"`);
    return summary;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.#child;
  }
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
  readonly #testbed: BenchTestbed;
  readonly #stack: Stack;
  readonly #perSecond: number;
  readonly #random = seededRandom(1);
  readonly #sampled: Generator<Pod, never>;
  readonly #unsampled: Generator<Pod, never>;

  constructor(testbed: BenchTestbed, stack: Stack, pods: readonly Pod[], eventsPerSecond: number) {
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
