import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import type { BenchRow } from "@bulrush/testkit/bench";
import { REPOSITORY } from "../../harness/paths.ts";
import { comparisonTable } from "./comparison.ts";
import { performanceBlocks, performanceFiles } from "./files.ts";
import { fillBlocks } from "./markdown.ts";
import { calicoTable } from "./readme.ts";
import { formatQuantity, parseResults, readResults, rowsOf } from "./results.ts";
import { missedTargetsTable } from "./summary.ts";
import { pairTable, pivotTable } from "./tables.ts";
import { totalsOf } from "./totals.ts";

test("the tables and plots match the stored results", async () => {
  for (const [path, text] of await performanceFiles())
    assert.ok(
      readFileSync(join(REPOSITORY, path), "utf8") === text,
      `${path} is out of date; run "npm run generate:performance"`,
    );
});

/** Asserts that the detailed tables show every figure of the stored results, after `spoil` has changed each row. */
function assertAllPublished(spoil: (row: BenchRow) => Partial<BenchRow>, benches: readonly string[]): void {
  // Each figure is replaced by a unique marker without a unit, which no rounding changes.
  const markers = new Map<number, string>();
  const blocks = performanceBlocks((bench) => {
    const results = readResults(bench);
    if (!benches.includes(bench)) return results;
    for (const row of rowsOf(results)) {
      const original = JSON.stringify(row);
      Object.assign(row, spoil(row));
      // The markers rise, so the value is above Calico's.
      for (const field of ["reference", "floor", "value"] as const) {
        if (row[field] === undefined) continue;
        const marker = 7_000_000 + markers.size;
        markers.set(marker, `The ${field} of ${original} is not published`);
        Object.assign(row, { [field]: marker, unit: "" });
      }
    }
    return results;
  });
  const details = Object.entries(blocks).filter(([name]) => !["ordinary", "busy", "requests", "missed"].includes(name));
  const page = details.map(([, text]) => text).join("\n");
  for (const [marker, message] of markers) assert.ok(page.includes(`| ${marker.toLocaleString("en-US")} `), message);
}

test("publishes any measurement that misses its target", () => {
  assertAllPublished(() => ({ valueLimit: 0 }), ["processes", "scale", "pressure", "flows", "manager"]);
});

test("publishes any measurement that loses to Calico", () => {
  assertAllPublished(() => ({ reference: 0, limit: Infinity, valueLimit: Infinity }), ["processes"]);
});

test("lists a missed target with its conditions, and no target that was met", () => {
  const rows = [
    { case: {}, metric: "machine" },
    { case: { size: "full", node: "wide" }, metric: "agent RSS", unit: "MB", value: 400, limit: 380 },
    { case: { size: "full", node: "typical" }, metric: "agent RSS", unit: "MB", value: 190, limit: 200 },
    { case: { size: "tenth" }, metric: "typha CPU", unit: "ms", value: 30, ratio: 3, limit: 2 },
  ];
  const results = parseResults("scale", rows.map((row) => JSON.stringify({ bench: "scale", ...row })).join("\n"));
  assert.deepEqual(missedTargetsTable([results]).split("\n").slice(2), [
    "| Typha CPU | [Scale](#scale), 500 nodes | ratio 3 | ratio 2 |",
    "| Agent RSS | [Scale](#scale), 5,000 nodes, wide | 400 MB | 380 MB |",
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
  const row = (fields: object): BenchRow => ({ bench: "", case: {}, metric: "m", value: 120, unit: "MiB", ...fields });
  const beside = { reference: 60, ratio: 2 };
  for (const [fields, target] of [
    [{ limit: 120 }, "120 MiB"],
    [{ limit: 0 }, "0 MiB (**missed**)"],
    [{ ...beside, limit: 2 }, "ratio 2"],
    [{ ...beside, limit: 1.8 }, "ratio 1.8 (**missed**)"],
    [{ ...beside, valueLimit: 105 }, "105 MiB (**missed**)"],
  ] as const)
    assert.ok(pairTable(["A", "B"], [row(fields)]).endsWith(`| ${target} |`), target);
  const rows = [row({ case: { node: "A" }, limit: 100 }), row({ case: { node: "B" }, limit: 200 })];
  assert.equal(
    pivotTable("", rows, (each) => String(each.case["node"])).split("\n")[2],
    "| M | 120 MiB (**missed**) | 120 MiB | A: 100 MiB; B: 200 MiB |",
  );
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

test("shows the earlier release beside Calico, and keeps the tenant mix out of the totals", () => {
  const cluster = (mix: string, value: number): object[] =>
    ["agent", "typha", "manager"].flatMap((role) =>
      ["CPU", "RSS", "private memory"].map((name) => ({
        case: { size: "large", mix, name: "install" },
        metric: `${role} ${name}, default install`,
        unit: "",
        value,
        floor: 2 * value,
        reference: 3 * value,
      })),
    );
  const rows = [{ case: { earlier: "1.2.3" }, metric: "machine" }, ...cluster("tenant", 10), ...cluster("uniform", 1)];
  const results = parseResults(
    "processes",
    rows.map((row) => JSON.stringify({ bench: "processes", ...row })).join("\n"),
  );
  assert.deepEqual(comparisonTable(results, "default install").split("\n").slice(0, 5), [
    "With 250 nodes and the tenant mix:",
    "",
    "| Measurement | Bulrush | Bulrush 1.2.3 | Calico |",
    "|---|--:|--:|--:|",
    "| Typha CPU | 10 | 20 | 30 |",
  ]);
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
  assert.equal(formatQuantity(8134, "B", 480), "8,134 B");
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
