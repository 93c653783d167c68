/** Domain name patterns: a name in which at most one label is `*`, which stands for one or more labels. */
import { getOrInsert } from "@bulrush/base";
import { expect, type Format } from "../schema/builders.ts";

const LABEL = "[a-zA-Z0-9]([-a-zA-Z0-9_]*[a-zA-Z0-9])?";
/** Maximum length of a name as written. RFC 1035 (section 2.3.4) allows this length only with the final dot. */
const MAX_LENGTH = 254;

function format(expects: string, pattern: string): Format {
  const regex = new RegExp(pattern);
  return expect<string>(expects, (text) => text.length <= MAX_LENGTH && regex.test(text), { pattern });
}

/** A pattern of a Calico policy or network set. The wildcard can be in any position, but not the only label. */
export const domainPattern = format(
  "a domain name with at most one * as a whole label, such as example.com, *.example.com or api.*.example.com",
  `^((\\*\\.)?${LABEL}|(${LABEL}\\.)+\\*)(\\.${LABEL})*\\.?$`,
);

/** The pattern of `DomainName` in sigs.k8s.io/network-policy-api: two or more labels, optionally after `*.`. */
export const kubernetesDomainPattern = format(
  "a domain name, such as example.com or *.example.com",
  `^(\\*\\.)?(${LABEL}\\.)+${LABEL}\\.?$`,
);

export function isDomainPattern(text: string): boolean {
  return domainPattern.test(text);
}

/** Returns a name or pattern without its final dot and with ASCII letters in lowercase (RFC 4343). */
export function canonicalDomain(text: string): string {
  return text.replace(/\.$/, "").replaceAll(/[A-Z]+/g, (letters) => letters.toLowerCase());
}

/** Returns the keys under which to look a canonical name up in an index of exact and leading-wildcard patterns. */
export function patternsMatching(name: string): string[] {
  const patterns = [name];
  for (let dot = name.indexOf(".", 1); dot > 0; dot = name.indexOf(".", dot + 1)) patterns.push(`*${name.slice(dot)}`);
  return patterns;
}

const compiled = new WeakMap<readonly string[], { readonly exact: Set<string>; readonly wildcards: string[][] }>();

/**
 * Returns true if a canonical name matches any of the canonical patterns, which must not change afterward. It takes one
 * lookup, and one comparison for each wildcard. A pattern, used as a name, matches the patterns that cover all its names.
 */
export function matchesDomain(patterns: readonly string[], name: string): boolean {
  const index = getOrInsert(compiled, patterns, () => {
    const wildcards = patterns.filter((pattern) => pattern.includes("*")).map((pattern) => pattern.split("*"));
    return { exact: new Set(patterns), wildcards };
  });
  return (
    index.exact.has(name) ||
    index.wildcards.some(
      ([start = "", end = ""]) =>
        name.length > start.length + end.length && name.endsWith(end) && name.startsWith(start),
    )
  );
}
