/** Checks that the generated references are current, and that the hand-written pages stay within their word budgets. */
import assert from "node:assert/strict";
import { globSync } from "node:fs";
import { test } from "node:test";
import { FELIX_TABLE } from "@bulrush/config";
import { MANAGER_TABLE } from "@bulrush/manager/testing";
import { TYPHA_TABLE } from "@bulrush/typha/testing";
import { REPOSITORY } from "../harness/paths.ts";
import { alertsPage, helmValuesPage } from "../reference/chart.ts";
import { commandsPage } from "../reference/commands.ts";
import { assertPage, read } from "../reference/page.ts";
import { problemCodesPage } from "../reference/problem-codes.ts";
import { settingsPage } from "../reference/settings.ts";

const PAGES = {
  "typha-settings": () => settingsPage("Typha", "TYPHA_", TYPHA_TABLE),
  "agent-settings": () => settingsPage("Agent", "FELIX_", FELIX_TABLE),
  "manager-settings": () => settingsPage("Manager", "MANAGER_", MANAGER_TABLE),
  "helm-values": helmValuesPage,
  commands: commandsPage,
  alerts: alertsPage,
  "problem-codes": problemCodesPage,
};

for (const [name, render] of Object.entries(PAGES))
  test(`docs/reference/${name}.md is current`, async () => {
    assertPage(name, await render(), "npm test -- docs.reference");
  });

/** Counts words as `wc -w` does, without generated pages and blocks. */
function handWrittenWords(page: string): number {
  const text = read(page);
  if (text.startsWith("<!-- Generated ")) return 0;
  return text.replaceAll(/<!-- generated: [^]*?<!-- end -->/g, "").match(/\S+/g)?.length ?? 0;
}

for (const [pattern, budget] of Object.entries({ "docs/**/*.md": 40_000, "README.md": 900 }))
  test(`${pattern} has at most ${budget} hand-written words`, () => {
    const words = globSync(pattern, { cwd: REPOSITORY }).reduce((sum, page) => sum + handWrittenWords(page), 0);
    assert.ok(words > 0 && words <= budget, `${pattern} has ${words} words`);
  });
