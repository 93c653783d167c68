import { hash } from "node:crypto";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { SEED } from "@bulrush/testkit";
import { execa } from "execa";
import { REPOSITORY } from "../../harness/paths.ts";
import { runShards, summarize } from "./run-shards.ts";
import { listShards, type Shard } from "./shards.ts";

const RESULTS = "dist/test-full";
const HELP = `Usage: npm run test:full [-- [--list | --table] SHARD...]

Runs everything that .ci/run leaves out or shortens, and prints one table. SHARD is a name, or its part before the slash.
A shard that has passed with the same source and BULRUSH_SEED does not run again. Delete ${RESULTS} to start over.

  --list   Print the names of the shards
  --table  Print the saved results without running anything

Exit codes: 0 all passed, 1 one failed, 2 invalid usage, 75 one was inconclusive or has not run, 77 one was skipped.
`;

const inRepository = execa({ cwd: REPOSITORY });

/** Returns the commit, followed by a hash of the uncommitted changes if there are any. */
async function describeSource(): Promise<string> {
  const { stdout: commit } = await inRepository`git rev-parse HEAD`;
  const { stdout: edits } = await inRepository`git diff --binary HEAD`;
  const { stdout: newFiles } = await inRepository`git ls-files --others --exclude-standard`;
  const { stdout: newContents } = await inRepository({ input: newFiles })`git hash-object --stdin-paths`;
  const changes = edits + newFiles + newContents;
  const suffix = changes === "" ? "" : `+${hash("sha256", changes).slice(0, 8)}`;
  return commit.slice(0, 8) + suffix;
}

function isNamed({ name }: Shard, pattern: string): boolean {
  return name === pattern || name.startsWith(`${pattern}/`);
}

const { values, positionals: patterns } = parseArgs({
  allowPositionals: true,
  options: { list: { type: "boolean" }, table: { type: "boolean" }, help: { type: "boolean", short: "h" } },
});
const all = listShards(SEED);
const unknown = patterns.find((pattern) => !all.some((shard) => isNamed(shard, pattern)));
const shards = all.filter((shard) => patterns.length === 0 || patterns.some((pattern) => isNamed(shard, pattern)));

if (values.help) {
  process.stdout.write(HELP);
} else if (unknown !== undefined) {
  process.stderr.write(`Unknown shard '${unknown}'. "npm run test:full -- --list" prints the names\n`);
  process.exitCode = 2;
} else if (values.list) {
  process.stdout.write(shards.map(({ name }) => `${name}\n`).join(""));
} else {
  const run = { directory: join(REPOSITORY, RESULTS), source: await describeSource(), seed: SEED };
  await runShards(values.table ? [] : shards, run, (shard) => {
    const position = `${shards.indexOf(shard) + 1}/${shards.length}`;
    process.stdout.write(`\n[${position}] ${shard.name}: npm run ${shard.args.join(" ")}\n`);
    return inRepository({ stdio: "inherit", reject: false })`npm run --silent ${shard.args}`;
  });
  const { table, exitCode } = summarize(shards, run);
  process.stdout.write(`\n${table}`);
  process.exitCode = exitCode;
}
