import assert from "node:assert/strict";
import { test } from "node:test";
import { type LimitsData, parseLimits, tunedLimits, tuneLimit } from "./limit-settings.ts";

const CHART = { lower: "400", upper: "10000", connectionsPerNode: "0", dropIntervalSeconds: "1" };

for (const [data, message] of [
  [{ upper: "many" }, /^upper is "many", expected a whole number from 1 to/],
  [{ upper: "" }, /^upper is ""/],
  [{ lower: "0" }, /^lower is "0"/],
  [{ lower: "1.5" }, /^lower is "1.5"/],
  [{ connectionsPerNode: "17" }, /from 0 to 16$/],
  [{ dropIntervalSeconds: "0" }, /expected a number from 0.02 to 150$/],
  [{ upper: "399" }, /^The lower limit of 400 is above the upper limit of 399$/],
] as const)
  test(`parseLimits() refuses ${JSON.stringify(data)}`, () =>
    assert.match(parseLimits({ ...CHART, ...data }) as string, message));

test("parseLimits() accepts equal bounds, fractions of a second and the keys of other versions", () => {
  assert.deepEqual(parseLimits({ lower: "7", upper: "7\n", dropIntervalSeconds: "0.5", future: "x" }), {
    lower: 7,
    upper: 7,
    connectionsPerNode: 0,
    dropIntervalSeconds: 0.5,
  });
});

test("a tuned value applies until the chart changes the same value, and not again if the chart changes it back", () => {
  const tuned = { ...CHART, ...tuneLimit(CHART, "upper", "500") };
  const expect = (changes: LimitsData, upper: number): void => {
    assert.partialDeepStrictEqual(parseLimits({ ...tuned, ...changes }), { upper });
    assert.deepEqual(tunedLimits({ ...tuned, ...changes }), upper === 500 ? ["upper"] : []);
  };
  expect({}, 500);
  expect({ lower: "100", "lower.revision": "2" }, 500);
  expect({ upper: "2000" }, 2000);
  expect({ upper: "10000", "upper.revision": "3" }, 10_000);
  expect(tuneLimit(tuned, "upper", undefined), 10_000);
  expect(tuneLimit(tuned, "upper", "10000"), 10_000);
});
