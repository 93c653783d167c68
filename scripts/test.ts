/**
 * Runs one suite with Node's test runner. Usage: test.ts [--suite unit|gate|e2e|all|vm|boot] [--long] [--concurrency N]
 * [--verbose] [--shard INDEX/COUNT] [--except PATTERN] [--changed [--base COMMIT]] [PATTERN...]
 *
 * Test files are found below the working directory. A pattern selects the files whose path contains it, and
 * `--changed` those that a change since COMMIT can affect. `--verbose` prints every test and its output.
 */
import { execFileSync } from "node:child_process";
import { globSync, mkdtempSync, rmSync, statSync, writeFileSync } from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { run } from "node:test";
import { parseArgs } from "node:util";
import { report } from "./test-reporter.ts";
import { affectedTests, changedFiles, defaultBase, packageOf } from "./test-selection.ts";

const isSlow = (file: string): boolean => file.endsWith(".slow.test.ts");
/** A test in `e2e` may need servers, a browser or other downloads, unless its name says otherwise. */
const isUnit = (file: string): boolean =>
  file.startsWith("e2e/") ? file.endsWith(".unit.test.ts") || file.endsWith(".kernel.test.ts") : !isSlow(file);

/** These files run the short form of a scenario. `npm run test:full` runs the full forms, one at a time. */
const isScenario = (file: string): boolean => file.startsWith("e2e/src/scenarios/tests/");

/** These files run inside the guest of `npm run test:vm`. */
const runsInVm = (file: string): boolean => file.endsWith(".vm.test.ts");
/** These files boot a guest of their own. */
const bootsVm = (file: string): boolean => file.endsWith(".boot.test.ts");
const needsVm = (file: string): boolean => runsInVm(file) || bootsVm(file);

const isEndToEnd = (file: string): boolean => !isUnit(file) && !needsVm(file);
/** A test runs in the gate unless its name opts out. A scenario takes minutes, so its name must opt in. */
const isInGate = (file: string): boolean =>
  isScenario(file) ? file.endsWith(".gate.test.ts") : isEndToEnd(file) && !file.endsWith(".full.test.ts");

/**
 * A kernel test replaces its process to enter namespaces, and so may a test of another suite. An isolated test observes
 * its whole process, such as the heap or the loaded modules.
 */
const sharesProcess = (file: string): boolean =>
  isUnit(file) && !needsVm(file) && !/\.(?:kernel|isolated)\.test\.ts$/.test(file);

/** Kernel tests that skip on a kernel without WireGuard or VRFs. The vm suite runs them too. */
const OPTIONAL_KERNEL_FEATURES = /\/(?:wireguard|flow-paths)\.kernel\.test\.ts$/;
/** Titles of the tests in those files that need a kernel without the feature. */
const MISSING_KERNEL_FEATURE = "on a kernel without";

/**
 * Settings per test suite. Timeouts are generous because they only catch hangs. The unit suite runs three processes per
 * core, because kernel tests mostly wait for packets.
 */
const SUITES = new Map([
  ["unit", { includes: (file: string) => isUnit(file) && !needsVm(file), filesPerCore: 3, testTimeoutSeconds: 180 }],
  ["gate", { includes: isInGate, filesPerCore: 1, testTimeoutSeconds: 900 }],
  ["e2e", { includes: isEndToEnd, filesPerCore: 1, testTimeoutSeconds: 900 }],
  [
    "all",
    { includes: (file: string) => !needsVm(file) && !isScenario(file), filesPerCore: 1, testTimeoutSeconds: 1800 },
  ],
  [
    "vm",
    {
      includes: (file: string) => runsInVm(file) || OPTIONAL_KERNEL_FEATURES.test(file),
      filesPerCore: 1,
      testTimeoutSeconds: 1200,
    },
  ],
  ["boot", { includes: bootsVm, filesPerCore: 1, testTimeoutSeconds: 3600 }],
]);

/** How many times longer a kernel test or a test in `e2e` takes than a pure test of the same size, roughly. */
const SLOW_TEST_WEIGHT = 8;

/** Timeout for all tests of a package that share a process. */
const MAX_PACKAGE_SECONDS = 780;

function usageError(message: string): never {
  process.stderr.write(`${message}\n`);
  process.exit(2);
}

const { values, positionals: patterns } = parseArgs({
  allowPositionals: true,
  options: {
    suite: { type: "string", default: "unit" },
    verbose: { type: "boolean", default: false },
    long: { type: "boolean", default: false },
    concurrency: { type: "string" },
    changed: { type: "boolean", default: false },
    shard: { type: "string", default: "1/1" },
    except: { type: "string", multiple: true, default: [] },
    base: { type: "string" },
  },
});
const suite =
  SUITES.get(values.suite) ?? usageError(`Unknown suite '${values.suite}'; expected unit, gate, e2e, all, vm or boot`);
const concurrency = Number(values.concurrency ?? suite.filesPerCore * Math.min(availableParallelism(), 4));
if (!Number.isInteger(concurrency) || concurrency < 1) usageError("--concurrency must be a positive integer");
if (values.base !== undefined && !values.changed) usageError("--base needs --changed");
const [shard = 0, shardCount = 0] = /^\d+\/\d+$/.test(values.shard) ? values.shard.split("/").map(Number) : [];
if (shard < 1 || shard > shardCount) usageError("--shard must have the form INDEX/COUNT, such as 1/4");

const matching = globSync(["{packages/{,lib/,addons/}*,proto,e2e}/src/**/*.test.ts", "scripts/**/*.test.ts"])
  .filter((file) => patterns.length === 0 || patterns.some((part) => file.includes(part)))
  .sort();
