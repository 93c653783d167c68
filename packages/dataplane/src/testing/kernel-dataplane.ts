import assert from "node:assert/strict";
import { systemClock } from "@bulrush/base";
import type { ToDataplane } from "@bulrush/proto";
import { testRandom } from "@bulrush/testkit";
import { FlowBatchReader, type ObservedFlow } from "../api/flow-record.ts";
import type { DataplaneHandle, DataplaneInputs } from "../api/handle.ts";
import { openHostKernel } from "../kernel/host-kernel.ts";
import type { Kernel } from "../kernel/kernel.ts";
import { BASE_CHAIN_NAMES, isOwnTable } from "../kernel/nftables/tables.ts";
import { createDataplane } from "../loop/dataplane.ts";
import type { DataplaneStatus } from "../api/status.ts";
import { testConfig } from "./config.ts";
import { assertNamedDrop } from "./named-drops.ts";
import { type KernelOption, withoutOptions } from "./smaller-kernel.ts";

/** A dataplane that runs in the test's thread and programs the test's network namespace. */
export interface KernelDataplane {
  readonly kernel: Kernel;
  /** Flow log records received so far. */
  readonly flows: ObservedFlow[];
  /** Messages of the warnings logged so far. */
  readonly warnings: string[];
  /** Messages of all log entries so far. */
  readonly logs: string[];
  /** Returns the latest dataplane status. */
  readonly status: () => DataplaneStatus | undefined;
  /** Sends messages and waits until their rules and sets are in the kernel. Rejects after a fatal dataplane error. */
  readonly send: (...messages: readonly ToDataplane[]) => Promise<void>;
  readonly setInputs: (inputs: Partial<DataplaneInputs>) => void;
  readonly stop: () => Promise<void>;
}

/** Starts a dataplane that finds the kernel built without `missingOptions`. */
export function startKernelDataplane(
  settings: Readonly<Record<string, string>> = {},
  missingOptions: readonly KernelOption[] = [],
): KernelDataplane {
  const kernel = openHostKernel();
  // Every kernel test thereby checks all tables that it makes the dataplane write.
  const nft: Kernel["nft"] = {
    ...kernel.nft,
    run(transaction, options) {
      for (const operation of transaction.operations)
        if (operation.kind === "add-rule" && isOwnTable(operation.table.name))
          assertNamedDrop(operation.table, operation.chain, operation.rule);
      kernel.nft.run(transaction, options);
      for (const operation of transaction.operations)
        if (operation.kind === "add-chain" && operation.base !== undefined && isOwnTable(operation.table.name))
          assert.ok(BASE_CHAIN_NAMES.includes(operation.chain), `Add ${operation.chain} to BASE_CHAIN_NAMES`);
    },
  };
  const flows: ObservedFlow[] = [];
  const batches = new FlowBatchReader((flow) => flow);
  const warnings: string[] = [];
  const logs: string[] = [];
  let status: DataplaneStatus | undefined;
  let sequence = 0;
  const waiters = new Map<number, () => void>();
  const fatal = Promise.withResolvers<never>();
  const dataplane: DataplaneHandle = createDataplane({
    config: testConfig({ FlowLogsLocalReporter: "Enabled", ...settings }),
    kernel: { ...kernel, nft: withoutOptions(nft, missingOptions) },
    clock: systemClock({ keepAlive: true }),
    random: testRandom,
    events: {
      onApplied: (appliedSequence) => {
        for (const [target, resolve] of waiters) if (appliedSequence >= target) resolve();
      },
      onStatus: (next) => {
        status = next;
      },
      onFlows: (batch) => batches.read(batch, (flow, counts) => flows.push({ ...flow, ...counts })),
      onLog: (level, message) => {
        logs.push(message);
        if (level === "warn") warnings.push(message);
      },
      onFatal: (error) => {
        fatal.reject(error);
        // Throw the fatal dataplane error, so that the test file fails even if no send() is pending.
        assert.fail(error);
      },
    },
  });
  return {
    kernel,
    flows,
    warnings,
    logs,
    status: () => status,
    setInputs: (inputs) => dataplane.setInputs?.(inputs),
    async send(...messages) {
      const target = ++sequence;
      const applied = new Promise<void>((resolve) => waiters.set(target, resolve));
      await Promise.race([fatal.promise, dataplane.send(messages)]);
      dataplane.mark(target);
      await Promise.race([fatal.promise, applied]);
      waiters.delete(target);
    },
    async stop() {
      await dataplane.stop();
      kernel.close();
    },
  };
}
