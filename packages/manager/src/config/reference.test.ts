import { test } from "node:test";
import { renderReference } from "@bulrush/config/testing";
import { assertGolden } from "@bulrush/testkit";
import { MANAGER_TABLE } from "./manager-table.ts";

test("SETTINGS.md matches the settings table", () => {
  assertGolden(
    new URL("../../SETTINGS.md", import.meta.url),
    renderReference("bulrush-manager", "MANAGER_", MANAGER_TABLE),
  );
});
