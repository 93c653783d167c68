import { parseSelector } from "@bulrush/selector";
import { cpuMs, median } from "@bulrush/testkit/bench";
import { makeLabelSet } from "../src/labels/label-set.ts";
import { compileSelector, matches } from "../src/labels/match-node.ts";
import { checkOutput } from "./figure.ts";

const SELECTOR = "has(a) && b == 'c' && d in {'x','y'}";
const SAMPLES = 7;
const PARSES = 200_000;
const EVALUATIONS = 5_000_000;

/** Returns the median time in microseconds to parse a three-term selector. */
export function measureParse(): number {
  const sample = (): number => {
    const start = process.cpuUsage();
    let operators = 0;
    for (let i = 0; i < PARSES; i++) operators += parseSelector(SELECTOR).root.op;
    const time = cpuMs(start);
    checkOutput("operators of the parsed selectors", operators, PARSES * parseSelector(SELECTOR).root.op);
    return (time * 1000) / PARSES;
  };
  return median(Array.from({ length: SAMPLES }, sample));
}

/** Returns the median time in nanoseconds to evaluate a compiled three-term selector against eight labels. */
export function measureEvaluate(): number {
  const node = compileSelector(parseSelector(SELECTOR).root);
  const labels = new Map([
    ["a", "1"],
    ["b", "c"],
    ["d", "y"],
    ["one-in-10", "value-1"],
    ["one-in-11", "value-2"],
    ["one-in-20", "value-3"],
    ["one-in-30", "value-4"],
    ["zone", "z1"],
  ]);
  const item = { labels: makeLabelSet(labels), parents: [] };
  const sample = (): number => {
    const start = process.cpuUsage();
    let hits = 0;
    for (let i = 0; i < EVALUATIONS; i++) if (matches(node, item)) hits++;
    const time = cpuMs(start);
    checkOutput("matches", hits, EVALUATIONS);
    return (time * 1e6) / EVALUATIONS;
  };
  return median(Array.from({ length: SAMPLES }, sample));
}
