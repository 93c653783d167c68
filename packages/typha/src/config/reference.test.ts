import { test } from "node:test";
import { renderReference } from "@bulrush/config/testing";
import { assertGolden } from "@bulrush/testkit";
import { TYPHA_TABLE } from "./typha-table.ts";

test("SETTINGS.md matches the settings table", () => {
  assertGolden(new URL("../../SETTINGS.md", import.meta.url), renderReference("bulrush-typha", "TYPHA_", TYPHA_TABLE));
});
