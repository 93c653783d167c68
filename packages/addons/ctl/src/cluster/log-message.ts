import { truncate } from "@bulrush/base";
import * as v from "valibot";

/** Characters of a log message that are quoted. */
const MAX_LENGTH = 250;

const detail = v.fallback(
  v.optional(
    v.union([
      v.string(),
      v.pipe(
        v.object({ message: v.string() }),
        v.transform(({ message }) => message),
      ),
    ]),
  ),
  undefined,
);
const WARNING_RECORD = v.pipe(
  v.string(),
  v.parseJson(),
  v.object({
    level: v.picklist(["warn", "error", "fatal"]),
    msg: v.string(),
    error: detail,
    problem: detail,
    problems: v.fallback(v.optional(v.array(v.string())), undefined),
    reason: detail,
  }),
);

/**
 * Returns what best explains a failure in the end of a log: the plain text of a program that crashed or printed an
 * error, or else the last warning or error record. Returns undefined if there is neither.
 */
export function lastLogMessage(log: string): string | undefined {
  const lines = log.split("\n").map((line) => line.trim());
  // The first line may be the rest of a record.
  const plain = lines.filter((line) => line !== "" && !line.startsWith("{") && !line.endsWith("}"));
  if (plain.length > 0) return truncate(plain.join("; "), MAX_LENGTH);
  for (const line of lines.toReversed()) {
    const record = v.safeParse(WARNING_RECORD, line);
    if (!record.success) continue;
    const { msg, error, problem, problems, reason } = record.output;
    const cause = error ?? problem ?? problems?.join("; ") ?? reason;
    return truncate(cause === undefined ? msg : `${msg}: ${cause}`, MAX_LENGTH);
  }
  return undefined;
}
