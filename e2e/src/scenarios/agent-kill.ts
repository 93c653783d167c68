import { waitFor } from "@bulrush/testkit";
import { checkTraffic, nftGeneration, startGuardedTraffic, startGuardedWorld } from "../harness/lab/guarded-fixture.ts";
import type { Scenario } from "./scenario.ts";

/** The traffic itself pauses where the machine does much else; that the kernel was not written to is looked at beside it. */
const MAX_GAP_MS = 5000;

export const agentKill: Scenario = {
  name: "agent-kill",
  summary: "agents killed during traffic: the kernel goes on; a restart adopts it without an unfiltered moment",
  async run({ quick, progress }) {
    const rounds = quick ? 2 : 10;
    const session = await startGuardedWorld();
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
        // New connections and datagrams keep coming while nobody is there: wait for a good number of them.
        await observe("While the agents were dead");
        traffic.reset();
        // Every other restart has no saved state, as on the first start after a migration from Calico.
        const env = round % 2 === 0 ? { FELIX_STATEDIR: "none" } : {};
        for (const host of ["host-a", "host-b"]) session.cluster.startAgent(host, env);
        await session.refresh();
        await observe("While the agents restarted");
        const after = ["host-a", "host-b"].map((host) => nftGeneration(session, host));
        if (after.join() !== before.join())
          throw new Error(
            `The restart wrote to nf_tables: generations ${before.join(", ")} became ${after.join(", ")}`,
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
