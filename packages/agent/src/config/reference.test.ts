import { join } from "node:path";
import { test } from "node:test";
import { FELIX_TABLE } from "@bulrush/config";
import { renderReference } from "@bulrush/config/testing";
import { assertGolden } from "@bulrush/testkit";

const PATH = join(import.meta.dirname, "../../SETTINGS.md");

test("SETTINGS.md is what the table of settings makes (BULRUSH_REWRITE=1 writes it)", () => {
  const page = renderReference("bulrush-agent", "FELIX_", FELIX_TABLE);
  assertGolden(PATH, page);
});
