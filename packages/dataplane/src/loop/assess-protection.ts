import type { Interfaces } from "../manager/interfaces.ts";
import type { Protection } from "../protection/protection.ts";
import { proxyModeProblems } from "../protection/proxy-mode.ts";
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
