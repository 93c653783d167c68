import assert from "node:assert/strict";
import { test } from "node:test";
import { bucketRates } from "./rates.ts";

test("the record's first bucket starts with the record, even if an agent reported older flows", () => {
  const answer = { buckets: [0, 300_000, 600_000], fromMs: 299_000, recordStartMs: 302_000, toMs: 700_000 };
  const periods = bucketRates(answer, []).map(({ fromMs, toMs }) => `${fromMs / 1000}-${toMs / 1000}`);
  assert.deepEqual(periods, ["0-300", "302-600", "600-900"]);
});
