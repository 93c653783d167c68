import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { tempDirectory } from "@bulrush/testkit";
import type { Arguments } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import type { Installation } from "../cluster/installation.ts";
import { adminToken } from "./admin-token.ts";

test("adminToken() withholds the configured token from a namespace that was guessed from pod labels", async () => {
  const file = join(tempDirectory(), "token");
  writeFileSync(file, "secret\n");
  const args = { get: (_name) => file } as Arguments;
  const tokenFor = (isGuessed: boolean) =>
    adminToken(args, {} as CommandIo, "", { namespace: "tenant", isGuessed } as Installation);
  assert.equal(await tokenFor(false), "secret");
  await assert.rejects(tokenFor(true), /namespace tenant.*--bulrush-namespace/);
});
