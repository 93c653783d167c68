import assert from "node:assert/strict";
import { test } from "node:test";
import type { ForecastInputs } from "@bulrush/fleet";
import { forecastSeries } from "./forecast-series.ts";
import { clippedMaximum } from "./series.ts";

const INPUTS: ForecastInputs = { typhas: 4, nodes: 300, lower: 400, upper: 10_000, syncerTypes: 1 };

function valuesAt(inputs: ForecastInputs, nodes: number): Record<string, number | undefined> {
  const series = forecastSeries(inputs, 3000);
  return Object.fromEntries(series.map(({ name, points }) => [name, points.find(({ x }) => x === nodes)?.y]));
}

test("forecastSeries() gives the limit and load with all replicas and with one lost", () => {
  // The limit is 1 + floor(1.2 * nodes / (typhas - 1)), and at least 400.
  assert.deepEqual(valuesAt(INPUTS, 3000), {
    Load: 750,
    Limit: 1201,
    "Load with one Typha lost": 1000,
    "Limit with one Typha lost": 1801,
  });
  assert.equal(valuesAt(INPUTS, 300)["Limit"], 400);
});

test("forecastSeries() scales the given connections with the node count", () => {
  assert.equal(valuesAt({ ...INPUTS, connections: 600 }, 3000)["Load"], 1500);
});

test("forecastSeries() does not plot the loss of the only replica", () => {
  assert.deepEqual(valuesAt({ ...INPUTS, typhas: 1 }, 3000), { Load: 3000, Limit: 10_000 });
});

test("clippedMaximum() leaves out a limit only if it would flatten the load", () => {
  assert.equal(clippedMaximum(forecastSeries(INPUTS, 3000)), undefined);
  assert.equal(clippedMaximum(forecastSeries(INPUTS, 12)), 5);
  // A lone Typha has the upper limit of 10,000. The limit of two Typhas reaches 961.
  assert.equal(clippedMaximum(forecastSeries({ ...INPUTS, typhas: 2 }, 800)), 1500);
});
