import assert from "node:assert/strict";
import { test } from "node:test";
import { createMetrics } from "@bulrush/runtime";
import { createServerMetrics } from "../server/server-metrics.ts";
import { createBalancerMetrics } from "./balancer-metrics.ts";

test("counts shed connections in typha_connections_dropped and by reason", async () => {
  const registry = createMetrics();
  const metrics = createBalancerMetrics(registry, createServerMetrics(registry).dropped);
  metrics.setLimit(804, 7, 1000);
  for (const reason of ["limit", "imbalance", "imbalance"] as const) metrics.shed(reason);
  metrics.setStuck(true);
  metrics.setReconnected(3);
  const lines = new Set((await registry.text()).split("\n"));
  for (const line of [
    "typha_connections_dropped 3",
    'bulrush_typha_connections_shed{reason="limit"} 1',
    'bulrush_typha_connections_shed{reason="imbalance"} 2',
    "bulrush_typha_connection_limit 804",
    "bulrush_typha_ready_servers 7",
    "bulrush_typha_nodes 1000",
    "bulrush_typha_over_limit_without_capacity 1",
    "bulrush_typha_shed_reconnected 3",
  ])
    assert.ok(lines.has(line), line);
  metrics.setLimit(10_000, undefined, undefined);
  metrics.setStuck(false);
  const later = new Set((await registry.text()).split("\n"));
  for (const line of [
    "bulrush_typha_ready_servers -1",
    "bulrush_typha_nodes -1",
    "bulrush_typha_over_limit_without_capacity 0",
  ])
    assert.ok(later.has(line), line);
});