const selected = values.changed ? await selectChanged(matching) : matching;
const inShard = selected.filter(suite.includes).filter((_, index) => index % shardCount === shard - 1);
const files = inShard.filter((file) => !values.except.some((part) => file.includes(part)));
if (files.length === 0) {
  process.stdout.write(describeLeftOut());
  if (!values.changed) usageError(`No test file of the ${values.suite} suite matches ${patterns.join(", ")}`);
  process.stdout.write(`The change affects no test file of the ${values.suite} suite\n`);
  process.exit(0);
}

/** Returns one line for each other suite that has selected files, with the command that runs them. */
function describeLeftOut(): string {
  const others = selected.filter((file) => !suite.includes(file));
  const slow = others.filter(isSlow);
  const rest = others.filter((file) => !isSlow(file));
  const pattern = values.changed ? " -- --changed" : patterns.length > 0 ? ` -- ${patterns.join(" ")}` : "";
  const groups = [
    [rest.filter(isUnit).filter((file) => !needsVm(file)), "unit", `npm test${pattern}`],
    [slow, "slow", `npm run test:e2e${pattern || " -- .slow."}`],
    [rest.filter(isEndToEnd), "end-to-end", `npm run test:e2e${pattern}`],
    [rest.filter(needsVm), "virtual machine", "npm run test:vm"],
  ] as const;
  // A user who selects another suite expects a partial run, and needs no list of the remaining files.
  const isListed = values.suite === "unit" || files.length === 0;
  return groups
    .filter(([members]) => isListed && members.length > 0)
    .map(
      ([members, kind, command]) =>
        `Left out ${members.length} ${kind} test ${members.length === 1 ? "file" : "files"}. Run: ${command}\n`,
    )
    .join("");
}

async function selectChanged(tests: readonly string[]): Promise<string[]> {
  try {
    const base = values.base ?? defaultBase();
    const changed = changedFiles(base);
    process.stdout.write(`Files that differ from ${base}: ${changed.length}\n`);
    return await affectedTests(tests, changed);
  } catch (error) {
    return usageError(`Cannot select the tests of the change: ${(error as Error).message}`);
  }
}

/**
 * Returns the scripts to start, each with the test files that it runs. Loading modules costs more than most tests, so
 * the files of a package share one process. Processes start in the order of the size of their tests, so that no long one
 * runs alone at the end, and so that kernel tests wait for packets while packages use the CPU.
 */
function planProcesses(): Map<string, readonly string[]> {
  const sizeOf = (members: readonly string[]): number => members.reduce((sum, file) => sum + statSync(file).size, 0);
  // The size of a file in another suite says little, because a scenario's test has four lines. These keep their order.
  const weightOf = (file: string): number => (isUnit(file) ? SLOW_TEST_WEIGHT * sizeOf([file]) : Number.MAX_VALUE);
  const plan = files
    .filter((file) => !sharesProcess(file))
    .map((file) => ({ script: file, members: [file], weight: weightOf(file) }));
  const runner = JSON.stringify(import.meta.resolve("./test-group.ts"));
  for (const [name, members] of Map.groupBy(files.filter(sharesProcess), packageOf)) {
    const script = join(scratch, `${name.replaceAll("/", "-")}.mjs`);
    writeFileSync(script, `import { runTestFiles } from ${runner};\nawait runTestFiles(${JSON.stringify(members)});\n`);
    plan.push({ script, members, weight: sizeOf(members) * (name === "e2e" ? SLOW_TEST_WEIGHT : 1) });
  }
  return new Map(plan.toSorted((a, b) => b.weight - a.weight).map(({ script, members }) => [script, members]));
}

const scratch = mkdtempSync(join(tmpdir(), "bulrush-tests-"));
process.on("exit", () => rmSync(scratch, { recursive: true }));
if (files.some((file) => file.startsWith("e2e/") && isEndToEnd(file))) {
  // The shipped programs are what users run, and they start in less than half the time that their sources need.
  process.stdout.write("Bundling the programs\n");
  process.env["BULRUSH_LAB_BUNDLE"] = join(scratch, "bundle");
  execFileSync(process.execPath, [join(import.meta.dirname, "bundle.ts"), join(scratch, "bundle")], {
    stdio: "inherit",
  });
}

if (values.long) process.env["BULRUSH_LONG_TESTS"] = "1";
process.env["BULRUSH_SEED"] ??= "1";
process.env["BULRUSH_TEST_FILE_TIMEOUT"] ??= String(Math.max(suite.testTimeoutSeconds, MAX_PACKAGE_SECONDS) + 120);
process.env["BULRUSH_TEST_NODE"] = process.execPath;
// Override process.execPath to run each test file under supervise-test.sh. The run() function of node:test has no
// option for a wrapper command.
process.execPath = join(import.meta.dirname, "supervise-test.sh");

const interrupt = new AbortController();
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => interrupt.abort());

process.stdout.write(
  `Running ${files.length} test files, ${concurrency} at a time, with BULRUSH_SEED=${process.env["BULRUSH_SEED"]}\n`,
);
const isVm = values.suite === "vm";
const plan = planProcesses();
const events = run({
  files: [...plan.keys()],
  concurrency,
  signal: interrupt.signal,
  execArgv: [
    "--conditions=bulrush-source",
    `--import=${import.meta.resolve("./test-preload.ts")}`,
    `--test-timeout=${suite.testTimeoutSeconds * 1000}`,
    ...(isVm ? [`--test-skip-pattern=${MISSING_KERNEL_FEATURE}`] : []),
  ],
});
await pipeline(
  report(events, plan, {
    failOnSkip: isVm || values.suite === "boot",
    verbose: values.verbose,
    note: describeLeftOut(),
  }),
  process.stdout,
);
