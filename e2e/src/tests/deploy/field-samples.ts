/** Builds a valid object for each field of the shipped CRD files, without the model or the policies' generator. */
import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { type FieldPath, type JsonObject } from "@bulrush/model";
import type { V1CustomResourceDefinition } from "@kubernetes/client-node";
import { parse } from "yaml";
import type { KubeObject } from "../../harness/kube/kube-admin.ts";
import { DEPLOY } from "./chart.ts";

interface Schema {
  readonly type?: string;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
  readonly items?: Schema;
  readonly enum?: readonly unknown[];
  readonly minimum?: number;
  readonly pattern?: string;
  readonly format?: string;
  readonly anyOf?: readonly Schema[];
}

export interface FieldSample {
  /** An object in the namespace `default` that sets the field. */
  readonly object: KubeObject;
  readonly path: FieldPath;
  /** The fields that the CRD defines beside this one, including itself. */
  readonly siblings: readonly string[];
}

/** Values that satisfy the CRDs' CEL rules, for a field whose own fields are not under test. */
const VALUES: JsonObject = {
  cidr: "10.0.0.0/16",
  blockSize: 26,
  subject: { namespaces: {} },
  destinationPort: { number: 80 },
  peerIP: "10.0.0.1",
  reachableBy: "10.0.0.2",
  interfaceName: "eth0",
  asNumber: 64_512,
};

/** Sibling fields that the CRDs' CEL rules require. */
const COMPANIONS: Readonly<Record<string, JsonObject>> = {
  icmp: { protocol: "ICMP" },
  notICMP: { protocol: "ICMP" },
  source: { protocol: "TCP" },
  destination: { protocol: "TCP" },
  code: { type: 1 },
  localWorkloadSelector: { asNumber: 64_512 },
};

const FORMATS: JsonObject = {
  cidr: "10.0.0.0/16",
  ipv4: "10.0.0.1",
  ipv6: "fd00::1",
  "date-time": "2030-01-01T00:00:00Z",
};
const STRINGS = ["a", "10.0.0.0/16", "10.0.0.1", "1s", "1", "1:1", "a.example", "TCP", "fd00::/64", "Enabled", "1M"];

/** Returns a value that has its required fields and the field at `path`. */
function build(schema: Schema, name: string, path: FieldPath): unknown {
  const [next, ...rest] = path;
  if (next === undefined && VALUES[name] !== undefined) return VALUES[name];
  if (schema.items) return [build(schema.items, "", rest)];
  if (schema.type === "object") {
    const properties = schema.properties ?? {};
    const companions = Object.entries(COMPANIONS[String(next)] ?? {}).filter(([field]) => field in properties);
    const wanted = [...(schema.required ?? []), "interfaceName", String(next)].filter((field) => field in properties);
    const values = wanted.map((field) => [field, build(properties[field] ?? {}, field, field === next ? rest : [])]);
    return Object.fromEntries([...companions, ...values]);
  }
  if (schema.enum) return schema.enum[0];
  if (schema.type === "boolean") return false;
  if (schema.type !== "string") return schema.minimum ?? 1;
  const format = [schema, ...(schema.anyOf ?? [])].find((option) => option.format)?.format;
  if (format !== undefined) return FORMATS[format];
  const pattern = new RegExp(schema.pattern?.replace("(?i)", "") ?? "", "i");
  return STRINGS.find((text) => pattern.test(text)) ?? assert.fail(`No sample for ${name}: ${schema.pattern}`);
}

function* fieldsOf(schema: Schema, parent: FieldPath): Iterable<Omit<FieldSample, "object">> {
  if (schema.items) yield* fieldsOf(schema.items, [...parent, 0]);
  for (const [name, child] of Object.entries(schema.properties ?? {})) {
    const path = [...parent, name];
    // The API server itself reads the other top-level fields, and discards the status of a new object.
    if (path[0] !== "spec") continue;
    yield { path, siblings: Object.keys(schema.properties ?? {}) };
    yield* fieldsOf(child, path);
  }
}

/** Returns a sample for `spec` and every field below it, in every kind, API group and version. */
export function fieldSamples(): FieldSample[] {
  return globSync(join(DEPLOY, "crds/*/*.yaml")).flatMap((file) => {
    const { group, names, scope, versions } = (parse(readFileSync(file, "utf8")) as V1CustomResourceDefinition).spec;
    const metadata = { name: "sample", ...(scope === "Namespaced" && { namespace: "default" }) };
    return versions.flatMap(({ name, schema }) => {
      const root = schema?.openAPIV3Schema as Schema;
      const header = { apiVersion: `${group}/${name}`, kind: names.kind, metadata };
      return [...fieldsOf(root, [])].map(({ path, siblings }) => ({
        object: { ...header, ...(build(root, "", path) as JsonObject) },
        path,
        siblings,
      }));
    });
  });
}
