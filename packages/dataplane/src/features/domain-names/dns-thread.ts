import { Worker } from "node:worker_threads";
import { messageOf } from "@bulrush/base";
import type { QueueLosses } from "@bulrush/netlink";
import type { InspectorConfig, InspectionReport } from "./inspector.ts";
import { BEST_EFFORT_QUEUE, DNS_QUEUE } from "./queue-table.ts";
import type { ScopeUpdate } from "./scope.ts";

export type ToDnsThread = ScopeUpdate | "processed" | "stop";
export type FromDnsThread = InspectionReport | QueueLosses | "updated";

/** Runs an `Inspector` on the DNS queues, in a worker thread. */
export class DnsThread {
  /** Resolves when the thread has ended, with the reason if it failed. */
  readonly exited: Promise<string | undefined>;
  readonly #worker: Worker;
  readonly #waiters: (() => void)[] = [];
  #hasExited = false;

  constructor(
    { DNSAllowedInternalNetworks, DNSMinimumTTL, marks }: InspectorConfig,
    onReport: (report: InspectionReport) => void,
    onLoss?: (losses: QueueLosses) => void,
  ) {
    // The worker script has the same extension as this file: .ts in a checkout, .js in a build.
    const entry = new URL(import.meta.url.endsWith(".ts") ? "./dns-worker.ts" : "./dns-worker.js", import.meta.url);
    const worker = (this.#worker = new Worker(entry, {
      workerData: {
        config: { DNSAllowedInternalNetworks, DNSMinimumTTL, marks },
        queueNumbers: { main: DNS_QUEUE, bestEffort: BEST_EFFORT_QUEUE },
      },
      name: "dns",
      // V8 collects garbage instead of growing the thread's young generation beyond this size.
      resourceLimits: { maxYoungGenerationSizeMb: 6 },
      // Native calls open and close the sockets, so Node's file descriptor tracking would be inaccurate.
      trackUnmanagedFds: false,
    }));
    worker.on("message", (message: FromDnsThread) => {
      if (message === "updated") return this.#waiters.shift()?.();
      if ("flushed" in message) return onLoss?.(message);
      onReport(message);
      this.#post("processed");
    });
    let failure: string | undefined;
    worker.on("error", (error) => (failure = messageOf(error)));
    this.exited = new Promise((resolve) =>
      worker.on("exit", () => {
        this.#hasExited = true;
        resolve(failure);
        for (const waiter of this.#waiters.splice(0)) waiter();
      }),
    );
  }

  /** Resolves once the thread uses the update, or has ended. */
  async update(update: ScopeUpdate): Promise<void> {
    this.#post(update);
    if (!this.#hasExited) await new Promise<void>((resolve) => this.#waiters.push(resolve));
  }

  /** Releases the waiting packets, and resolves after the last report. */
  async stop(): Promise<void> {
    this.#post("stop");
    await this.exited;
  }

  #post(message: ToDnsThread): void {
    this.#worker.postMessage(message);
  }
}
