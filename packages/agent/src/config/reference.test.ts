import { test } from "node:test";
import { FELIX_TABLE } from "@bulrush/config";
import { renderReference } from "@bulrush/config/testing";
import { assertGolden } from "@bulrush/testkit";

test("SETTINGS.md matches the settings table", () => {
  assertGolden(new URL("../../SETTINGS.md", import.meta.url), renderReference("bulrush-agent", "FELIX_", FELIX_TABLE));
});
