import assert from "node:assert/strict";
import { test } from "node:test";
import { COMMANDS } from "../commands/table.ts";
import type { Arguments, OptionSpec } from "./command.ts";
import { parseCommandLine } from "./program.ts";

const SPECS: readonly OptionSpec[] = [
  { name: "file", short: "f", value: "PATH", doc: "" },
  { name: "labels", value: "L", doc: "" },
  { name: "stream", short: "s", doc: "" },
];

async function parse(argv: readonly string[]): Promise<Arguments> {
  const command = {
    usage: [],
    description: [],
    examples: [],
    hasPositionals: true,
    options: SPECS,
    run: async () => 0,
  };
  const result = await parseCommandLine(
    ["run", ...argv],
    [{ name: "run", group: "", menu: "main" as const, summary: "", load: async () => command }],
  );
  assert.ok("args" in result);
  return result.args;
}

const rows: readonly [
  title: string,
  argv: string[],
  file: string | undefined,
  labels: string[],
  stream: boolean,
  rest: string[],
][] = [
  ["no arguments", [], undefined, [], false, []],
  ["long options", ["--file", "x", "--stream"], "x", [], true, []],
  ["an equals sign", ["--file=a=b"], "a=b", [], false, []],
  ["short options", ["-f", "x"], "x", [], false, []],
  ["a short option with its value attached", ["-fx"], "x", [], false, []],
  ["a short option with an equals sign", ["-f=x"], "x", [], false, []],
  ["combined short options", ["-sf", "x"], "x", [], true, []],
  ["standard input", ["-f", "-", "-"], "-", [], false, ["-"]],
  [
    "options between positionals",
    ["match", "--labels", "a=b", "expr", "--labels", "c=d"],
    undefined,
    ["a=b", "c=d"],
    false,
    ["match", "expr"],
  ],
  ["a repeated option, using the last value", ["-f", "a", "-f", "b"], "b", [], false, []],
  ["arguments after -- as positionals", ["--", "--file", "-f"], undefined, [], false, ["--file", "-f"]],
  ["a value that looks like an option", ["--file", "--stream"], "--stream", [], false, []],
  ["an empty value", ["--file="], "", [], false, []],
];
for (const [title, argv, file, labels, stream, rest] of rows) {
  test(`parses ${title}`, async () => {
    const args = await parse(argv);
    assert.deepEqual(
      [args.get("file"), args.all("labels"), args.has("stream"), args.positionals],
      [file, labels, stream, rest],
    );
  });
}

const invalid: readonly [argv: string[], message: RegExp][] = [
  [["--flie", "x"], /unknown option '--flie'.*Did you mean --file/s],
  [["-x"], /unknown option '-x'/],
  [["--file"], /--file <PATH>' argument missing/],
  [["--stream=yes"], /unknown option '--stream=yes'/],
];
for (const [argv, message] of invalid) {
  test(`rejects ${argv.join(" ")}`, () => assert.rejects(parse(argv), { code: "CTL_USAGE", message }));
}

for (const name of ["apply", "validate", "diff", "wait"])
  test(`${name} refuses the further files of a shell pattern`, () =>
    assert.rejects(parseCommandLine([name, "-f", "a.yaml", "b.yaml"], COMMANDS), {
      code: "CTL_USAGE",
      message: /"b.yaml". Repeat -f/,
    }));

test("names a missing required option", async () => {
  const args = await parse([]);
  assert.throws(() => args.required("file"), { code: "CTL_USAGE", message: /'-f, --file <PATH>' not specified/ });
});

for (const line of ["--context run -f x run", "--context=run -fx run", "-f x run --context run"])
  test(`accepts options before the command: ${line}`, async () => {
    const command = { usage: [], description: [], examples: [], options: SPECS, run: async () => 0 };
    const entries = [{ name: "run", group: "", menu: "main" as const, summary: "", load: async () => command }];
    const result = await parseCommandLine(line.split(" "), entries);
    assert.ok("args" in result);
    assert.deepEqual([result.args.get("context"), result.args.get("file"), result.args.positionals], ["run", "x", []]);
  });
