import assert from "node:assert/strict";
import { test } from "node:test";
import { nearestName } from "./nearest-name.ts";

const NAMES = ["HealthPort", "HealthHost", "ServerPort", "MaxConnectionsUpperLimit", "CAFile"];

test("nearestName() prefers swapped letters to two other edits", () => {
  assert.equal(nearestName("shop/wbe", ["shop/db", "shop/web", "shop/job"]), "shop/web");
});

test("nearestName() suggests the closest candidate for a misspelled name", () => {
  const rows: readonly [written: string, want: string | undefined][] = [
    ["HEALTH_PORT", "HealthPort"],
    ["healthprot", "HealthPort"],
    ["HealtHost", "HealthHost"],
    ["MAXCONNECTIONSUPERLIMITS", "MaxConnectionsUpperLimit"],
    ["server-port", "ServerPort"],
    ["CaFil", "CAFile"],
    ["DEBUGGING", undefined],
    ["x", undefined],
  ];
  for (const [input, want] of rows) assert.equal(nearestName(input, NAMES), want, input);
});
