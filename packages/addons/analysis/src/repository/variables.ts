/** Stands in for the values that only a deployer knows, so that the other fields of an object can be evaluated. */
import { crc32 } from "node:zlib";
import { isObject, type JsonObject, type Resource } from "@bulrush/model";

/** The placeholder for a required chart value that no file sets. */
export const UNSET = "bulrush-unset";
const VARIABLE = new RegExp(String.raw`\$\{[^{}]*\}|${UNSET}`, "g");

/** Matches `${NAME}`, also with a default as in `${NAME:=value}`, unless it is escaped as `$${NAME}`. */
const SUBSTITUTION = /(?<!\$)\$\{(\w+)(?::?[=-][^${}]*)?\}/g;
const CIDR_FIELD = /^(?:cidr|except|nets|notNets|loadBalancerSourceRanges)$/;
const ADDRESS_FIELD = /IPs?$/;
const PORT_FIELD = /^(?:ports?|(?:target|container|end)Port|notPorts)$/;

interface Replacement {
  readonly placeholderJson: string;
  /** The replaced text, as `field: value`. */
  readonly original: string;
}

/** Substitutes the variables that have a short value. Like Flux, it works on text, so `${PORT}` can become a number. */
export function substitute(text: string, variables: JsonObject = {}): string {
  return text.replace(SUBSTITUTION, (expression, name: string) => {
    const value = variables[name];
    const isShortLiteral = typeof value === "string" && /^.{1,253}$/.test(value) && !value.includes("$");
    return isShortLiteral ? value : expression;
  });
}

/**
 * Replaces each `${NAME}` with a value that is valid in its field, and is the same wherever the variable is used.
 * `variablesIn` returns the replaced texts that policy depends on, given the resource that the object was read as.
 */
export function withPlaceholders(object: JsonObject): {
  readonly value: JsonObject;
  variablesIn(resource: Resource): readonly string[];
} {
  const replacements: Replacement[] = [];
  const fill = (value: unknown, field: string): unknown => {
    if (Array.isArray(value)) return value.map((item) => fill(item, field));
    if (isObject(value)) return Object.fromEntries(Object.entries(value).map(([name, it]) => [name, fill(it, name)]));
    if (typeof value !== "string" || value.search(VARIABLE) < 0) return value;
    const placeholder = placeholderFor(field, value);
    replacements.push({ placeholderJson: JSON.stringify(placeholder), original: `${field}: ${value}` });
    return placeholder;
  };
  return {
    value: fill(object, "") as JsonObject,
    variablesIn({ metadata: { annotations = {}, ...metadata }, spec }) {
      const calicoAnnotations = Object.entries(annotations).filter(([key]) => key.includes("calico"));
      const relevantJson = JSON.stringify([metadata, calicoAnnotations, spec]);
      const used = replacements.filter(({ placeholderJson }) => relevantJson.includes(placeholderJson));
      return used.map(({ original }) => original);
    },
  };
}

function placeholderFor(field: string, text: string): string | number {
  const hash = crc32(text);
  // 198.18.0.0/16 is reserved for benchmarks, so no rule is likely to name it.
  const address = `198.18.${hash % 256}.0`;
  if (CIDR_FIELD.test(field)) return `${address}/24`;
  if (ADDRESS_FIELD.test(field)) return address;
  if (PORT_FIELD.test(field)) return 60_000 + (hash % 5_000);
  return text.replace(VARIABLE, (variable) => {
    const name = variable.replace(/[\W_]/g, "").toLowerCase();
    return `var-${name}`;
  });
}
