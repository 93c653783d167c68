/** Compares the derived test with Valibot on every schema. The runner prints the seed. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Choices, IS_LONG, testRandom } from "@bulrush/testkit";
import * as v from "valibot";
import { V1_VALUE_SCHEMAS } from "../v1/value.ts";
import { KIND_BY_KEY } from "../v3/kind.ts";
import { accepts } from "./accepts.ts";
import { expect, inspect, list, object, record, refine, required, type Schema, string } from "./builders.ts";

interface Shape {
  readonly type: string;
  readonly wrapped?: Shape;
  readonly item?: Shape;
  readonly value?: Shape;
  readonly entries?: Readonly<Record<string, Shape>>;
  readonly options?: readonly unknown[];
}

const choices = new Choices(testRandom);
const TEXTS = ["a", "", "Not valid", "10.0.0.1", "10.0.0.0/26", "fd00::/64", "TCP", "Allow", "all()", "constructor"];
const SCALARS = [...TEXTS, 0, 1, 80, -1, 1.5, 70_000, Number.NaN, Infinity, true, false];
const ODD = [...SCALARS, null, undefined, [], [undefined], Array(1), {}, { a: undefined }, new Map([["a", "b"]])];

const isValid = (schema: Schema | Shape, value: unknown): boolean => v.safeParse(schema as Schema, value).success;

/** Returns a value of the schema's shape. Each part is wrong with about the given probability. */
function draw(shape: Shape, faults: number): unknown {
  const { wrapped, item, value, entries, options = [] } = shape;
  if (choices.chance(faults)) return choices.pick(ODD);
  if (wrapped) return draw(wrapped, faults);
  if (item) return choices.many(2, () => draw(item, faults));
  if (value) return Object.fromEntries(choices.many(2, () => [choices.pick(TEXTS), draw(value, faults)]));
  if (entries === undefined) {
    const candidates = choices.some([...SCALARS, ...options, new Map()], 30, 30);
    return candidates.find((candidate) => isValid(shape, candidate));
  }
  const fields = Object.entries(entries);
  const present = fields.filter(([, field]) => choices.chance(field.wrapped ? Math.min(0.6, 3 / fields.length) : 0.97));
  const drawn = Object.fromEntries(present.map(([name, field]) => [name, draw(field, faults)]));
  return choices.chance(faults) ? { ...drawn, unknown: choices.pick(ODD) } : drawn;
}

/** Returns the schema and every object schema inside it, so that deep ones also get valid values. */
function partsOf(shape: Shape): Shape[] {
  const children = [shape.wrapped, shape.item, shape.value, ...Object.values(shape.entries ?? {})];
  return [...(shape.entries ? [shape] : []), ...children.flatMap((child) => (child ? partsOf(child) : []))];
}

test("accepts() accepts no value in which Valibot finds an issue, and nearly all others", () => {
  const roots = [...Object.values(KIND_BY_KEY).map(({ schema }) => schema), ...Object.values(V1_VALUE_SCHEMAS)];
  const shapes = new Set([...roots, ...(roots as unknown as Shape[]).flatMap(partsOf)] as Shape[]);
  const counts = { invalid: 0, valid: 0, accepted: 0 };
  for (const shape of shapes)
    for (let round = 0; round < (IS_LONG ? 400 : 16); round++) {
      const value = draw(shape, round % 2 === 0 ? 0.02 : 0.2);
      const expected = isValid(shape, value);
      counts[expected ? "valid" : "invalid"]++;
      if (!accepts(shape as unknown as Schema, value)) continue;
      counts.accepted++;
      assert.ok(expected, JSON.stringify(value));
    }
  assert.ok(counts.invalid > 500 && counts.valid > 500, JSON.stringify(counts));
  assert.ok(counts.accepted > 0.98 * counts.valid, JSON.stringify(counts));
});

test("accepts() rejects a list or a Map in place of an object, and checks every key of a record", () => {
  for (const value of [[], new Map()])
    for (const schema of [object({}), record(string())]) assert.ok(!accepts(schema, value));
  assert.ok(!accepts(record(string()), JSON.parse('{"__proto__":1}')));
  assert.ok(!accepts(object({ name: required(v.unknown()) }), {}));
  assert.ok(accepts(record(string()), { constructor: "a" }));
});

test("accepts() applies checks to the result of a transformation or a default", () => {
  const notEmpty = expect<string>("text", (text) => text !== "");
  assert.ok(!accepts(refine(v.pipe(v.string(), v.trim()), notEmpty), " "));
  assert.ok(!accepts(v.nullable(string(notEmpty), ""), null));
});

test("accepts() stops at the first issue of a check", () => {
  let reports = 0;
  const everyEntry = inspect<readonly string[]>((items, report) => items.forEach(() => report(`${++reports}`)));
  assert.ok(!accepts(list(string(), everyEntry), ["a", "b"]));
  assert.equal(reports, 1);
});
