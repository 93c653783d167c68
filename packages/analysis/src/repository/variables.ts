/** Stands in for the values that only a deployer knows, so that the other fields of an object can be evaluated. */
import { crc32 } from "node:zlib";
import { isObject, type JsonObject, type Resource } from "@bulrush/model";

/** The placeholder for a required chart value that no file sets. */
export const UNSET = "bulrush-unset";
const VARIABLE = new RegExp(String.raw`\$\{[^{}]*\}|${UNSET}`, "g");

/** Substitutes the variables that have a short value. Like Flux, it works on text, so `${PORT}` can become a number. */
export function substitute(text: string, variables: JsonObject = {}): string {
  return text.replace(/(?<!\$)\$\{(\w+)(?::?[=-][^${}]*)?\}/g, (expression, name: string) => {
    const value = variables[name];
    return typeof value === "string" && /^.{1,253}$/.test(value) && !value.includes("$") ? value : expression;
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
  const replaced: (readonly [placeholder: string, text: string])[] = [];
  const fill = (value: unknown, field: string): unknown => {
    if (Array.isArray(value)) return value.map((item) => fill(item, field));
    if (isObject(value)) return Object.fromEntries(Object.entries(value).map(([name, it]) => [name, fill(it, name)]));
    if (typeof value !== "string" || value.search(VARIABLE) < 0) return value;
    const n = crc32(value);
    // 198.18.0.0/16 is reserved for benchmarks, so no rule is likely to name it.
    const address = `198.18.${n % 256}.0`;
    let placeholder: string | number = value.replace(VARIABLE, (it) => `var-${it.replace(/[\W_]/g, "").toLowerCase()}`);
    if (/^(?:cidr|except|nets|notNets|loadBalancerSourceRanges)$/.test(field)) placeholder = `${address}/24`;
    else if (/IPs?$/.test(field)) placeholder = address;
    else if (/^(?:ports?|(?:target|container|end)Port|notPorts)$/.test(field)) placeholder = 60_000 + (n % 5_000);
    replaced.push([JSON.stringify(placeholder), `${field}: ${value}`]);
    return placeholder;
  };
  return {
    value: fill(object, "") as JsonObject,
    variablesIn({ metadata: { annotations = {}, ...metadata }, spec }) {
      const read = JSON.stringify([
        metadata,
        Object.entries(annotations).filter(([it]) => it.includes("calico")),
        spec,
      ]);
      return replaced.flatMap(([placeholder, text]) => (read.includes(placeholder) ? text : []));
    },
  };
}
