import assert from "node:assert/strict";
import { test } from "node:test";
import { type Coverage, missingCoverage } from "./faults.ts";

const ALL: Coverage = {
  cutWatches: 1,
  restarts: 1,
  compactions: 1,
  expiredWatches: 1,
  expiredContinuations: 1,
  lists: 1,
  namespacesDeleted: 1,
};

test("missingCoverage() reports each counter that is zero or NaN", () => {
  assert.deepEqual(missingCoverage(ALL), []);
  for (const name of Object.keys(ALL) as (keyof Coverage)[]) {
    assert.deepEqual(missingCoverage({ ...ALL, [name]: 0 }), [name]);
    assert.deepEqual(missingCoverage({ ...ALL, [name]: Number.NaN }), [name]);
  }
});
