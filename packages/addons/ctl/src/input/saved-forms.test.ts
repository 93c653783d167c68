/** Every kind of input file gives the same result however an editor or a shell saved it. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { test } from "node:test";
import { loadAppliedManifests } from "@bulrush/datastore/manifests";
import { SAVED_FORMS, tempDirectory } from "@bulrush/testkit";
import type { CommandIo } from "../cli/io.ts";
import { runCli, TESTDATA } from "../testing/run-cli.ts";
import { readLines } from "./lines.ts";

const SHOP = join(TESTDATA, "shop");
const TIER = "apiVersion: projectcalico.org/v3\nkind: Tier\nmetadata:\n  name: t\nspec:\n  order: &order 5\n";

async function output(...argv: string[]): Promise<string> {
  const { out, err } = await runCli(argv);
  return out + err;
}

async function readBytewise(file: string): Promise<string> {
  const stdin = Readable.from(Array.from(readFileSync(file), (byte) => Buffer.of(byte)));
  const lines = [];
  for await (const { text } of readLines("-", { stdin } as unknown as CommandIo)) lines.push(text);
  return lines.join("|");
}

const INPUTS: readonly (readonly [string, string, (file: string) => Promise<string>, RegExp])[] = [
  [
    "a manifest",
    TIER,
    async (file) => JSON.stringify((await loadAppliedManifests(file)).resources[0]?.resource),
    /"order":5/,
  ],
  [
    "a policy test",
    "tests:\n- name: café\n  from: shop/web\n  to: shop/db\n  port: 5432\n  expect: allow\n",
    (file) => output("test", file, "-f", SHOP),
    /^pass {2}café/m,
  ],
  [
    "a flow file",
    '{"from":"shop/web","to":"shop/db","protocol":"TCP","port":5432}\n'.repeat(2),
    (file) => output("explain", "-f", SHOP, "--flows", file),
    /allow[^]*allow/i,
  ],
  ["a pipe that delivers single bytes", "é\n😀\n", readBytewise, /^é\|😀$/],
];

for (const [kind, text, read, expected] of INPUTS)
  for (const [form, save] of Object.entries(SAVED_FORMS))
    test(`reads ${kind} with ${form}`, async () => {
      const file = join(tempDirectory(), "input.yaml");
      writeFileSync(file, save(text));
      assert.match(await read(file), expected);
    });
