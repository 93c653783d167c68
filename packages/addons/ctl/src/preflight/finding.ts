import { messageOf } from "@bulrush/base";
import { isOperational } from "../errors.ts";

/** One result of a check. Every result other than a pass has a remedy. */
export interface PreflightFinding {
  readonly status: "pass" | "warn" | "fail";
  /** Describes the result and names the affected object. */
  readonly message: string;
  /** An imperative sentence without a final period. Empty if the check passed. */
  readonly remedy: string;
}

/** A finding as printed in JSON, with the name of its check. */
export interface CheckResult extends PreflightFinding {
  readonly check: string;
}

/** Checks by name, in output order. A check throws if it cannot read its input, and has no finding if nothing needs it. */
export type Checks = Readonly<Record<string, () => readonly PreflightFinding[] | Promise<readonly PreflightFinding[]>>>;

export const pass = (message: string): PreflightFinding => ({ status: "pass", message, remedy: "" });
export const warn = (message: string, remedy: string): PreflightFinding => ({ status: "warn", message, remedy });
export const fail = (message: string, remedy: string): PreflightFinding => ({ status: "fail", message, remedy });

/** Returns the findings, or a pass with `message` if there are none. */
export function orPass(findings: readonly PreflightFinding[], message: string): readonly PreflightFinding[] {
  return findings.length > 0 ? findings : [pass(message)];
}

const NOT_CHECKED = "Not checked: ";

/** Returns the finding of a check that this invocation cannot make. */
export function notChecked(reason: string, remedy: string): readonly PreflightFinding[] {
  return [warn(NOT_CHECKED + reason, remedy)];
}

export function isNotChecked({ message }: PreflightFinding): boolean {
  return message.startsWith(NOT_CHECKED);
}

/** Runs the checks in order. A check that cannot read its input fails with `remedy`, and the others still run. */
export async function runChecks(checks: Checks, remedy: string): Promise<CheckResult[]> {
  const results: CheckResult[] = [];
  for (const [check, run] of Object.entries(checks)) {
    try {
      for (const finding of await run()) results.push({ check, ...finding });
    } catch (error) {
      if (!isOperational(error)) throw error;
      results.push({ check, ...fail(`Could not check: ${messageOf(error)}`, remedy) });
    }
  }
  return results;
}

/** Returns a function that calls `read` on first use and then repeats its result or error. */
export function once<T>(read: () => T | Promise<T>): () => Promise<T> {
  let result: Promise<T> | undefined;
  return () => (result ??= Promise.resolve().then(read));
}
