import assert from "node:assert/strict";
import { test } from "node:test";
import { memoryGrowth } from "./memory-growth.ts";

const MIB = 1 << 20;

function samples(
  heap: readonly number[],
  rss: readonly number[] = heap.map(() => 200),
): Parameters<typeof memoryGrowth>[0] {
  return heap.map((mib, i) => ({ heapBytes: mib * MIB, rssBytes: (rss[i] ?? 200) * MIB }));
}

const CASES: readonly [title: string, samples: Parameters<typeof memoryGrowth>[0], grew?: RegExp][] = [
  ["constant usage", samples([30, 30, 30, 30])],
  ["fluctuating usage", samples([30, 45, 28, 44, 31, 46])],
  ["a single spike at the end", samples([30, 30, 30, 30, 30, 30, 30, 30, 90])],
  ["an increase within the tolerance", samples([30, 35, 40])],
  ["a steady heap increase", samples([30, 33, 36, 39, 42, 45, 48, 51, 54]), /heapBytes grew from 34603008 to 53477376/],
  ["a large increase between only two samples", samples([30, 42]), /heapBytes/],
  ["a growing resident set with a constant heap", samples([30, 30, 30], [200, 250, 320]), /rssBytes/],
  ["a resident set increase within the tolerance", samples([30, 30, 30], [200, 240, 280])],
];
for (const [title, input, expected] of CASES) {
  test(`memoryGrowth() reports ${expected === undefined ? "no growth" : "growth"} for ${title}`, () => {
    const actual = memoryGrowth(input);
    if (expected === undefined) assert.equal(actual, undefined);
    else assert.match(actual ?? "", expected);
  });
}
