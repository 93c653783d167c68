/** Checks that the generated references are current. */
import { test } from "node:test";
import { FELIX_TABLE } from "@bulrush/config";
import { MANAGER_TABLE } from "@bulrush/manager/testing";
import { TYPHA_TABLE } from "@bulrush/typha/testing";
import { helmValuesPage } from "../reference/chart.ts";
import { commandsPage } from "../reference/commands.ts";
import { kernelRequirementsPage } from "../reference/kernel-requirements.ts";
import { assertPage } from "../reference/page.ts";
import { problemCodesPage } from "../reference/problem-codes.ts";
import { settingsPage } from "../reference/settings.ts";

const PAGES = {
  "typha-settings": () => settingsPage("Typha", "TYPHA_", TYPHA_TABLE),
  "agent-settings": () => settingsPage("Agent", "FELIX_", FELIX_TABLE),
  "manager-settings": () => settingsPage("Manager", "MANAGER_", MANAGER_TABLE),
  "helm-values": helmValuesPage,
  commands: commandsPage,
  "kernel-requirements": kernelRequirementsPage,
  "problem-codes": problemCodesPage,
};

for (const [name, render] of Object.entries(PAGES))
  test(`docs/reference/${name}.md is current`, async () => {
    assertPage(name, await render(), "npm test -- docs.reference");
  });
