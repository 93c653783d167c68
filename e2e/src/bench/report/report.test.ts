import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { REPOSITORY } from "../../harness/paths.ts";
import { comparisons, highlightsTable } from "./comparison.ts";
import { performanceFiles } from "./files.ts";
import { fillBlocks } from "./markdown.ts";
import { formatQuantity, parseResults, readResults, type Results } from "./results.ts";
import { nodesTable, scaleTable } from "./scale-tables.ts";

/** Returns the results of a `scale` run with one size. */
function scaleResults(values: Readonly<Record<string, number>>): Results {
  const rows = Object.entries({ machine: 2, ...values }).map(([metric, value]) =>
    JSON.stringify({ bench: "scale", case: { size: "tenth" }, metric, value, unit: "" }),
  );
  return parseResults("scale", ["> npm's banner", ...rows].join("\n"));
}

test("the tables and plots match the stored results", async () => {
  for (const [path, text] of await performanceFiles())
    assert.ok(
      readFileSync(join(REPOSITORY, path), "utf8") === text,
      `${path} is out of date; run "npm run generate:performance"`,
    );
});

test("the README's table has Bulrush's share of wins, rounded down, whichever measurements it wins", () => {
  const stored = readResults("processes");
  const all = comparisons(stored);
  for (const order of [all, all.toReversed()])
    for (let wins = 0; wins <= all.length; wins++) {
      const sizes = stored.sizes.map((size) => ({
        ...size,
        row(metric: string) {
          const row = size.row(metric);
          const ratio = order.slice(0, wins).some((won) => won.case === row.case) ? 0.5 : 2;
          return { ...row, value: 10 * ratio, reference: 10, ratio };
        },
      }));
      const text = highlightsTable({ ...stored, sizes });
      const rows = text.match(/^\|.*\*\*.*$/gm) ?? [];
      const shownWins = rows.filter((row) => /^\|[^|]+\| \*\*/.test(row)).length;
      assert.equal(new Set(rows).size, 10, text);
      assert.ok(shownWins / 10 <= wins / all.length && wins / all.length < (shownWins + 1) / 10, text);
      assert.ok(text.includes(`in ${wins} of ${all.length} measurements, and in ${shownWins} of the 10 below`), text);
    }
});

test("refuses the results of a run that ended early", () => {
  assert.throws(() => scaleTable(scaleResults({ "typha start time": 1 })), /no "typha RSS" for size tenth/);
  assert.throws(() => scaleResults({}), /not the output of/);
  const typicalOnly = scaleResults({ "typha start time": 1, "snapshot bytes": 1, "agent RSS": 1 });
  assert.throws(() => nodesTable(typicalOnly), /no "agent RSS" .*policy only node/);
  const processes = readResults("processes");
  assert.throws(() => comparisons({ ...processes, sizes: processes.sizes.slice(1) }), /--size small/);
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
    sizes.map((size) => size.row("RSS").value),
    [5, 30],
  );
  assert.equal(sizes[1]?.row("RSS", { mix: "uniform", node: "wide" }).value, 20);
  assert.equal(sizes[1]?.row("RSS", { mix: "tenant", node: "typical" }).value, 10);
  assert.equal(sizes[1]?.has("CPU", { mix: "tenant", node: "typical" }), false);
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
