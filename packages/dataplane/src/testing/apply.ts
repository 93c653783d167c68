import type { Log } from "../api/handle.ts";
import { zeroCounters } from "../api/status.ts";
import { ApplyContext } from "../core/reconciler.ts";
import type { Kernel } from "../kernel/kernel.ts";

/** Runs `step` with a new ApplyContext backed by a partial Kernel. Returns the context and the logged messages. */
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

/** Casts a partial Kernel to the full type. The code under test must use only the members in `parts`. */
export function partialKernel(parts: Partial<Kernel>): Kernel {
  return parts as Kernel;
}
