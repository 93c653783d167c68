import { pluralize, printable } from "@bulrush/base";
import { nodeEndsText } from "@bulrush/verdict";
import type { Output } from "../cli/io.ts";
import { flowText, sideLines, verdictRecord, wrapExplanation } from "../flow/print-verdict.ts";
import { type FlowResult, isFailed, MAX_SHOWN, type TestResult } from "./run-tests.ts";

/** Formats a test result as a status line, followed by the expected and actual values of each failing flow. */
export function testText({ test, passed, flows }: TestResult, out: Output): string {
  const count = flows.length === 1 ? "" : out.style("dim", ` (${flows.length} flows)`);
  const lines = [`${passed ? out.style("green", "pass") : out.style("red", "FAIL")}  ${printable(test.name)}${count}`];
  const failed = flows.filter(isFailed);
  for (const line of failed.slice(0, MAX_SHOWN).flatMap((flow) => flowLines(flow, out))) lines.push(`      ${line}`);
  if (failed.length > MAX_SHOWN) lines.push(`      ... and ${failed.length - MAX_SHOWN} more flows`);
  return wrapExplanation(lines, out);
}

/** Formats the summary of a test run, such as "3 tests, 5 flows: 2 passed, 1 failed". */
export function summaryText(results: readonly TestResult[], out: Output): string {
  const passed = results.filter((result) => result.passed).length;
  const failed = results.length - passed;
  const flows = results.reduce((sum, result) => sum + result.flows.length, 0);
  const passedText = failed === 0 ? out.style("green", `${passed} passed`) : `${passed} passed`;
  const failedText = failed === 0 ? "0 failed" : out.style("red", `${failed} failed`);
  return `${pluralize(results.length, "test")}, ${pluralize(flows, "flow")}: ${passedText}, ${failedText}\n`;
}

/** Converts a test result to its JSON output form. */
export function testRecord(file: string, { test, passed, flows }: TestResult): Record<string, unknown> {
  return {
    file,
    line: test.line,
    name: test.name,
    passed,
    flows: flows.map(({ flow, error, verdict, differences }) => ({
      ...flow,
      ...(verdict === undefined ? { error } : verdictRecord(verdict, false)),
      passed: error === undefined && differences.length === 0,
      differences,
    })),
  };
}

/** Formats test results as JUnit XML that is valid under junit-10.xsd, the strict schema of Jenkins' xUnit plugin. */
export function junitXml(file: string, results: readonly TestResult[]): string {
  const failures = results.filter(({ passed }) => !passed).length;
  const counts = `tests="${results.length}" failures="${failures}" errors="0"`;
  const lines = [
    '<?xml version="1.0" encoding="UTF-8"?>',
    `<testsuites ${counts}>`,
    `  <testsuite name=${quoteXml(file)} file=${quoteXml(file)} ${counts}>`,
  ];
  for (const { test, passed, flows } of results) {
    const head = `    <testcase name=${quoteXml(test.name)} classname=${quoteXml(file)}`;
    if (passed) {
      lines.push(`${head}/>`);
      continue;
    }
    const failed = flows.filter(isFailed);
    const text = [...failed.slice(0, MAX_SHOWN).flatMap((flow) => flowLines(flow, PLAIN)), `at ${file}:${test.line}`];
    lines.push(
      `${head}>`,
      `      <failure message=${quoteXml(`${pluralize(failed.length, "flow")} not as expected`)}>${escapeXml(text.join("\n"))}</failure>`,
      "    </testcase>",
    );
  }
  return `${[...lines, "  </testsuite>", "</testsuites>"].join("\n")}\n`;
}

const PLAIN: Pick<Output, "style"> = { style: (_style, text) => text };

/** Formats a failing flow with its expected and actual values and its deciding rules. */
function flowLines({ flow, error, verdict, differences }: FlowResult, out: Pick<Output, "style">): string[] {
  const lines = [flowText(flow)];
  if (error !== undefined) return [...lines, `  cannot be evaluated: ${printable(error)}`];
  for (const { field, expected, actual } of differences)
    lines.push(
      `  ${out.style("green", `- expected ${field}: ${printable(expected)}`)}`,
      `  ${out.style("red", `+ actual   ${field}: ${printable(actual)}`)}`,
    );
  const sides = [
    ...(["egress", "ingress"] as const).map((direction) => [direction, direction, verdict?.[direction]] as const),
    ...(verdict?.hosts ?? []).map(
      (host) => [`${host.direction} at host endpoint ${host.endpoint}`, host.direction, host] as const,
    ),
  ];
  for (const [label, direction, side] of sides)
    for (const line of side === undefined ? [] : sideLines(label, direction, side, out, false)) lines.push(`  ${line}`);
  if (verdict !== undefined)
    for (const line of [...nodeEndsText(verdict), ...(verdict.notes ?? []).map((note) => `note: ${note}`)])
      lines.push(`  ${printable(line)}`);
  return lines;
}

/** Quotes an attribute value. A parser would replace literal tabs and line breaks with spaces. */
function quoteXml(text: string): string {
  return `"${escapeXml(text).replaceAll(/[\t\n\r]/g, (char) => `&#${char.charCodeAt(0)};`)}"`;
}

/** Escapes text for XML. Control characters that XML 1.0 cannot represent become "?". */
function escapeXml(text: string): string {
  return text
    .replaceAll(/[^\t\n\r\u{20}-\u{d7ff}\u{e000}-\u{fffd}\u{10000}-\u{10ffff}]/gu, "?")
    .replaceAll("&", "&amp;")
    .replaceAll("<", "&lt;")
    .replaceAll(">", "&gt;")
    .replaceAll('"', "&quot;");
}
