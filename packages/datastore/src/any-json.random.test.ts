/**
 * Fuzzes every resource reader with objects whose fields are replaced by arbitrary JSON. No reader may throw, and all
 * output must be valid.
 */
import assert from "node:assert/strict";
import fc from "fast-check";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { felixParametersOf } from "@bulrush/config";
import { type ConvertedItem, converterOf, convertResources, KeyTracker, toItem } from "@bulrush/convert";
import { type Resource, validateResource, validateV1 } from "@bulrush/model";
import { DATASTORE_KINDS } from "@bulrush/model/testing";
import { IS_LONG } from "@bulrush/testkit";
import { withWriteDefaults } from "./api/write-defaults.ts";
import { etcdKeyOf } from "./drivers/etcd/key-layout.ts";
import { readItem } from "./drivers/etcd/read-item.ts";
import { serializeEtcdValue } from "./drivers/etcd/write-value.ts";
import { readObject } from "./drivers/kubernetes/driver/read-object.ts";
import { sourcesOf } from "./drivers/kubernetes/driver/source.ts";
import { parseManifest } from "./manifest/parse.ts";

/** Long test runs use a random seed; the default run uses a fixed seed. */
const PARAMETERS = { numRuns: IS_LONG ? 30_000 : 200 };

const OBJECTS = JSON.parse(
  readFileSync(join(import.meta.dirname, "..", "testdata", "every-field.json"), "utf8"),
) as readonly Resource[];

/** Edge-case values. They are parsed from JSON, as stored data is, so that `__proto__` becomes an own property. */
const EDGE_VALUES = [
  "null",
  '""',
  '"\\u0000\'\\"\\n"',
  "[]",
  "[null]",
  "[[]]",
  "{}",
  "true",
  "false",
  "0",
  "-1",
  "1.5",
  "1e300",
  '"x y"',
  '"((("',
  '"10.0.0.0/33"',
  '"constructor"',
  '"__proto__"',
  '{"__proto__":{"a":1},"constructor":1,"length":5}',
  `"${"a".repeat(300)}"`,
  `${"[".repeat(40)}${"]".repeat(40)}`,
].map((text) => JSON.parse(text) as unknown);

type FieldPath = readonly (string | number)[];

function fieldPaths(value: unknown, path: FieldPath = []): FieldPath[] {
  if (typeof value !== "object" || value === null) return [path];
  const nested = Object.entries(value).flatMap(([name, part]) =>
    fieldPaths(part, [...path, Array.isArray(value) ? Number(name) : name]),
  );
  return [path, ...nested];
}

function replaceAt(value: unknown, [first, ...rest]: FieldPath, part: unknown): unknown {
  if (first === undefined) return part;
  if (typeof value !== "object" || value === null) return value;
  const nested = replaceAt((value as Record<string | number, unknown>)[first], rest, part);
  if (Array.isArray(value)) return value.map((item: unknown, i) => (i === first ? nested : item));
  return { ...value, [first]: nested };
}

const mutatedResource: fc.Arbitrary<Resource> = fc.constantFrom(...OBJECTS).chain((valid) => {
  const paths = fieldPaths(valid).slice(1);
  const part = fc.oneof(
    { weight: 4, arbitrary: fc.constantFrom(...EDGE_VALUES) },
    { weight: 1, arbitrary: fc.jsonValue({ maxDepth: 3 }) },
  );
  return fc
    .array(fc.tuple(fc.constantFrom(...paths), part), { minLength: 1, maxLength: 3 })
    .map(
      (changes) =>
        changes.reduce<unknown>(
          (mutated, [path, replacement]) => replaceAt(mutated, path, replacement),
          valid,
        ) as Resource,
    );
});

const OPTIONS = { usePodCIDR: true };

/**
 * Asserts that a resource converts to values that pass wire format validation, and that deleting the resource deletes
 * those values.
 */
function assertConverts(item: ConvertedItem): void {
  const tracker = new KeyTracker(converterOf(item.kind, OPTIONS));
  const { updates } = tracker.set(item, "1");
  for (const { key, value } of updates) assert.deepEqual(validateV1(key, value), []);
  assert.equal(tracker.delete(item, "2").length, updates.length);
}

test("arbitrary JSON in a manifest never causes an exception or invalid output", () => {
  fc.assert(
    fc.property(mutatedResource, (mutated) => {
      validateResource(mutated);
      const { resources } = parseManifest(JSON.stringify(mutated), "f.json");
      for (const { key, value } of convertResources(resources, OPTIONS).updates)
        if (value !== undefined) assert.deepEqual(validateV1(key, value), []);
      for (const { resource } of resources) {
        validateResource(resource);
        withWriteDefaults(resource);
        const item = toItem(resource, OPTIONS);
        if (item !== undefined) assertConverts(item);
        if (resource.kind === "FelixConfiguration")
          felixParametersOf(resource as Parameters<typeof felixParametersOf>[0]);
      }
    }),
    PARAMETERS,
  );
});

const SOURCES = DATASTORE_KINDS.flatMap((kind) =>
  (["projectcalico.org/v3", "crd.projectcalico.org/v1"] as const).flatMap((group) => sourcesOf(kind, group)),
);

test("arbitrary JSON from the API server never causes an exception or invalid output", () => {
  fc.assert(
    fc.property(mutatedResource, fc.constantFrom(...SOURCES), fc.boolean(), (mutated, other, isOther) => {
      const matching = SOURCES.find(
        ({ apiVersion, kind }) => apiVersion === mutated.apiVersion && kind === mutated.kind,
      );
      const raw: unknown = JSON.parse(JSON.stringify(mutated));
      const read = readObject(raw, isOther ? other : (matching ?? other), OPTIONS);
      if (read.type === "item") assertConverts(read.item);
    }),
    PARAMETERS,
  );
});

test("arbitrary JSON in an etcd entry never causes an exception or invalid output", () => {
  const kinds = fc.constantFrom(...DATASTORE_KINDS);
  const name = fc.constantFrom("a", "default", "n-k8s-p-eth0", "10-0-0-0-26", "node.n", "knp.default.a");
  fc.assert(
    fc.property(mutatedResource, kinds, name, fc.boolean(), (mutated, other, resourceName, isOther) => {
      const matching = DATASTORE_KINDS.find((kind) => kind === mutated.kind);
      const kind = isOther || matching === undefined ? other : matching;
      const spec = { node: "n", cidr: "10.0.0.0/26" };
      const key =
        etcdKeyOf(kind, { namespace: "ns", name: resourceName }, spec) ??
        etcdKeyOf(kind, { namespace: "", name: resourceName }, spec);
      if (key === undefined) return;
      const stored = [
        JSON.stringify(mutated),
        JSON.stringify(mutated.spec ?? null),
        serializeEtcdValue(kind, { ...mutated, metadata: { name: resourceName } }).toString(),
      ];
      for (const text of stored) {
        const entry = { key: Buffer.from(key), value: Buffer.from(text), create_revision: 1n, mod_revision: 1n };
        const item = readItem(kind, entry);
        if (item !== undefined) assertConverts(item);
      }
    }),
    PARAMETERS,
  );
});
