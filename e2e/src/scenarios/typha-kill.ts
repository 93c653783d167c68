import { waitFor } from "@bulrush/testkit";
import {
  checkTraffic,
  nftGeneration,
  startGuardedTraffic,
  startGuardedSession,
} from "../harness/lab/guarded-fixture.ts";
import type { Scenario } from "./scenario.ts";

const HOSTS = ["host-a", "host-b"] as const;
/**
 * Longest tolerated pause in allowed traffic. It is generous because the traffic generator stalls on a loaded machine.
 */
const MAX_GAP_MS = 5000;

export const typhaKill: Scenario = {
  name: "typha-kill",
  summary: "Agents keep enforcing policy while Typha is killed, and reconnect without rewriting the ruleset",
  async run({ quick, progress }) {
    const rounds = quick ? 2 : 10;
    const session = await startGuardedSession();
    let longestGapMs = 0;
    try {
      const traffic = await startGuardedTraffic(session);
      const before = HOSTS.map((host) => nftGeneration(session, host));
      for (let round = 1; round <= rounds; round++) {
        traffic.reset();
        await session.cluster.typha.stop("SIGKILL");
        await waitFor(() => traffic.report().every(({ sent }) => sent > 30));
        for (const host of HOSTS)
          if (!session.cluster.agent(host).isRunning)
            throw new Error(`${session.cluster.logs()}\nThe agent on ${host} exited when Typha was killed`);
        session.cluster.startTypha();
        await session.refresh();
        const result = checkTraffic(traffic.report(), "During the Typha outage and restart", MAX_GAP_MS);
        longestGapMs = Math.max(longestGapMs, result.longestGapMs);
        const after = HOSTS.map((host) => nftGeneration(session, host));
        if (after.join() !== before.join())
          throw new Error(
            `A reconnect changed the nftables ruleset: generations ${before.join(", ")} became ${after.join(", ")}`,
          );
        progress(`round ${round} of ${rounds}: agents reconnected, longest pause ${longestGapMs} ms`);
      }
      await traffic.stop();
    } finally {
      await session.stop();
    }
    return { rounds, leaked: 0, longestGapMs, kernelWrites: 0 };
  },
};
