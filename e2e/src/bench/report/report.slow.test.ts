import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import type { BenchRow } from "@bulrush/testkit/bench";
import { REPOSITORY } from "../../harness/paths.ts";
import { performanceBlocks, performanceFiles } from "./files.ts";
import { lossesTable, missedTargetsTable } from "./losses.ts";
import { fillBlocks } from "./markdown.ts";
import { calicoTable } from "./readme.ts";
import { formatQuantity, parseResults, readResults, type Results, rowsOf } from "./results.ts";
import { totalsOf } from "./totals.ts";

test("the tables match the stored results", () => {
  for (const [path, text] of performanceFiles())
    assert.ok(
      readFileSync(join(REPOSITORY, path), "utf8") === text,
      `${path} is out of date; run "npm run generate:performance"`,
    );
});

/** Asserts that a block shows every stored result of the benchmarks, after `spoil` has put a marker into each row. */
function assertAllPublished(
  block: string,
  benches: readonly string[],
  spoil: (marker: number) => Partial<BenchRow>,
): void {
  // Each marker is a unique number without a unit, which no rounding changes.
  const markers = new Map<number, string>();
  const blocks = performanceBlocks((bench) => {
    const results = readResults(bench);
    if (!benches.includes(bench)) return results;
    for (const row of rowsOf(results)) {
      const marker = 7_000_000 + markers.size;
      markers.set(marker, `${JSON.stringify(row)} is not published`);
      Object.assign(row, { unit: "" }, spoil(marker));
    }
    return results;
  });
  for (const [marker, message] of markers) assert.ok(blocks[block]?.includes(marker.toLocaleString("en-US")), message);
}

test("publishes any measurement that misses its target", () => {
  assertAllPublished("missed", ["processes", "scale", "pressure"], (value) => ({ value, valueLimit: 0 }));
});

test("publishes any measurement that loses to Calico", () => {
  assertAllPublished("losses", ["processes"], (value) => ({ value, reference: 1, ratio: value }));
});

/** Returns the results of one run that printed the rows. */
function resultsOf(bench: string, rows: readonly object[]): Results {
  const lines = [{ case: {}, metric: "machine" }, ...rows].map((row) => JSON.stringify({ bench, ...row }));
  return parseResults(bench, lines.join("\n"));
}

test("lists a missed target with its conditions, and no target that was met", () => {
  const results = resultsOf("scale", [
    { case: { size: "full", node: "wide" }, metric: "agent RSS", unit: "MB", value: 400, limit: 380 },
    { case: { size: "full", node: "typical" }, metric: "agent RSS", unit: "MB", value: 190, limit: 200 },
    { case: { size: "tenth" }, metric: "typha CPU", unit: "ms", value: 30, floor: 10, ratio: 3, limit: 2 },
  ]);
  assert.deepEqual(missedTargetsTable(results)?.split("\n").slice(2), [
    "| Typha CPU | 500 nodes | 30 ms | 2 × the baseline's 10 ms |",
    "| Agent RSS | 5,000 nodes, wide | 400 MB | 380 MB |",
  ]);
});

test("shows a metric that loses in one cluster for all clusters, and marks only the losses", () => {
  const results = resultsOf("processes", [
    { case: { size: "small" }, metric: "agent RSS", value: 30, floor: 7, reference: 10, ratio: 3 },
    { case: { size: "large" }, metric: "agent RSS", value: 30, reference: 60, ratio: 0.5 },
    { case: { size: "large" }, metric: "agent CPU", value: 5, reference: 5, ratio: 1 },
    { case: { size: "large" }, metric: "disconnects", unit: "", value: 2, reference: 0 },
  ]);
  assert.deepEqual(lossesTable(results).split("\n"), [
    "| Measurement | 5 nodes | 250 nodes |",
    "|---|--:|--:|",
    "| Agent RSS | **3** | 0.5 |",
    "| Disconnects |  | **2 against 0** |",
  ]);
});

test("the README's table marks the lower result, whichever project has it", () => {
  const results = readResults("processes");
  for (const row of rowsOf(results))
    if (row.metric === "snapshot bytes") Object.assign(row, { value: 9, reference: 4 });
  assert.match(calicoTable(results), /at startup .*\| 9 B \| \*\*4 B\*\* \|/);
  for (const row of rowsOf(results)) if (row.metric === "snapshot bytes") Object.assign(row, { value: 3 });
  assert.match(calicoTable(results), /at startup .*\| \*\*3 B\*\* \| 4 B \|/);
});

