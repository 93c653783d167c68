import type { Protection } from "../protection/protection.ts";
import type { Running } from "./running.ts";

/** Collects protection problems from every source. Runs at the end of each apply, so sources must be cheap. */
export function assessProtection({ programmer, state }: Running): Protection {
  const pods = state.attachments.assess(programmer.isSupported(state.ruleset.pods.bridgeTable));
  return {
    workloads: pods.workloads,
    problems: [...pods.problems],
  };
}
