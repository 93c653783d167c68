import { test } from "node:test";
import { renderReference } from "@bulrush/config/testing";
import { assertGolden } from "@bulrush/testkit";
import { TYPHA_TABLE } from "./typha-table.ts";

const FILE = new URL("../../SETTINGS.md", import.meta.url);

test("SETTINGS.md is what the table says (BULRUSH_REWRITE=1 writes it anew)", () => {
  const text = renderReference("bulrush-typha", "TYPHA_", TYPHA_TABLE);
  assertGolden(FILE, text);
});
