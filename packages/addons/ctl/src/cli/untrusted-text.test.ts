import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { readYamlDocument } from "@bulrush/kube/yaml";
import { COMMANDS } from "../commands/table.ts";
import { runCli, TESTDATA } from "../testing/run-cli.ts";

const TEXT = "café\u001b[2J\u009b2J\r\b\u202e\u061c\nFORGED";
const root = mkdtempSync(join(tmpdir(), "untrusted-text-"));
after(() => rmSync(root, { recursive: true }));

/** Writes JSON with ASCII escapes, which every YAML reader takes for the same characters. */
function save(name: string, value: unknown): string {
  const path = join(root, name);
  const escape = (char: string) => `\\u${char.charCodeAt(0).toString(16).padStart(4, "0")}`;
  writeFileSync(path, JSON.stringify(value).replaceAll(/[^ -~]/g, escape));
  return path;
}

const SHOP = `${TESTDATA}/shop`;
const selector = `note != '${TEXT}'`;
const policy = (name: string) => ({
  apiVersion: "projectcalico.org/v3",
  kind: "GlobalNetworkPolicy",
  metadata: { name, annotations: { note: TEXT } },
  spec: {
    order: 0,
    selector,
    ingress: [
      { action: "Allow", source: { selector: `note == '${TEXT}'` } },
      { action: "Deny", source: { selector } },
    ],
  },
});
mkdirSync(join(root, "valid"));
save(`valid/${TEXT}.yaml`, policy("extra"));
const valid = ["-f", SHOP, "-f", join(root, "valid")];
const invalid = ["-f", save(`${TEXT}.yaml`, policy(TEXT))];
const flow = { from: "shop/web", to: "shop/db", port: 5432 };
const tests = save("tests.yaml", { tests: [{ name: TEXT, ...flow, expect: "allow", by: TEXT }] });
const explain = ["--from", flow.from, "--to", flow.to, "--port", "5432"];

/** Arguments with which a command prints the text. */
const CASES: Record<string, string[][]> = {
  validate: [invalid],
  explain: [
    [...valid, ...explain],
    [...valid, ...explain, "--steps"],
    [...invalid, ...explain],
  ],
  diff: [["--against", SHOP, ...valid]],
  test: [[tests, ...valid]],
  connectivity: [invalid],
  rules: [invalid],
  selector: [["format", selector]],
};

async function assertEscaped(argv: string[]): Promise<string> {
  const { out, err } = await runCli(argv, "", {}, { terminal: true });
  const printed = out + err;
  assert.doesNotMatch(printed.replaceAll("\n", ""), /[\p{Cc}\p{Bidi_Control}]/u);
  assert.doesNotMatch(printed, /^FORGED/m);
  assert.match(printed, /café/);
  return printed;
}

for (const { name, menu } of COMMANDS) {
  const path = menu === "debug" ? ["debug", name] : [name];
  test(`${name} escapes an unknown option`, async () => void (await assertEscaped([...path, `--${TEXT}`])));
  for (const [index, args] of (CASES[name] ?? []).entries())
    test(`${name} escapes the values of input ${index + 1}`, async () => {
      const printed = await assertEscaped([...path, ...args]);
      assert.match(printed, /café\\u001b\[2J/);
      assert.doesNotMatch(printed, /^ *FORGED/m);
    });
}

for (const [format, read] of Object.entries({ json: JSON.parse, yaml: readYamlDocument }))
  test(`${format} output keeps its values`, async () => {
    const { out } = await runCli(["test", tests, ...valid, "-o", format]);
    assert.ok(JSON.stringify(read(out)).includes(`"name":${JSON.stringify(TEXT)}`));
  });
