import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { connectionLimit } from "./connection-limit.ts";
import { forecastLimit } from "./limit-forecast.ts";

const DEFAULTS = { syncerTypes: 4, lower: 400, upper: 10_000 } as const;

test("forecastLimit() returns the mean and ratio for typical cluster sizes", () => {
  const table: readonly [typhas: number, nodes: number, mean: number, ratio: number][] = [
    [2, 50, 100, 4],
    [3, 100, 133, 3],
    [3, 200, 267, 1.81],
    [7, 1000, 571, 1.41],
    [20, 3600, 720, 1.27],
  ];
  for (const [typhas, nodes, mean, ratio] of table) {
    const forecast = forecastLimit({ typhas, nodes, ...DEFAULTS });
    assert.equal(Math.round(forecast.mean ?? 0), mean);
    assert.ok(Math.abs((forecast.ratio ?? 0) - ratio) < 0.006, `${forecast.ratio} is not ${ratio}`);
  }
});

const rows: readonly [
  title: string,
  inputs: Omit<Parameters<typeof forecastLimit>[0], "syncerTypes" | "lower" | "upper"> &
    Partial<Parameters<typeof forecastLimit>[0]>,
  codes: readonly string[],
][] = [
  ["two replicas", { typhas: 2, nodes: 1000 }, []],
  ["a lower limit that fits all connections", { typhas: 3, nodes: 100 }, []],
  ["a well-sized deployment", { typhas: 7, nodes: 1000 }, []],
  ["a single replica", { typhas: 1, nodes: 1000 }, []],
  ["no replicas", { typhas: 0, nodes: 0 }, []],
  ["no nodes", { typhas: 3, nodes: 0 }, []],
  [
    "more connections than the formula assumes",
    { typhas: 20, nodes: 2000, syncerTypes: 3, lower: 1, connections: 8000 },
    [],
  ],
  ["an upper limit below the mean", { typhas: 3, nodes: 1000, upper: 1000 }, ["rejects"]],
  [
    "an upper limit without headroom for a replica failure",
    { typhas: 3, nodes: 1000, upper: 1500 },
    ["drops-healthy-without-one"],
  ],
  ["a lower limit above the upper limit", { typhas: 7, nodes: 1000, lower: 900, upper: 800 }, ["lower-above-upper"]],
  ["fewer connections than the limit", { typhas: 7, nodes: 1000, connections: 800 }, []],
];
for (const [title, inputs, codes] of rows) {
  test(`forecastLimit() reports ${codes.join() || "no warning"} for ${title}`, () => {
    assert.deepEqual(
      forecastLimit({ ...DEFAULTS, ...inputs }).warnings.map(({ code }) => code),
      codes,
    );
  });
}

test("forecastLimit() returns the same limit as connectionLimit()", () => {
  const small = fc.integer({ min: 1, max: 10_000 });
  const inputs = fc.record({
    typhas: fc.nat(50),
    nodes: fc.nat(20_000),
    syncerTypes: fc.nat(8),
    lower: small,
    upper: small,
  });
  fc.assert(
    fc.property(inputs, (all) => {
      const { limit, reason } = forecastLimit(all);
      assert.deepEqual({ limit, reason }, connectionLimit(all));
    }),
  );
});
