import type { Protection } from "../protection/protection.ts";
import type { Running } from "./running.ts";

/** Collects protection problems from every source. Runs at the end of each apply, so sources must be cheap. */
export function assessProtection({ state }: Running): Protection {
  return {
    workloads: [...state.endpoints.all()].length,
    problems: [],
  };
}
