import assert from "node:assert/strict";
import { test } from "node:test";
import { checkLimits } from "./quiet-machine.ts";
import { InconclusiveError } from "./scenario.ts";

test("limits pass or fail only on a quiet machine", () => {
  checkLimits(0.1, { slow: false }, {});
  assert.throws(() => checkLimits(0.1, { slow: true, large: false }, {}), { message: "slow" });
  for (const slow of [false, true]) assert.throws(() => checkLimits(1, { slow }, {}), InconclusiveError);
});
