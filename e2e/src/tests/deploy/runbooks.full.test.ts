/** Checks that every alert that the chart installs leads to its own runbook. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { parse } from "yaml";
import { REPOSITORY } from "../../harness/paths.ts";
import { CHART, dataOf, find, render } from "./chart.ts";

const PAGE = "docs/how-to/troubleshooting.md";
const PAGE_URL = `https://git.example.com/bulrush/blob/v1.2.3/${PAGE}`;

interface RuleFile {
  readonly groups: readonly { rules: readonly { alert: string; annotations: Readonly<Record<string, string>> }[] }[];
}

const rulesOf = (file: unknown) => (file as RuleFile).groups.flatMap(({ rules }) => rules);
const ALERTS = rulesOf(parse(readFileSync(join(CHART, "files/alerts.yaml"), "utf8"))).map(({ alert }) => alert);

/** Asserts that each alert has only the annotation `name` for its runbook, with the anchor of its heading on `page`. */
function assertRunbooks(file: unknown, name: string, page: string): void {
  assert.deepEqual(
    rulesOf(file).map(({ annotations }) => Object.entries(annotations).filter(([key]) => key.startsWith("runbook"))),
    ALERTS.map((alert) => [[name, `${page}#${alert.toLowerCase()}`]]),
  );
}

test("the troubleshooting guide has one section for each alert, with its impact, diagnosis and remedy", () => {
  const sections = readFileSync(join(REPOSITORY, PAGE), "utf8").split(/^#+ /m);
  // The heading of a symptom has several words, and that of an alert is its name.
  const alertSections = sections.filter((section) => /^[A-Z]\w*[A-Z]\w*\n/.test(section));
  assert.deepEqual(alertSections.map((section) => section.split("\n")[0] ?? "").sort(), ALERTS.toSorted());
  for (const section of alertSections) {
    const parts = section.match(/(?<=^- \*\*)\w+(?=:\*\*(?: |\n {2}- )\S)/gm);
    assert.deepEqual(parts, ["Impact", "Diagnosis", "Remedy"], section);
  }
});

test("with monitoring.runbookUrl, each alert links to its section", async () => {
  const values = `--set=monitoring.enabled=true,monitoring.runbookUrl=${PAGE_URL}`;
  const operator = await render([values, "--set=monitoring.operator=true"]);
  assertRunbooks(find(operator, "PrometheusRule", "bulrush")["spec"], "runbook_url", PAGE_URL);
  const ruleFile = dataOf(find(await render([values]), "ConfigMap", "bulrush-alerts"))["alerts.yaml"] ?? "";
  assertRunbooks(parse(ruleFile), "runbook_url", PAGE_URL);
});

test("without monitoring.runbookUrl, each alert names its section and has no link", async () => {
  const objects = await render(["--set=monitoring.enabled=true,monitoring.operator=true"]);
  assertRunbooks(find(objects, "PrometheusRule", "bulrush")["spec"], "runbook", PAGE);
});
