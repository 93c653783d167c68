import { tryParseSelector } from "@bulrush/selector";
import { usageError } from "../errors.ts";

/** Matches one kubectl label requirement: `a`, `!a`, `a=b`, `a==b`, `a!=b`, `a in (b,c)` or `a notin (b,c)`. */
const REQUIREMENT = /^(!?)\s*([\w./-]+)(?:\s*(==?|!=)\s*([\w.-]*)|\s+(in|notin)\s*\((.*)\))?$/;
/** Matches a comma outside parentheses. */
const SEPARATOR = /,(?![^()]*\))/;

/**
 * Parses a label filter in kubectl syntax (`app=web,tier!=db,!legacy`) or Calico selector syntax (`app == 'web' &&
 * has(tier)`).
 *
 * @throws CtlError CTL_USAGE if the filter is invalid.
 */
export function parseLabelFilter(text: string): (labels: Readonly<Record<string, string>>) => boolean {
  const parts = text.split(SEPARATOR).map(requirement);
  const expression = parts.includes(undefined) ? text : parts.join(" && ");
  const result = tryParseSelector(expression);
  if (!result.ok) throw usageError(`Invalid label selector "${text}": ${result.error.message}`);
  return (labels) => result.selector.evaluate(new Map(Object.entries(labels)));
}

/** Converts a kubectl label requirement to Calico syntax. Returns undefined for any other text. */
function requirement(text: string): string | undefined {
  const [, not, name, comparison, single, membership, list] = REQUIREMENT.exec(text.trim()) ?? [];
  if (name === undefined) return undefined;
  const values = (single ?? list)?.split(",").map((value) => value.trim());
  if (values === undefined) return `${not}has(${name})`;
  if (not !== "" || values.some((value) => /[^\w.-]/.test(value))) return undefined;
  return `${name} ${membership ?? (comparison === "!=" ? "notin" : "in")} {"${values.join('", "')}"}`;
}
