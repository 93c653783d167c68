import { join } from "node:path";
import { test } from "node:test";
import { renderReference } from "@bulrush/config";
import { assertGolden } from "@bulrush/testkit";
import { changeInWords } from "./config-change.ts";
import { DEFAULT_CONFIG_FILE, FELIX_CONFIG, FELIX_PREFIX } from "./felix-config.ts";

const PATH = join(import.meta.dirname, "../../SETTINGS.md");

test("SETTINGS.md is what the table of settings makes (BULRUSH_REWRITE=1 writes it)", () => {
  const page = renderReference(FELIX_CONFIG, {
    prefix: FELIX_PREFIX,
    title: "Settings of bulrush-agent",
    filePath: DEFAULT_CONFIG_FILE,
    change: changeInWords,
  });
  assertGolden(PATH, page);
});
