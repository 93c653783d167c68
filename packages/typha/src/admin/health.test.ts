import assert from "node:assert/strict";
import { test } from "node:test";
import { HealthAggregator } from "@bulrush/runtime";
import type { KindReport } from "@bulrush/datastore";
import { ManualClock } from "@bulrush/testkit";
import type { Pipeline } from "../pipeline/pipeline.ts";
import { TyphaHealth } from "./health.ts";

const KIND_PROBLEM = "Tier is not in sync: Cannot list (DATASTORE_UNAUTHORIZED, since 2026-11-30T12:00:00Z)";

/** Creates a TyphaHealth for one fake pipeline, which the test controls through `state`. */
function harness(staleAfterMs = 0) {
  const clock = new ManualClock(0);
  const health = new HealthAggregator(clock);
  const state = {
    problem: undefined as string | undefined,
    kindProblems: [] as string[],
    staleKinds: [] as string[],
    isReady: false,
    ages: [0, 0],
  };
  const kind = (name: KindReport["kind"], upstreamAgeMs = 0): KindReport => ({
    kind: name,
    status: "in-sync",
    upstreamAgeMs,
    keys: 0,
  });
  const pipeline = {
    type: "felix",
    status: "resync",
    cache: { onPublish: () => undefined },
    kindProblems: () => state.kindProblems,
    staleKinds: () => state.staleKinds,
    readiness: () => ({ ready: state.isReady, detail: ["pipeline detail", ...state.kindProblems].join("; ") }),
    kinds: () => [kind("Tier", state.ages[0]), kind("Node", state.ages[1])],
    upstreamAgeMs: () => Math.max(...state.ages),
  } as unknown as Pipeline;
  const typha = new TyphaHealth({
    health,
    clock,
    pipelines: [pipeline],
    staleAfterMs,
    datastoreProblem: () => state.problem,
    serverProblem: () => undefined,
    serverNotices: () => [],
    streams: () => 0,
  });
  typha.report();
  /** Advances the clock by one second and returns the readiness text of the felix cache. */
  const nextReadiness = async (): Promise<string | undefined> => {
    await clock.advance(1000);
    return /felix-cache +\S+ +live +((?:NOT )?READY.*|ready.*)/i
      .exec(health.summary().text)?.[1]
      ?.replaceAll(/ +/g, " ");
  };
  return { state, nextReadiness, close: () => typha.close() };
}

test("TyphaHealth reports degraded kinds together with a datastore-wide problem", async () => {
  const { state, nextReadiness, close } = harness();
  assert.equal(await nextReadiness(), "NOT READY pipeline detail");
  state.problem = "The datastore cannot be opened";
  assert.equal(await nextReadiness(), "NOT READY The datastore cannot be opened (since 1970-01-01T00:00:02Z)");
  // The reported start time of a datastore problem stays the same when its error message changes.
  state.problem = "The datastore is not initialized";
  state.kindProblems = [KIND_PROBLEM];
  assert.equal(
    await nextReadiness(),
    `NOT READY The datastore is not initialized (since 1970-01-01T00:00:02Z); ${KIND_PROBLEM}`,
  );
  state.problem = undefined;
  assert.equal(await nextReadiness(), `NOT READY pipeline detail; ${KIND_PROBLEM}`);
  close();
});

test("TyphaHealth lists the kinds whose last datastore response is too old", async () => {
  const { state, nextReadiness, close } = harness(120_000);
  state.isReady = true;
  state.ages = [120_000, 5000];
  assert.equal(await nextReadiness(), "ready pipeline detail");
  state.ages = [130_400, 5000];
  state.kindProblems = [KIND_PROBLEM];
  assert.equal(
    await nextReadiness(),
    `NOT READY stale: no response from the datastore for 130 s (kinds: Tier); ${KIND_PROBLEM}`,
  );
  close();
});

test("TyphaHealth is not ready while a watch is stale, even if the datastore responds", async () => {
  const { state, nextReadiness, close } = harness(120_000);
  state.isReady = true;
  state.staleKinds = ["Tier"];
  assert.equal(await nextReadiness(), "NOT READY stale: a watch has stopped delivering changes (kinds: Tier)");
  state.staleKinds = [];
  assert.equal(await nextReadiness(), "ready pipeline detail");
  close();
});
