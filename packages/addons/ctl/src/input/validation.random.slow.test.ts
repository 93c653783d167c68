/** Fuzzes the validation pipeline with corrupted manifests and checks that it returns results without throwing. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { loadManifests } from "@bulrush/datastore/manifests";
import { convertResources } from "@bulrush/convert";
import { IS_LONG } from "@bulrush/testkit";
import fc from "fast-check";
import { validateManifests } from "./validation.ts";

/** Long test runs use a random seed; short runs use a fixed seed. */
const PARAMETERS = { numRuns: IS_LONG ? 1500 : 60 };

/** A fixture with one fully populated resource of each kind. */
const FILE = join(import.meta.dirname, "../../../../datastore/testdata/every-field.json");
const OBJECTS = JSON.parse(readFileSync(FILE, "utf8")) as readonly unknown[];

const EDGE_CASES: readonly unknown[] = [
  null,
  "",
  [],
  {},
  true,
  0,
  "(((",
  "10.0.0.1/8",
  "0.0.0.0/24",
  "__proto__",
  [null],
  { a: 1 },
];

/** Returns a copy of `value` with some fields replaced by edge-case values, chosen by the numbers from `next`. */
function corrupt(value: unknown, next: () => number): unknown {
  if (next() % 40 === 0) return EDGE_CASES[next() % EDGE_CASES.length];
  if (Array.isArray(value)) return value.map((item) => corrupt(item, next));
  if (typeof value !== "object" || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([name, part]) => [name, corrupt(part, next)]));
}

test("validateManifests() returns a result for every resource in corrupted manifests", async () => {
  await fc.assert(
    fc.asyncProperty(fc.array(fc.nat({ max: 4000 }), { minLength: 50, maxLength: 50 }), async (numbers) => {
      let index = 0;
      const next = (): number => ((numbers[index % numbers.length] ?? 0) + index++ * 7) >>> 0;
      const items = OBJECTS.filter(() => next() % 3 > 0).map((object) => corrupt(object, next));
      const stdin = (async function* () {
        await Promise.resolve();
        yield Buffer.from(JSON.stringify({ apiVersion: "v1", kind: "List", items }));
      })();
      const loaded = await loadManifests("-", { stdin });
      const { updates, problems } = convertResources(loaded.resources);
      const input = { resources: loaded.resources, updates, problems: [...loaded.problems, ...problems] };
      const { validations } = validateManifests(input);
      assert.ok(validations.length >= loaded.resources.length);
      for (const { valid, errors, warnings } of validations) {
        assert.equal(valid, errors.length === 0);
        for (const { message } of [...errors, ...warnings]) assert.ok(message.length > 0);
      }
    }),
    PARAMETERS,
  );
});
