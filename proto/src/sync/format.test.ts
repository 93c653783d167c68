import assert from "node:assert/strict";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { parseKey } from "@bulrush/model";
import { V1_VALUE_SCHEMAS } from "@bulrush/model/testing";
import { MESSAGES, PROTOCOL_VERSION } from "./message.ts";

const VERSION_DIRECTORY = new URL(`../../testdata/versions/${PROTOCOL_VERSION}/`, import.meta.url);

/** The structural properties of a Valibot schema or action. Messages and format checks are not part of the protocol. */
interface Shape {
  readonly type: string;
  readonly wrapped?: Shape;
  readonly entries?: Readonly<Record<string, Shape>>;
  readonly item?: Shape;
  readonly value?: Shape;
  readonly options?: readonly unknown[];
  readonly requirement?: unknown;
  readonly pipe?: readonly Shape[];
  readonly openApi?: { readonly enum?: readonly unknown[] };
}

function enumValues({ options, openApi, pipe = [] }: Shape): readonly unknown[] {
  return options ?? openApi?.enum ?? pipe.flatMap(enumValues);
}

/** Describes a value with one line per field, such as `Policy.inbound_rules[].src_selector: nullish string`. */
function describeValue(path: string, shape: Shape, modifiers = ""): string[] {
  const { type, wrapped, entries = {}, item = shape.value } = shape;
  if (wrapped !== undefined) return describeValue(path, wrapped, `${modifiers}${type} `);
  if (type === "union") return (shape.options as Shape[]).flatMap((option) => describeValue(path, option, modifiers));
  const values = enumValues(shape).map((value) => JSON.stringify(value));
  return [
    [`${path}: ${modifiers}${type}`, ...values.sort()].join(" "),
    ...Object.entries(entries).flatMap(([name, field]) => describeValue(`${path}.${name}`, field)),
    ...(item === undefined ? [] : describeValue(`${path}[]`, item)),
  ];
}

/** Returns a schema, the schema that it wraps and the steps of its pipe, in the order in which they run. */
function stepsOf(shape: Shape): readonly Shape[] {
  return shape.pipe?.flatMap(stepsOf) ?? [shape, ...(shape.wrapped === undefined ? [] : stepsOf(shape.wrapped))];
}

/** Describes a field and its parts with their bounds, such as `nodeReport.rejected[].policy: string max_length 400`. */
function describeField(path: string, shape: Shape): string[] {
  const steps = stepsOf(shape).filter(({ type }) => !["custom", "unknown", "description"].includes(type));
  const words = steps.flatMap(({ type, requirement, options = [] }) => [
    type === "transform" ? "truncated" : type,
    ...(typeof requirement === "number" || requirement instanceof RegExp ? [requirement] : options),
  ]);
  return [
    `${path}: ${words.join(" ") || "KVs"}`,
    ...steps.flatMap(({ entries = {}, item }) => [
      ...Object.entries(entries).flatMap(([name, field]) => describeField(`${path}.${name}`, field)),
      ...(item === undefined ? [] : describeField(`${path}[]`, item)),
    ]),
  ];
}

/** Describes the sync protocol's wire format, with one line per message type and field. */
function describeMessages(): string {
  return Object.entries(MESSAGES)
    .flatMap(([from, messages]) =>
      Object.entries(messages).flatMap(([id, { entries }]) => [
        `${id} ${entries.type.literal} from ${from}`,
        ...Object.entries<Shape>(entries)
          .filter(([name]) => name !== "type")
          .flatMap(([name, field], index) => describeField(`  ${index + 1} ${name}`, field)),
      ]),
    )
    .join("\n");
}

test("messages and values have the shapes pinned for this protocol version", () => {
  const values = Object.entries(V1_VALUE_SCHEMAS).flatMap(([type, schema]) => describeValue(type, schema));
  const format = `${describeMessages()}\n\n${values.sort().join("\n")}\n`;
  const file = new URL("format.txt", VERSION_DIRECTORY);
  if (process.env["BULRUSH_REWRITE"] === "1" && !existsSync(file)) writeFileSync(file, format);
  assert.equal(
    format,
    readFileSync(file, "utf8"),
    'The wire format changed. See "Change the format" in proto/README.md.',
  );
});

test("the recording of this protocol version contains every type of value", () => {
  const batches = JSON.parse(readFileSync(new URL("updates.json", VERSION_DIRECTORY), "utf8")) as object[];
  const types = batches.flatMap((batch) => Object.keys(batch)).flatMap((path) => parseKey(path)?.type ?? []);
  assert.deepEqual(new Set(types), new Set(Object.keys(V1_VALUE_SCHEMAS)));
});

test("message numbers are unique", () => {
  const ids = Object.values(MESSAGES).flatMap((messages) => Object.keys(messages));
  assert.equal(new Set(ids).size, ids.length);
});
