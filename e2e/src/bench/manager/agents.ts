/** Simulates a fleet's agents with the agent's own spool, uploader and client. Only the traffic is generated. */
import { createPrivateKey } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { FlowUploader, ManagerClient, Spool } from "@bulrush/agent/testing";
import { must, seededRandom, systemClock } from "@bulrush/base";
import { loadFelixConfig } from "@bulrush/config";
import { BUCKET_MS, floorTo, MAX_REPEAT_DELAY_MS, type UploadedFlow } from "@bulrush/proto/flows";
import { recordingLogger, tempDirectory } from "@bulrush/testkit";
import type { KubeFiles } from "../../harness/kube/kube-files.ts";
import { agentTlsEnv, type TlsFiles } from "../../harness/tls.ts";
import { paced } from "../processes/testbed.ts";
import { tokenOf } from "../processes/token.ts";
import { nodeName } from "../processes/workload.ts";
import { CONNECTIONS_PER_POD, type SimulatedFleet } from "./fleet.ts";

/** A flow is at least this old when it is uploaded. */
export const FLOW_AGE_MS = 5000;
export const RECUR_MS = 30_000;
/** The agents start to poll at even intervals within this time, which spreads their heartbeats as in a real fleet. */
export const RAMP_UP_MS = 55_000;
const RETRY = { afterMs: 1000, attempts: 200 } as const;

/**
 * A spool whose connections recur every 30 seconds. It adds them only when the uploader asks for them, because holding
 * and scanning the totals of 5,000 nodes in one process would take more CPU than the manager does.
 */
class RecurringSpool extends Spool {
  /** From when the uploader sees that repeats are waiting. */
  activeFromMs = Infinity;
  readonly #flowsAt: (firstMs: number, lastMs: number) => UploadedFlow[];
  readonly #flowCount: number;
  #lastMs = 0;

  constructor(flowsAt: (firstMs: number, lastMs: number) => UploadedFlow[], flowCount: number) {
    super();
    this.#flowsAt = flowsAt;
    this.#flowCount = flowCount;
  }

  override get size(): number {
    return Date.now() >= this.activeFromMs ? this.#flowCount : 0;
  }

  override flush(): void {
    const latestMs = Date.now() - FLOW_AGE_MS;
    const times = Array.from({ length: MAX_REPEAT_DELAY_MS / RECUR_MS }, (_, i) => latestMs - i * RECUR_MS);
    if (this.size > 0) this.connectAt(times.filter((ms) => ms > this.#lastMs).reverse());
    super.flush();
  }

  /** Makes every connection once at each of these ascending times. */
  connectAt(times: readonly number[]): void {
    for (const inBucket of Map.groupBy(times, (ms) => floorTo(ms, BUCKET_MS)).values()) {
      const count = inBucket.length;
      this.#lastMs = Math.max(...inBucket);
      for (const [index, flow] of this.#flowsAt(Math.min(...inBucket), this.#lastMs).entries())
        this.add(String(index), { ...flow, count, answered: flow.answered * count });
    }
  }
}

interface SimulatedAgent {
  readonly spool: RecurringSpool;
  readonly uploader: FlowUploader;
  readonly client: ManagerClient;
}

export class Agents {
  /** The milliseconds that each upload with repeats took. */
  readonly repeatDurations: number[] = [];
  readonly #fleet: SimulatedFleet;
  readonly #agents: readonly SimulatedAgent[];

  /** @param startMs When the agents begin to record. */
  constructor(fleet: SimulatedFleet, port: number, tls: TlsFiles, kube: KubeFiles, startMs: number) {
    this.#fleet = fleet;
    const key = createPrivateKey(readFileSync(kube.serviceAccountKey));
    const tokens = tempDirectory();
    const env = { ...agentTlsEnv(tls), FELIX_MANAGERADDR: `127.0.0.1:${port}` };
    const config = loadFelixConfig({ env }).values;
    const runtime = { clock: systemClock(), random: seededRandom(1), logger: recordingLogger() };
    const flowCount = (fleet.pods / fleet.size.nodes) * CONNECTIONS_PER_POD;
    this.#agents = Array.from({ length: fleet.size.nodes }, (_, number) => {
      const node = nodeName(number);
      writeFileSync(join(tokens, node), tokenOf(key, "bulrush-manager", node));
      const client = new ManagerClient({
        ...runtime,
        env,
        config: { ...config, ManagerTokenFile: join(tokens, node) },
      });
      const spool = new RecurringSpool((firstMs, lastMs) => fleet.flowsOf(number, firstMs, lastMs), flowCount);
      const uploader = new FlowUploader({
        ...runtime,
        node,
        spool,
        client: { isExpected: true, upload: this.#timed(client) },
        progress: { coveredMs: startMs, pending: undefined },
        trustedResolvers: () => [],
        beforeTake: () => Promise.resolve(),
      });
      return { spool, uploader, client };
    });
  }

  /** The number of attempts that failed, and that their agents had to repeat. */
  get errors(): number {
    return this.#agents.reduce((sum, { uploader }) => sum + uploader.errors, 0);
  }

  /** Uploads one connection of each of a node's flows, or none. Resolves after the commit. */
  async upload(number: number, hasFlows: boolean): Promise<void> {
    const { spool, uploader } = must(this.#agents[number], "a node");
    if (hasFlows) spool.connectAt([Date.now() - FLOW_AGE_MS]);
    for (let attempt = 0; attempt < RETRY.attempts; attempt++) {
      await uploader.flush();
      if (!uploader.isFailing) break;
      await sleep(RETRY.afterMs);
    }
    if (uploader.isFailing || spool.dropped > 0)
      throw new Error(`An upload failed: ${uploader.notice?.message ?? spool.gaps.list()[0]?.message}`);
  }

  /** Lets each uploader decide when to upload, until the signal aborts. Their first repeats are spread over `spreadMs`. */
  async run(spreadMs: number, signal: AbortSignal): Promise<void> {
    const startMs = Date.now();
    const count = this.#agents.length;
    const order = this.#agents.map((_, i) => must(this.#agents[this.#fleet.scatteredNode(i)], "an agent"));
    for (const [i, { spool }] of order.entries()) spool.activeFromMs = startMs + (i * spreadMs) / count;
    const rampUpMs = Math.min(RAMP_UP_MS, spreadMs);
    const slices = 50;
    for await (const tick of paced(Infinity, slices)) {
      if (signal.aborted) return;
      const started = Math.min(count, (count * (Date.now() - startMs)) / rampUpMs);
      for (let i = tick % slices; i < started; i += slices) order[i]?.uploader.poll(MAX_REPEAT_DELAY_MS);
    }
  }

  close(): void {
    for (const { client } of this.#agents) client.close();
  }

  #timed(client: ManagerClient): ManagerClient["upload"] {
    return async (body, hasRepeats) => {
      const startMs = performance.now();
      const result = await client.upload(body, hasRepeats);
      if (hasRepeats) this.repeatDurations.push(performance.now() - startMs);
      return result;
    };
  }
}
