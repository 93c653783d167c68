import { tryParseSelector } from "@bulrush/selector";
import { usageError } from "../errors.ts";

/** Matches one kubectl label requirement: `a`, `!a`, `a=b`, `a==b` or `a!=b`. */
const REQUIREMENT = /^(!?)\s*([\w./-]+)\s*(?:(==?|!=)\s*([\w.-]*))?$/;

/**
 * Parses a label filter in kubectl syntax (`app=web,tier!=db,!legacy`) or Calico selector syntax (`app == 'web' &&
 * has(tier)`).
 *
 * @throws CtlError CTL_USAGE if the filter is invalid.
 */
export function parseLabelFilter(text: string): (labels: Readonly<Record<string, string>>) => boolean {
  const parts = text.split(",").map((part) => REQUIREMENT.exec(part.trim()));
  const isPlain = parts.every((part) => part !== null && (part[1] === "" || part[3] === undefined));
  const expression = isPlain ? parts.map((part) => requirement(part ?? [])).join(" && ") : text;
  const result = tryParseSelector(expression);
  if (!result.ok) throw usageError(`Invalid label selector "${text}": ${result.error.message}`);
  return (labels) => result.selector.evaluate(new Map(Object.entries(labels)));
}

function requirement([, not = "", name = "", operator, value = ""]: readonly string[]): string {
  if (operator === undefined) return `${not}has(${name})`;
  return `${name} ${operator === "!=" ? "!=" : "=="} "${value}"`;
}
