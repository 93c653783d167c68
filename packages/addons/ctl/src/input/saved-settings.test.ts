import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { SAVED_FORMS, tempDirectory } from "@bulrush/testkit";
import { readLocalSources } from "@bulrush/config/node";

for (const [form, save] of Object.entries(SAVED_FORMS))
  test(`reads a settings file with ${form}`, () => {
    const file = join(tempDirectory(), "agent.cfg");
    writeFileSync(file, save("A = é\nB = 2\n"));
    const { fileText = "" } = readLocalSources({}, file);
    assert.deepEqual(fileText.match(/[^\r\n]+/g), ["A = é", "B = 2"]);
  });
