/** Substitutes variables as the `postBuild` step of a Flux Kustomization does. */
import { formatYaml, readYamlDocument } from "@bulrush/kube/yaml";
import { isObject, type JsonObject, sameValue } from "@bulrush/model";
import { objectAt, stringAt } from "./object-at.ts";
import { nameOf } from "./skipped.ts";

export interface Variables {
  /** An encrypted value is undefined. */
  readonly values: ReadonlyMap<string, string | undefined>;
  /** The number of ConfigMaps and Secrets that were not found, including optional ones. */
  readonly missing: number;
  /** Whether a required source is missing, so that a variable without a value may have one in the cluster. */
  readonly isPartial: boolean;
}

const DISABLE_KEY = "kustomize.toolkit.fluxcd.io/substitute";
const MAX_LENGTH = 4 * 1024 * 1024;

/**
 * Collects the variables of a Kustomization. Returns undefined if Flux would substitute nothing.
 *
 * @param find Returns the definitions of an object, given `Kind namespace/name`. They are used if they agree.
 */
export function variablesOf(
  kustomization: JsonObject,
  find: (name: string) => readonly JsonObject[],
): Variables | undefined {
  const { substitute, substituteFrom = [], substituteStrategy } = objectAt(kustomization, "spec", "postBuild");
  const namespace = stringAt(kustomization, "metadata", "namespace");
  const values = new Map<string, string | undefined>();
  const add = (data: unknown, encoding: BufferEncoding = "utf8"): void => {
    for (const [name, value] of Object.entries(objectAt(data))) {
      const text = Buffer.from(String(value), encoding).toString();
      values.set(name, `${String(value)}${text}`.includes("ENC[") ? undefined : text.replaceAll("\n", ""));
    }
  };
  const missing = [substituteFrom].flat().filter((reference) => {
    const { kind, name } = objectAt(reference);
    const [source, ...others] = find(nameOf({ kind, metadata: { name, namespace } }));
    if (source === undefined || others.some((other) => !sameValue(other, source))) return true;
    add(source["data"], kind === "Secret" ? "base64" : "utf8");
    add(source["stringData"]);
    return false;
  });
  add(substitute);
  if (values.size === 0 && missing.length === 0 && substituteStrategy !== "Always") return undefined;
  return { values, missing: missing.length, isPartial: missing.some((it) => objectAt(it)["optional"] !== true) };
}

/**
 * Substitutes `${NAME}` and `${NAME:=default}`, which is also written with `=` or `:-`. Other expressions, and variables
 * whose value is unknown, are left as they are. Like Flux, it works on YAML text, so `${PORT}` can become a number.
 */
export function substitute(object: JsonObject, { values, isPartial }: Variables): JsonObject {
  const isDisabled = ["labels", "annotations"].some(
    (it) => stringAt(object, "metadata", it, DISABLE_KEY) === "disabled",
  );
  if (isDisabled || !JSON.stringify(object).includes("${")) return object;
  let added = 0;
  const text = formatYaml(object).replace(
    /\$\$|\$\{(\w+)(?:(?::?=|:-)([^${}]*))?\}/g,
    (expression, name: string | undefined, fallback: string | undefined) => {
      if (name === undefined) return "$";
      const value = values.get(name);
      if (value === undefined) return (values.has(name) || isPartial ? undefined : fallback) ?? expression;
      added += value.length;
      return added > MAX_LENGTH ? expression : value || (fallback ?? "");
    },
  );
  const document = readYamlDocument(text);
  return "value" in document && isObject(document.value) ? document.value : object;
}
