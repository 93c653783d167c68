import assert from "node:assert/strict";
import { must } from "@bulrush/base";
import type { RecordSite } from "./site.ts";

/** The API server rounds a pod's creation time down to a second, and a pod is created before it runs. */
const SLACK_PER_POD_MS = 3000;

interface Facts {
  /** When the first manager was started. */
  readonly startedMs: number;
  /** When the agents were stopped for good. */
  readonly untilMs: number;
  /** Bounds of the pods' running time while their agent was stopped. */
  readonly blind: { readonly leastMs: number; readonly mostMs: number };
}

function expectWithin(subject: string, value: number, least: number, most: number): void {
  assert.ok(least <= value && value <= most, `${subject} is ${value}, expected ${least} to ${most}`);
}

/**
 * Compares the coverage with the ledger. Only the time without an agent may be lost: the agents hold their flows while
 * the manager is away. Returns the observed share.
 */
export async function expectCoverage(site: RecordSite, { startedMs, untilMs, blind }: Facts): Promise<number> {
  const { ledger, namespace } = site;
  const { coverage, toMs } = must((await site.query())[0], "a running manager");
  const { fromMs, runningMs, observedMs } = must(
    coverage?.find((each) => each.namespace === namespace),
    `the coverage of ${namespace}`,
  );
  const firstPod = must(ledger.pods[0], "a pod");
  expectWithin("The start of the record", fromMs, startedMs - SLACK_PER_POD_MS, firstPod.startMs + SLACK_PER_POD_MS);

  const slackMs = ledger.pods.length * SLACK_PER_POD_MS;
  // No manager has seen the pods that came and went during the outage.
  const seen = ledger.pods.filter(({ mayBeUnknown }) => !mayBeUnknown);
  const leastMs = ledger.runningMs(fromMs, untilMs, seen);
  const longest = ledger.pods.map((pod) => ({ ...pod, endMs: pod.foundMissingMs ?? pod.endMs ?? toMs }));
  const mostMs = ledger.runningMs(fromMs, toMs, longest);
  expectWithin("The running time", runningMs, leastMs - seen.length * 1000, mostMs + slackMs);

  const stoppedMs = ledger.runningMs(untilMs, toMs);
  const mostLostMs = blind.mostMs + stoppedMs + site.pods.size * SLACK_PER_POD_MS;
  expectWithin("The unobserved time", runningMs - observedMs, 0.8 * blind.leastMs, mostLostMs);
  return Math.floor((1000 * observedMs) / runningMs) / 1000;
}
