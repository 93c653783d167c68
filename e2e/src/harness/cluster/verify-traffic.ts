import type { Traffic } from "../lab/traffic.ts";
import { checkTraffic } from "../lab/guarded-fixture.ts";
import type { ClusterFixture } from "./cluster-fixture.ts";

/**
 * Checks that every allowed flow still works and that no denied packet has passed, then resets the counters.
 *
 * @returns The longest pause of an allowed flow in milliseconds. It depends on machine load, so it is only reported.
 */
export async function verifyTraffic(fixture: ClusterFixture, traffic: Traffic, phase: string): Promise<number> {
  const before = new Map(traffic.report().map(({ name, delivered }) => [name, delivered]));
  await fixture.until(
    `${phase}: traffic flows`,
    () =>
      traffic
        .report()
        .find(({ name, delivered, sent }) => (name.startsWith("friend") ? delivered === before.get(name) : sent === 0))
        ?.name,
  );
  const { longestGapMs } = checkTraffic(traffic.report(), phase, Number.POSITIVE_INFINITY);
  traffic.reset();
  return Math.round(longestGapMs);
}
