import { must, systemClock } from "@bulrush/base";
import type { TLSMaterial } from "@bulrush/sync-client";
import { BadClient } from "./bad-client.ts";
import { Dialer } from "./dialer.ts";
import { FrameDecoder } from "./frame-decoder.ts";
import { mergeVerifyingStats, VerifyingClient, EMPTY_VERIFYING_STATS } from "./verifying-client.ts";
import { LightClient } from "./light-client.ts";
import { BAD_BEHAVIORS, type LoadPlan } from "./load-plan.ts";
import { type LoadReport, LoadRecord } from "./load-record.ts";

const TICK_MS = 100;
/**
 * Maximum number of state-verifying load test clients that sync at once. With more, the clients would starve each other
 * of CPU and the server would disconnect them.
 */
const MAX_CONCURRENT_SYNCS = 6;

/** Runs all clients of one worker process. */
export class LoadWorker {
  readonly #plan: LoadPlan;
  readonly #random: () => number;
  readonly #record: LoadRecord = new LoadRecord();
  readonly #light: readonly LightClient[];
  readonly #verifying: readonly VerifyingClient[];
  readonly #bad: readonly BadClient[];
  readonly #waitingVerifying: VerifyingClient[];
  readonly #timer: NodeJS.Timeout;
  #faultsStopped = false;
  /** Token bucket for new connections, refilled at `dialRate` tokens per second. */
  #dialBudget = 0;
  #lastTickMs = Date.now();
  #lastAckMs = 0;
  #lastStormMs = Date.now();

  /** Starts the clients immediately. They run until `stop` is called. */
  constructor(plan: LoadPlan, tls: TLSMaterial | undefined, random: () => number) {
    this.#plan = plan;
    this.#random = random;
    const { namePrefix, servers, syncer, slowBytesPerSecond, scopedNodes = [] } = plan;
    const scoped = scopedNodes.length > 0;
    const prefix = (i: number): string =>
      scoped ? `${scopedNodes[i % scopedNodes.length]}/${namePrefix}` : namePrefix;
    const record = this.#record;
    const shared = { dialer: new Dialer(tls), decoder: new FrameDecoder(), syncer, random, record };
    const clock = systemClock({ keepAlive: true });
    const createMany = <T>(count: number, make: (index: number) => T): T[] =>
      Array.from({ length: count }, (_, i) => make(i));
    this.#light = createMany(
      plan.light,
      (i) => new LightClient({ ...shared, name: `${prefix(i)}-light-${i}`, scoped, servers, firstServer: i }),
    );
    this.#verifying = createMany(
      plan.verifying,
      (i) => new VerifyingClient({ name: `${prefix(0)}-verifying-${i}`, scoped, plan, tls, clock, random }),
    );
    this.#waitingVerifying = [...this.#verifying];
    this.#bad = BAD_BEHAVIORS.flatMap((behavior) =>
      createMany(plan.bad[behavior], (i) => {
        const server = must(servers[i % servers.length], "a server");
        return new BadClient({
          ...shared,
          behavior,
          name: `${namePrefix}-${behavior}-${i}`,
          server,
          slowBytesPerSecond,
        });
      }),
    );
    for (const client of this.#light) client.start();
    this.#timer = setInterval(() => this.#tick(Date.now()), TICK_MS);
    this.#tick(Date.now());
  }

  /** Stops reconnect storms and misbehaving clients. */
  stopFaults(): void {
    this.#faultsStopped = true;
    for (const client of this.#bad) client.stop();
  }

  report(): LoadReport {
    const { latency, connect, messages, kvs, bytes, gaps, dials, disconnects, badDisconnects } = this.#record;
    const { user, system } = process.cpuUsage();
    return {
      inSync: this.#light.filter(({ isInSync }) => isInSync).length,
      latency: latency.export(),
      connect: connect.export(),
      messages,
      kvs,
      bytes,
      gaps,
      dials,
      disconnects,
      badDisconnects,
      verifying: this.#verifying.reduce(
        (sum, client) => mergeVerifyingStats(sum, client.stats()),
        EMPTY_VERIFYING_STATS,
      ),
      cpuMs: (user + system) / 1000,
      rssMB: process.memoryUsage.rss() / 1e6,
    };
  }

  async stop(): Promise<void> {
    clearInterval(this.#timer);
    for (const client of [...this.#light, ...this.#bad]) client.stop();
    await Promise.all(this.#verifying.map((client) => client.stop()));
  }

  #tick(nowMs: number): void {
    const { dialRate, ackEveryMs, stormEveryMs, storm } = this.#plan;
    // Rate-limit connection attempts. Unused attempts accumulate for at most one second, which limits bursts.
    this.#dialBudget =
      dialRate === 0
        ? Number.POSITIVE_INFINITY
        : Math.min(Math.max(1, dialRate), this.#dialBudget + ((nowMs - this.#lastTickMs) / 1000) * dialRate);
    this.#lastTickMs = nowMs;
    for (const client of [...this.#light, ...(this.#faultsStopped ? [] : this.#bad)])
      if (client.tick(nowMs, this.#dialBudget >= 1)) this.#dialBudget--;
    while (this.#dialBudget >= 1 && this.#waitingVerifying.length > 0 && this.#countSyncing() < MAX_CONCURRENT_SYNCS) {
      this.#dialBudget--;
      this.#waitingVerifying.pop()?.start();
    }
    if (ackEveryMs > 0 && nowMs - this.#lastAckMs >= ackEveryMs) {
      this.#lastAckMs = nowMs;
      for (const client of this.#light) client.ack();
    }
    if (storm > 0 && !this.#faultsStopped && nowMs - this.#lastStormMs >= stormEveryMs) {
      this.#lastStormMs = nowMs;
      this.#dropClients(storm);
    }
  }

  /** Counts the verifying clients that have started but are not in sync. */
  #countSyncing(): number {
    const waiting = new Set(this.#waitingVerifying);
    return this.#verifying.filter((client) => !waiting.has(client) && !client.isInSync).length;
  }

  /** Disconnects `count` consecutive light clients, simulating a rack failure. */
  #dropClients(count: number): void {
    const first = Math.floor(this.#random() * this.#light.length);
    for (let i = 0; i < Math.min(count, this.#light.length); i++) this.#light[(first + i) % this.#light.length]?.drop();
  }
}
