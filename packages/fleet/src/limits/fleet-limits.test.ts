import assert from "node:assert/strict";
import { test } from "node:test";
import type { FleetView } from "@bulrush/proto/admin";
import { explainBounds } from "./explain-limit.ts";
import { type FleetLimits, fleetLimits } from "./fleet-limits.ts";

const SILENT = { name: "silent", report: null };

function replica(name: string, streams: number, upper = 100): object {
  const balance = { typhas: 2, nodes: 10, settings: { lower: 1, syncerTypes: 1, countedTypes: 1 } };
  return {
    name,
    report: { streams, status: { ready: true, startedAt: name, balance, connections: { limit: upper } } },
  };
}

function limitsOf(...typhas: readonly object[]): FleetLimits {
  const limits = fleetLimits({ typhas } as FleetView);
  return typeof limits === "string" ? assert.fail(limits) : limits;
}

test("while a replica is silent, the connections are those that are seen, and at least one per node", () => {
  assert.equal(limitsOf(replica("a", 61), replica("b", 1), SILENT).inputs.connections, 62);
  assert.equal(limitsOf(replica("a", 3), replica("b", 3), SILENT).inputs.connections, 10);
  assert.equal(limitsOf(replica("a", 3), replica("b", 3)).inputs.connections, 6);
});

test("explainBounds() names a replica whose bounds differ", () => {
  const explain = ({ inputs, typhas }: FleetLimits): string => explainBounds(inputs, typhas);
  assert.match(explain(limitsOf(replica("a", 1), replica("b", 1), SILENT)), /^1 to 100; only the upper/);
  assert.match(explain(limitsOf(replica("a", 1, 7), replica("b", 1))), /^1 to 100, but 1 to 7 on a;/);
});
