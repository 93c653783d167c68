import { waitFor } from "@bulrush/testkit";
import {
  checkTraffic,
  nftGeneration,
  startGuardedTraffic,
  startGuardedSession,
} from "../harness/lab/guarded-fixture.ts";
import type { Scenario } from "./scenario.ts";

/**
 * Longest tolerated pause in allowed traffic. It is generous because the traffic generator stalls on a loaded machine.
 */
const MAX_GAP_MS = 5000;

export const agentKill: Scenario = {
  name: "agent-kill",
  summary: "Policy stays enforced while agents are killed, and restarted agents do not rewrite the ruleset",
  async run({ quick, progress }) {
    const rounds = quick ? 2 : 10;
    const session = await startGuardedSession();
    let longestGapMs = 0;
    try {
      const traffic = await startGuardedTraffic(session);
      const observe = async (phase: string): Promise<void> => {
        await waitFor(() => traffic.report().every(({ sent }) => sent > 30));
        longestGapMs = Math.max(longestGapMs, checkTraffic(traffic.report(), phase, MAX_GAP_MS).longestGapMs);
      };
      for (let round = 1; round <= rounds; round++) {
        const before = ["host-a", "host-b"].map((host) => nftGeneration(session, host));
        traffic.reset();
        await Promise.all(["host-a", "host-b"].map((host) => session.cluster.agent(host).stop("SIGKILL")));
        // Check that the kernel keeps filtering new connections and datagrams while no agent runs.
        await observe("While the agents were down");
        traffic.reset();
        // In every second round, restart the agents without their saved state, as after a migration from Calico.
        const env = round % 2 === 0 ? { FELIX_STATEDIR: "none" } : {};
        for (const host of ["host-a", "host-b"]) session.cluster.startAgent(host, env);
        await session.refresh();
        await observe("While the agents restarted");
        const after = ["host-a", "host-b"].map((host) => nftGeneration(session, host));
        if (after.join() !== before.join())
          throw new Error(
            `The restart changed the nftables ruleset: generations ${before.join(", ")} became ${after.join(", ")}`,
          );
        progress(`round ${round} of ${rounds}: no packet leaked, longest pause ${longestGapMs} ms`);
      }
      await traffic.stop();
    } finally {
      await session.stop();
    }
    return { rounds, leaked: 0, longestGapMs, kernelWritesAtRestart: 0 };
  },
};
