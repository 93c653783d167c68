/** Gives the same whole files to kubectl and to Bulrush, which must find the same objects or refuse the file. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { decodeText } from "@bulrush/base";
import { findKubectlDifference, readYamlDocuments } from "@bulrush/kube/yaml";
import { tempDirectory } from "@bulrush/testkit";
import { execa } from "execa";
import fc from "fast-check";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import { kubectlBinary } from "../../harness/real-cluster/tools.ts";

const HEAD = "apiVersion: example.com/v1\nkind: Sample\nmetadata: {name: NAME}\n";
const JSON_OBJECT =
  '{"apiVersion":"example.com/v1","kind":"Sample","metadata":{"name":"NAME"},"spec":{"a":"}\\"\u2028"}}';
const lineBreak = fc.constantFrom("\n", "\n", "\r\n", "\r", "\r\r\n", "\u0085", "\u2028", "\u2029");
const field = fc.constantFrom("b: 1", "b: &x 1", "# c~", "# c~  c: 2", 'd: "x~    y"', "e: |~    x~    ---", "f: x~");
const flowField = fc.constantFrom(
  "g: {x:}",
  "g: {x:, y: 1}",
  "g: [fd00::]",
  "g: {x: }",
  'g: ["x:]", {"y":1}]',
  "g: x:,y",
);
const fields = fc.array(fc.tuple(fc.oneof({ arbitrary: field, weight: 4 }, flowField), lineBreak), { maxLength: 2 });
const yaml = fields.map((rows) => {
  const lines = rows.map(([text, end]) => `  ${text.replaceAll("~", end)}\n`);
  return `${HEAD}spec:\n  a: 0\n${lines.join("")}`;
});
const separator = fc.oneof(
  fc.constantFrom("---\n", "--- # c\n", "---\r\n", "...\n---\n", "---\n---\n", "---\n\ufeff", "\n"),
  fc.constantFrom("", "--- ", "---#c\n", "----\n", "...\n", "%YAML 1.1\n---\n", "\ufeff---\n", "#\r---\n", "---\u2028"),
);
const part = fc.tuple(separator, fc.oneof(yaml, fc.constant(`${JSON_OBJECT.replace("\u2028", "")}\n`)));
const randomFile = fc.array(part, { minLength: 1, maxLength: 3 }).map((parts) => parts.flat().join(""));

/** Files that Bulrush must accept. */
const ORDINARY = [
  `${JSON_OBJECT}\n${JSON_OBJECT}${JSON_OBJECT}`,
  `\ufeff${HEAD}---\n\ufeff${HEAD}`,
  `${HEAD}--- # c\n\ufeff${HEAD}---\n\ufeff\n${HEAD}`,
  `${HEAD}spec: {a: "x:}", b: } # c:]\n`,
  `${HEAD}...\n---\n${HEAD}...\n`,
  `${HEAD}# Pasted\u2028\n`,
  `${HEAD}spec:\n  a: |\n    x`,
  `${HEAD}spec: {a: &x 1, b: *x}\n`.replaceAll("\n", "\r"),
];

test("Bulrush reads the objects that kubectl reads, or refuses the file", { skip: skipWithoutKube() }, async () => {
  const directory = tempDirectory();
  const texts = [...ORDINARY, ...fc.sample(randomFile, { seed: 1, numRuns: 1500 })];
  const accepted = texts.flatMap((template, i) => {
    const name = `f${i}`;
    const text = template.replaceAll("NAME", name);
    const bytes = i % 5 === 4 ? Buffer.from(`\ufeff${text}`, "utf16le") : Buffer.from(text);
    const documents = readYamlDocuments(decodeText(bytes), true);
    const values = documents.map((document) => ("value" in document ? document.value : {}));
    const objects = values.filter((value) => value !== null) as { apiVersion?: string; spec?: unknown }[];
    if (findKubectlDifference(decodeText(bytes)) || objects.some((object) => !object.apiVersion)) {
      assert.ok(i >= ORDINARY.length, JSON.stringify(text));
      return [];
    }
    writeFileSync(join(directory, `${name}.yaml`), bytes);
    return { name, text, specs: objects.map((object) => object.spec) };
  });
  assert.ok(accepted.length > 200, `${accepted.length} files`);
  const args = ["label", "--local", "-f", directory, "x=y", "-o", 'jsonpath={@}{"\\n"}'];
  const { stdout, stderr } = await execa(await kubectlBinary(), args, { reject: false });
  const lines = stdout.split("\n").filter((line) => line !== "");
  const read = Map.groupBy(
    lines.map((line) => JSON.parse(line) as { metadata: { name: string }; spec?: unknown }),
    (object) => object.metadata.name,
  );
  const differing = accepted.filter(
    ({ name, specs }) =>
      !isDeepStrictEqual(
        read.get(name)?.map((object) => object.spec),
        specs,
      ),
  );
  assert.deepEqual(differing.map(({ text }) => JSON.stringify(text)).slice(0, 12), []);
  assert.equal(stderr, "");
});
