import type { Interfaces } from "../kernel/interfaces.ts";
import type { Protection } from "../api/protection.ts";
import { proxyModeProblems } from "../features/protection/proxy-mode.ts";
import type { Running } from "./running.ts";

/** Collects protection problems from every source. Runs at the end of each apply, so sources must be cheap. */
export function assessProtection({ forwarding, programmer, state }: Running, interfaces: Interfaces): Protection {
  const pods = state.attachments.assess(programmer.isSupported(state.ruleset.pods.bridgeTable));
  return {
    workloads: pods.workloads,
    problems: [
      ...pods.problems,
      ...proxyModeProblems(interfaces),
      ...forwarding.problems(),
      ...state.tunnelCheck.problems(),
    ],
  };
}
