/** Accounts for every shell block in the README, tutorials and how-to guides, and runs those that need no cluster. */
import assert from "node:assert/strict";
import { cpSync, globSync, readFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { describe, test } from "node:test";
import { tempDirectory } from "@bulrush/testkit";
import { execa } from "execa";
import { REPOSITORY } from "../harness/paths.ts";
import { expectOutput, parseShellBlocks, readShellBlocks, readStep, type ShellBlock } from "../harness/shell-blocks.ts";

const BLOCKS = readShellBlocks();

/** Returns the string literals that `source` passes to a function that runs a step. */
function findSteps(source: string): string[] {
  const calls = source.match(/^(?!\s*(?:\/\/|\/?\*)).*?\b(?:\w+Guide|readStep)\([^;{]*/gm) ?? [];
  return calls.flatMap((call) => [...call.matchAll(/"([\w-]+)"/g)].map(([, step = ""]) => step));
}

/** Each step that a test or scenario runs, with its file. `npm run check` rejects a file or function that is unused. */
const RUNNERS = new Map(
  globSync("e2e/src/**/*.ts", { cwd: REPOSITORY })
    .filter((file) => join(REPOSITORY, file) !== import.meta.filename)
    .flatMap((file) => findSteps(readFileSync(join(REPOSITORY, file), "utf8")).map((step) => [step, file] as const)),
);

/** The only page with offline commands whose reader has a clone. */
const DEMO_PAGE = "docs/tutorials/local-demo.md";

/** Returns a new directory with only the examples of a release. They are copies, so no path leads back to the clone. */
function unpackExamples(): string {
  const directory = tempDirectory();
  cpSync(join(REPOSITORY, "deploy/examples"), join(directory, "deploy/examples"), { recursive: true });
  return directory;
}

async function runOffline(block: ShellBlock): Promise<void> {
  const { page, location, language, script, output } = block;
  const commands = script.replaceAll("\\\n", " ").split("\n");
  assert(
    language === "sh" &&
      output.length > 0 &&
      commands.every((line) => /^(?:#|$|(?:node_modules\/\.bin\/)?bulrushctl )/.test(line)),
    `${location}: no test runs this block. Do one of the following:
- For offline bulrushctl commands, use an sh block, followed by a text block with lines of their output.
- Put <!-- test: STEP --> on the line before it, and call followGuide(cluster, "STEP") in e2e/src/scenarios/guides.
- If it cannot run, put <!-- not run: REASON --> on the line before it.
- If it has no commands, give it another language, such as text.`,
  );
  const PATH = [join(REPOSITORY, "node_modules/.bin"), process.env["PATH"]].join(delimiter);
  const { all } = await execa(
    "bash",
    ["--norc", "-euo", "pipefail", "-c", script],
    // A block that lacks its marker must not reach the developer's cluster or datastore.
    {
      cwd: page === DEMO_PAGE ? REPOSITORY : unpackExamples(),
      extendEnv: false,
      env: { PATH, NODE_COMPILE_CACHE: process.env["NODE_COMPILE_CACHE"], KUBECONFIG: "/dev/null" },
      stdin: "ignore",
      all: true,
    },
  );
  expectOutput(block, all);
}

// This also covers prerequisites, and the blocks that only a cluster can run.
test("no how-to guide needs a clone", () => {
  // npm installs Bulrush into lib/bulrush/node_modules, which is not a clone's.
  const needsClone = /(?<!lib\/bulrush\/)node_modules|(?<!\.\.\/)\be2e\/|npm run/;
  for (const page of globSync("docs/how-to/*.md", { cwd: REPOSITORY }))
    assert.doesNotMatch(readFileSync(join(REPOSITORY, page), "utf8"), needsClone, page);
});

describe("shell blocks", () => {
  test("are found in the README, the tutorials and the how-to guides", () => {
    for (const prefix of ["README.md", "docs/tutorials/", "docs/how-to/"])
      assert.ok(
        BLOCKS.some(({ page }) => page.startsWith(prefix)),
        prefix,
      );
  });

  test("cannot read files that a release lacks", async () => {
    const markdown = "```sh\nbulrushctl validate -f e2e/demo\n```\n```text\nall valid\n```";
    const [block = assert.fail()] = parseShellBlocks("docs/how-to/page.md", markdown);
    await assert.rejects(runOffline(block), /no such file|does not exist/i);
  });

  for (const block of BLOCKS) {
    const { location, step, notRun } = block;
    if (notRun !== undefined) test(`${location} runs`, { skip: notRun }, () => {});
    else if (step === undefined)
      test(`${location} runs offline and prints the documented output`, () => runOffline(block));
    else
      test(`${location} is step ${step} of ${RUNNERS.get(step) ?? "a test or scenario"}`, () => {
        assert(
          RUNNERS.has(step),
          `${location}: nothing runs this step. Call followGuide(cluster, "${step}") in a scenario.`,
        );
        readStep(step, BLOCKS);
      });
  }
});

describe("the block reader", () => {
  const parse = (...lines: string[]): ShellBlock[] => parseShellBlocks("page.md", lines.join("\n"));

  test("finds blocks in lists and quotes, with tildes, indented and without a language", () => {
    const blocks = parse(
      "1. Run:\n   ```console\n   a\n   ```",
      "\n> ~~~bash\n> b\n> ~~~",
      "\nText\n\n    c\n",
      "```\nd\n```",
    );
    assert.deepEqual(
      blocks.map(({ location, script }) => `${location} ${script}`),
      ["page.md:2 a", "page.md:6 b", "page.md:12 c", "page.md:14 d"],
    );
  });

  test("assigns markers and output to their blocks", () => {
    const text = (line: string): string => `\`\`\`text\n${line}\n\`\`\``;
    const sh = "```sh\ntrue\n```";
    const blocks = parse(
      `${sh}\n${text("offline")}\n${text("unrelated")}`,
      `<!-- test: install -->\n${sh}\n${text("example")}\n<!-- test: output -->\n${text("checked")}`,
      `<!-- not run: needs a GPU -->\n${sh}`,
    );
    assert.deepEqual(
      blocks.map(({ step, notRun, output }) => [step, notRun, output]),
      [
        [undefined, undefined, ["offline"]],
        ["install", undefined, ["checked"]],
        [undefined, "needs a GPU", []],
      ],
    );
  });

  test("rejects a marker that is malformed or marks no shell block", () => {
    for (const markdown of [
      "<!-- not run: -->\n```sh\ntrue\n```",
      "<!-- test: two words -->\n```sh\ntrue\n```",
      "<!-- test: a -->\nText\n```sh\ntrue\n```",
      "<!-- test: a -->\n```yaml\na: b\n```",
      "<!-- test: output -->\n```text\nhello\n```",
    ])
      assert.throws(() => parse(markdown), /page\.md:1: expected/, markdown);
  });

  test("accepts a step on two pages only with the same commands", () => {
    const page = (name: string, script: string): ShellBlock[] =>
      parseShellBlocks(name, `<!-- test: a -->\n\`\`\`sh\n${script}\n\`\`\``);
    assert.equal(readStep("a", [...page("one", "ls -l"), ...page("two", "ls \\\n  -l")]).length, 1);
    assert.throws(() => readStep("a", [...page("one", "ls -l"), ...page("two", "ls")]), /two:2: step a has other/);
    assert.throws(() => readStep("b", page("one", "ls")), /No page has/);
  });

  test("counts a step as run only if a call names it", () => {
    const source = '// followGuide(c, "a");\nlog("b");\nawait followGuide(c, x ? "c" : "d", { node: "e" });';
    assert.deepEqual(findSteps(source), ["c", "d"]);
  });
});
