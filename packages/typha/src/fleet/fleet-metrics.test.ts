import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { SHADOW_AGENT_INFO } from "@bulrush/proto";
import type { FleetState, FleetView } from "@bulrush/proto/admin";
import { createMetrics } from "@bulrush/runtime";
import { ManualClock } from "@bulrush/testkit";
import { registerFleetMetrics } from "./fleet-metrics.ts";

function start(nodes: string[]) {
  const clock = new ManualClock(0);
  const metrics = createMetrics();
  const clients = [{ hostname: "ok" }, { hostname: "slow" }, { hostname: "shadow", info: SHADOW_AGENT_INFO }].map(
    (client) => ({ syncer: "felix", info: "", ...client }),
  );
  const state = { nodes, taintedNodes: ["new"], replicas: [{ value: { clients } }] } as unknown as FleetState;
  const agents = { expected: nodes.length, connected: 2, missing: 4, unknown: 0, lagging: 1 };
  const view = { agents, problems: [{ kind: "AgentLagging", subject: "slow" }] } as unknown as FleetView;
  const peer = { requests: 0, isHung: false };
  const fleet = {
    view: async () => view,
    state() {
      peer.requests++;
      return peer.isHung ? new Promise<never>(() => {}) : Promise.resolve(state);
    },
  };
  registerFleetMetrics(metrics, { clock, fleet, isUnreachable: (node) => node === "off" });
  const scrape = async () => (await metrics.text()).match(/(?<=^bulrush_typha_node_agent_problem)\S+/gm) ?? [];
  return { clock, peer, scrape };
}

test("tells a running node without an agent from a powered-off, new, shadow and lagging one", async () => {
  const { scrape } = start(["dead", "new", "off", "ok", "shadow", "slow"]);
  assert.deepEqual(await scrape(), [
    '{node="dead",reason="missing"}',
    '{node="new",reason="new"}',
    '{node="off",reason="unreachable"}',
    '{node="shadow",reason="shadow"}',
    '{node="slow",reason="lagging"}',
  ]);
});

test("at 5,000 nodes, names 100 missing ones, polls once a minute, and survives a hung peer", async () => {
  const { clock, peer, scrape } = start(Array.from({ length: 5000 }, (_, index) => `node-${index}`));
  assert.equal(peer.requests, 0);
  const first = await scrape();
  assert.equal(first.filter((labels) => labels.includes("missing")).length, 100);
  await clock.advance(59_000);
  await scrape();
  assert.equal(peer.requests, 1);

  peer.isHung = true;
  await clock.advance(1000);
  const pending = scrape();
  await setImmediate();
  await clock.advance(1000);
  assert.deepEqual(await pending, first);
  assert.deepEqual(await scrape(), first);
  assert.equal(peer.requests, 2);
});
