import { formatProblem, type Problem } from "@bulrush/convert";
import type { DatastoreLogger } from "../../api/logger.ts";

/**
 * Returns a function that takes the full problem list and logs each problem when it appears and when it is resolved.
 */
export function problemLog(logger: DatastoreLogger | undefined): (problems: readonly Problem[]) => void {
  let previous: ReadonlySet<string> = new Set();
  return (problems) => {
    const current = new Map(problems.map((problem) => [formatProblem(problem), problem.severity]));
    for (const [problem, severity] of current)
      if (!previous.has(problem)) logger?.[severity === "error" ? "error" : "warn"]("Manifest problem", { problem });
    for (const problem of previous) if (!current.has(problem)) logger?.info("Manifest problem resolved", { problem });
    previous = new Set(current.keys());
  };
}
