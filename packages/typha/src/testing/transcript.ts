import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { assertGolden } from "@bulrush/testkit";

/** One command of a transcript and its expected output. */
interface TranscriptStep {
  /** Comments and blank lines before the command, kept as they are. */
  readonly comments: string;
  /** First word of the command. */
  readonly command: string;
  readonly args: readonly string[];
  readonly expected: string;
}

/**
 * Runs a golden transcript. Each block has a command line, a `----` line and the expected output up to the next blank
 * line. Lines that start with `#` are comments. With BULRUSH_REWRITE=1, the file is rewritten instead of compared.
 */
export async function runTranscript(
  file: URL,
  run: (command: string, args: readonly string[]) => string | Promise<string>,
): Promise<void> {
  const steps = parseTranscript(readFileSync(file, "utf8"));
  assert.ok(steps.length > 0, `No command in ${file.pathname}`);
  const rewritten: string[] = [];
  for (const step of steps) {
    const line = [step.command, ...step.args].join(" ");
    const output = (await run(step.command, step.args)).trimEnd();
    rewritten.push(`${step.comments}${line}\n----\n${output}\n`);
  }
  assertGolden(file, rewritten.join("\n"));
}

function parseTranscript(text: string): TranscriptStep[] {
  const steps: TranscriptStep[] = [];
  const lines = text.split("\n");
  let comments = "";
  for (let i = 0; i < lines.length; i++) {
    const line = lines[i] ?? "";
    if (line.startsWith("#")) {
      comments += `${line}\n`;
      if (lines[i + 1] === "") comments += "\n";
      continue;
    }
    if (line.trim() === "") continue;
    const [command = "", ...args] = line.trim().split(/\s+/);
    const output: string[] = [];
    assert.equal(lines[++i], "----", `Line ${i + 1}: expected "----" after "${line}"`);
    while (i + 1 < lines.length && (lines[i + 1] ?? "").trim() !== "") output.push(lines[++i] ?? "");
    steps.push({ comments, command, args, expected: output.join("\n").trimEnd() });
    comments = "";
  }
  return steps;
}
