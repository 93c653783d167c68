import assert from "node:assert/strict";
import { systemClock } from "@bulrush/base";
import type { ToDataplane } from "@bulrush/proto";
import { testRandom } from "@bulrush/testkit";
import type { FlowRecord } from "../api/flow-record.ts";
import type { DataplaneHandle } from "../api/handle.ts";
import { openHostKernel } from "../kernel/host-kernel.ts";
import type { Kernel } from "../kernel/kernel.ts";
import { createDataplane } from "../loop/dataplane.ts";
import type { DataplaneStatus } from "../api/status.ts";
import { testConfig } from "./config.ts";

/** A dataplane on the kernel of the test's own namespace, in the test's thread. */
export interface KernelDataplane {
  readonly kernel: Kernel;
  /** What the flow log has told. */
  readonly flows: FlowRecord[];
  /** As last told. */
  readonly status: () => DataplaneStatus | undefined;
  /** Sends messages and waits until their rules and sets are in the kernel. Rejects after a fatal dataplane error. */
  readonly send: (...messages: readonly ToDataplane[]) => Promise<void>;
  readonly stop: () => Promise<void>;
}

export function startKernelDataplane(settings: Readonly<Record<string, string>> = {}): KernelDataplane {
  const kernel = openHostKernel();
  const flows: FlowRecord[] = [];
  let status: DataplaneStatus | undefined;
  let sequence = 0;
  const waiting = new Map<number, () => void>();
  const fatal = Promise.withResolvers<never>();
  const dataplane: DataplaneHandle = createDataplane({
    config: testConfig(settings),
    kernel,
    clock: systemClock({ keepAlive: true }),
    random: testRandom,
    events: {
      onApplied: (done) => {
        for (const [wanted, resolve] of waiting) if (done >= wanted) resolve();
      },
      onStatus: (next) => {
        status = next;
      },
      onFlows: (batch) => flows.push(...batch.flows),
      onFatal: (error) => {
        fatal.reject(error);
        // Also fails the file when no send() is waiting.
        assert.fail(error);
      },
    },
  });
  return {
    kernel,
    flows,
    status: () => status,
    async send(...messages) {
      const wanted = ++sequence;
      const applied = new Promise<void>((resolve) => waiting.set(wanted, resolve));
      await Promise.race([fatal.promise, dataplane.send(messages)]);
      dataplane.mark(wanted);
      await Promise.race([fatal.promise, applied]);
      waiting.delete(wanted);
    },
    async stop() {
      await dataplane.stop();
      kernel.close();
    },
  };
}
