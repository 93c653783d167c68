import { relative, resolve } from "node:path";
import { Readable } from "node:stream";
import { spec, type TestEvent } from "node:test/reporters";

/** Of a process's output since its last top-level test, a failure shows this many chunks. Older ones are dropped. */
const MAX_OUTPUT_CHUNKS = 200;
const PROGRESS_STEPS = 20;

interface ReportOptions {
  readonly failOnSkip: boolean;
  /** Prints every test and all output. Otherwise only progress and failures appear, with the output that led to them. */
  readonly verbose: boolean;
  /** Printed before the totals. */
  readonly note: string;
}

type Plan = ReadonlyMap<string, readonly string[]>;

/** Reduces a run to progress lines and failures. */
async function* summarize(events: AsyncIterable<TestEvent>, plan: Plan): AsyncGenerator<TestEvent> {
  const total = [...plan.values()].flat().length;
  const startMs = performance.now();
  const stepOf = (count: number): number => Math.floor((count * PROGRESS_STEPS) / total);
  let finished = 0;
  let output: TestEvent[] = [];
  for await (const event of events) {
    const { type, data } = event;
    if (type === "test:stdout" || type === "test:stderr") {
      output = [...output.slice(1 - MAX_OUTPUT_CHUNKS), event];
    } else if (type === "test:fail") {
      yield* output.splice(0);
      yield event;
    } else if (type === "test:pass" && data.nesting === 0) {
      output = [];
    } else if (type === "test:complete" && plan.has(data.name)) {
      // Unlike results, which arrive in the order of the plan, this event arrives when the process ends.
      const before = finished;
      finished += plan.get(data.name)?.length ?? 0;
      const seconds = Math.round((performance.now() - startMs) / 1000);
      const message = `${finished} of ${total} files finished after ${seconds} s\n`;
      if (stepOf(finished) > stepOf(before)) yield { type: "test:stdout", data: { file: data.name, message } };
    }
  }
}

/**
 * Formats a test run with Node's spec reporter, followed by the skipped tests and the runner's totals.
 *
 * Sets `process.exitCode` to 1 if the run failed. Some cases that Node accepts also count as failures: a skip without a
 * reason, a todo, and a file that exits with 0 before its tests have finished or that has no tests. With `failOnSkip`,
 * so does every skip.
 *
 * @param plan The scripts that were started, each with the test files that it runs: only itself, or one suite per file.
 */
export async function* report(
  events: AsyncIterable<TestEvent>,
  plan: Plan,
  { failOnSkip, verbose, note }: ReportOptions,
): AsyncGenerator<string> {
  const unfinished = new Set([...plan.values()].flat().map((file) => resolve(file)));
  const skips: string[] = [];
  const problems: string[] = [];
  const totals: string[] = [];
  const aborted: string[] = [];
  let succeeded = false;
  /** Whether the current top-level suite has reported a test or a skip. A suite's result follows those of its tests. */
  let hasTests = false;

  async function* inspect(): AsyncGenerator<TestEvent> {
    for await (const event of events) {
      const { type, data } = event;
      if (type === "test:diagnostic" && data.file === undefined) {
        totals.push(data.message);
        continue;
      }
      if (type === "test:summary") {
        if (data.file === undefined) succeeded = data.success;
        else unfinished.delete(resolve(data.file));
      } else if (type === "test:fail" && plan.has(data.name)) {
        // Node.js has already counted this process as failed, so its files are not counted again.
        for (const file of plan.get(data.name) ?? []) if (unfinished.delete(resolve(file))) aborted.push(`  ${file}\n`);
      } else if (type === "test:pass" && data.skip !== undefined) {
        const test = `${relative(".", data.file ?? ".")}: ${data.name}`;
        if (failOnSkip) problems.push(`${test}: skipped (${data.skip}), which this suite does not allow`);
        else if (typeof data.skip === "string" && data.skip !== "") skips.push(`  ${test}\n    ${data.skip}\n`);
        else problems.push(`${test}: skipped without a reason`);
      }
      if (type === "test:pass" || type === "test:fail") {
        if (data.todo !== undefined)
          problems.push(`${relative(".", data.file ?? ".")}: ${data.name}: marked as todo, which hides its failure`);
        if (data.nesting === 0 && (hasTests || type === "test:fail")) unfinished.delete(resolve(data.name));
        hasTests = data.nesting > 0 && (hasTests || data.details.type !== "suite" || data.skip !== undefined);
      }
      yield event;
    }
  }

  const shown = verbose ? inspect() : summarize(inspect(), plan);
  for await (const chunk of Readable.from(shown).compose(new spec())) yield String(chunk);
  for (const file of unfinished) problems.push(`${relative(".", file)}: exited early or has no tests`);
  if (!succeeded || problems.length > 0) process.exitCode = 1;

  if (skips.length > 0) yield `\nSkipped:\n${skips.join("")}`;
  if (aborted.length > 0) yield `\nNot finished, because their process failed:\n${aborted.join("")}`;
  for (const problem of problems) yield `\n✖ ${problem}\n`;
  yield `\n${note}`;
  for (const line of totals)
    yield `ℹ ${line.replace(/(?<=^(?:tests|fail) )\d+$/, (count) => String(Number(count) + problems.length))}\n`;
}