test("marks a target as missed only if the ratio, or else the value, exceeds it", () => {
  const beside = { reference: 60, ratio: 2 };
  for (const [fields, target] of [
    [{ limit: 120 }, undefined],
    [{ limit: 0 }, "0 MiB"],
    [{ ...beside, limit: 2 }, undefined],
    [{ ...beside, limit: 1.8 }, "1.8 × Calico's 60 MiB"],
    [{ ...beside, valueLimit: 105 }, "105 MiB"],
  ] as const) {
    const row = { case: { size: "small" }, metric: "m", value: 120, unit: "MiB", ...fields };
    const line = missedTargetsTable(resultsOf("processes", [row]))?.split("\n")[2];
    assert.equal(line, target && `| M | 5 nodes | 120 MiB | ${target} |`);
  }
});

test("totals count every process of an install, interpolate between measured sizes and never extrapolate", () => {
  const cluster = (size: string, agent: number) =>
    Object.entries({ agent, typha: 100, manager: 1000 }).flatMap(([role, value]) =>
      ["CPU", "RSS"].map((name) => ({
        case: { size },
        metric: `${role} ${name}, default install`,
        value,
        reference: 2 * value,
      })),
    );
  const rows = [{ case: {}, metric: "machine" }, ...cluster("small", 1), ...cluster("large", 246)];
  const text = rows.map((row) => JSON.stringify({ bench: "processes", ...row })).join("\n");
  assert.deepEqual(
    totalsOf(parseResults("processes", text)).map(({ stack, nodes, mebibytes }) => [
      stack,
      nodes,
      Math.round(mebibytes),
    ]),
    [
      ["bulrush", 5, 5 + 300 + 1000],
      ["calico", 5, 5 * 2],
      ["bulrush", 50, 50 * 46 + 300 + 1000],
      ["calico", 50, 50 * 92],
      ["bulrush", 250, 250 * 246 + 300 + 1000],
      ["calico", 250, 250 * 492 + 600],
    ],
  );
});

test("keeps the tenant mix out of the totals", () => {
  const cluster = (mix: string, value: number): object[] =>
    ["agent", "typha", "manager"].flatMap((role) =>
      ["CPU", "RSS", "private memory"].map((name) => ({
        case: { size: "large", mix, name: "install" },
        metric: `${role} ${name}, default install`,
        unit: "",
        value,
        reference: 3 * value,
      })),
    );
  const results = resultsOf("processes", [...cluster("tenant", 10), ...cluster("uniform", 1)]);
  assert.deepEqual(
    totalsOf(results).map(({ privateMebibytes }) => privateMebibytes),
    [250 + 3 + 1, 3 * (250 + 3)],
  );
});

test("refuses a file without measurements", () => {
  assert.throws(() => parseResults("scale", `> npm's banner\n${output("full", "uniform", {})}`), /not the output of/);
});

/** Returns the output of a `scale` run on one cluster. `nodes` has the values by kind of node and metric. */
function output(size: string, mix: string, nodes: Record<string, Record<string, number>>, run: object = {}): string {
  const rows = Object.entries(nodes).flatMap(([node, values]) =>
    Object.entries(values).map(([metric, value]) => ({ case: { size, mix, node }, metric, value })),
  );
  return [{ case: { form: "full", bulrush: "a", ...run }, metric: "machine", value: 2 }, ...rows]
    .map((row) => `${JSON.stringify({ bench: "scale", ...row })}\n`)
    .join("");
}

test("joins runs in any order, and keeps only the last run of a cluster", () => {
  const text =
    output("full", "tenant", { typical: { RSS: 1, CPU: 1 } }, { bulrush: "replaced" }) +
    output("full", "uniform", { wide: { RSS: 20 }, typical: { RSS: 30 } }) +
    output("tenth", "uniform", { typical: { RSS: 5 } }, { bulrush: "b" }) +
    output("full", "tenant", { typical: { RSS: 10 } });
  const { machine, sizes } = parseResults("scale", text);
  assert.equal(machine.case["bulrush"], "a, b");
  assert.deepEqual(
    sizes.map(({ rows }) => rows.map(({ value }) => value)),
    [[5], [10, 20, 30]],
  );
  const quick = output("tenth", "tenant", { typical: { RSS: 1 } }, { form: "quick" });
  assert.throws(() => parseResults("scale", text + quick), /differ in "form"/);
});

test("formats quantities with three significant digits", () => {
  assert.equal(formatQuantity(1_594_000, "B"), "1.59 MB");
  assert.equal(formatQuantity(8134, "MiB"), "8,134 MiB");
  assert.equal(formatQuantity(0.7912, "ms"), "0.791 ms");
});

test("replaces only the named block, and refuses a block without an end marker", () => {
  const block = (name: string, text: string): string => `<!-- generated: ${name} -->\n\n${text}\n\n<!-- end -->\n`;
  assert.equal(
    fillBlocks(`${block("a", "1")}prose\n${block("b", "2")}`, { a: "$&" }),
    `${block("a", "$&")}prose\n${block("b", "2")}`,
  );
  assert.throws(() => fillBlocks(`<!-- generated: a -->\nprose\n${block("b", "2")}`, { a: "" }), /Cannot find/);
});
