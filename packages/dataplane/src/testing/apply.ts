import type { Log } from "../api/handle.ts";
import { zeroCounters } from "../api/status.ts";
import { ApplyContext } from "../core/reconciler.ts";
import type { Kernel } from "../kernel/kernel.ts";

/** Runs `step` with a fresh context on the given parts of a kernel, and returns the context with its log messages. */
export function runApply(
  kernel: Partial<Kernel>,
  step: (context: ApplyContext) => unknown,
  nowMs = 0,
): ApplyContext & { readonly logs: readonly string[] } {
  const logs: string[] = [];
  const log: Log = (_level, message) => logs.push(message);
  const context = new ApplyContext({ kernel: partialKernel(kernel), counters: zeroCounters(), log }, nowMs);
  step(context);
  return Object.assign(context, { logs });
}

/** Returns a kernel for code under test that uses only the given parts. */
export function partialKernel(parts: Partial<Kernel>): Kernel {
  return parts as Kernel;
}
