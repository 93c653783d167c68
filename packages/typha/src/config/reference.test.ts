import { test } from "node:test";
import { renderReference } from "@bulrush/config";
import { assertGolden } from "@bulrush/testkit";
import { DEFAULT_CONFIG_FILE } from "./load-typha-config.ts";
import { TYPHA_TABLE } from "./typha-table.ts";

const FILE = new URL("../../SETTINGS.md", import.meta.url);

test("SETTINGS.md is what the table says (BULRUSH_REWRITE=1 writes it anew)", () => {
  const text = renderReference(TYPHA_TABLE, {
    prefix: "TYPHA_",
    title: "Settings of bulrush-typha",
    filePath: DEFAULT_CONFIG_FILE,
  });
  assertGolden(FILE, text);
});
