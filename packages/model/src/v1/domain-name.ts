/** Domain name patterns, as ClusterNetworkPolicy defines them: a name, optionally prefixed with `*.`. */
import { expect } from "../schema/builders.ts";

/** The pattern of `DomainName` in sigs.k8s.io/network-policy-api. */
const PATTERN = /^(\*\.)?([a-zA-Z0-9]([-a-zA-Z0-9_]*[a-zA-Z0-9])?\.)+[a-zA-Z0-9]([-a-zA-Z0-9_]*[a-zA-Z0-9])?\.?$/;
/** Maximum length of a name with its final dot (RFC 1035, section 2.3.4). */
const MAX_LENGTH = 254;

export function isDomainPattern(text: string): boolean {
  return text.length <= MAX_LENGTH && PATTERN.test(text);
}

export const domainPattern = expect<string>("a domain name, such as example.com or *.example.com", isDomainPattern, {
  pattern: PATTERN.source,
});

/** Returns a name or pattern without its final dot and with ASCII letters in lowercase (RFC 4343). */
export function canonicalDomain(text: string): string {
  return text.replace(/\.$/, "").replaceAll(/[A-Z]+/g, (letters) => letters.toLowerCase());
}

/** Returns the patterns that match a canonical name: the name itself, and a wildcard for each of its parents. */
export function patternsMatching(name: string): string[] {
  const patterns = [name];
  for (let dot = name.indexOf(".", 1); dot > 0; dot = name.indexOf(".", dot + 1)) patterns.push(`*${name.slice(dot)}`);
  return patterns;
}

const compiled = new WeakMap<readonly string[], { readonly plain: Set<string>; readonly infixes: string[][] }>();

/** Returns true if a canonical name matches any of the canonical patterns. A `*` stands for one or more labels. */
export function matchesDomain(patterns: readonly string[], name: string): boolean {
  let index = compiled.get(patterns);
  if (index === undefined) {
    const infixes = patterns.filter((pattern) => pattern.indexOf("*") > 0).map((pattern) => pattern.split("*"));
    compiled.set(patterns, (index = { plain: new Set(patterns), infixes }));
  }
  const { infixes, plain } = index;
  return (
    patternsMatching(name).some((pattern) => plain.has(pattern)) ||
    infixes.some(
      ([start = "", end = ""]) =>
        name.length > start.length + end.length && name.startsWith(start) && name.endsWith(end),
    )
  );
}
