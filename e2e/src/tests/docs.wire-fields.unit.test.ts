/** Checks that the documentation describes exactly the fields that are on the wire, each by its full path. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { type KV, type Lifetime, PROTOCOL_VERSION } from "@bulrush/proto";
import { flowUpload } from "@bulrush/proto/admin";
import type { UploadReceipt } from "@bulrush/proto/flows";
import { read } from "../reference/page.ts";

/** The properties in which Valibot's object, array and optional schemas keep their inner schemas. */
interface Schema {
  readonly type: string;
  readonly entries?: Readonly<Record<string, Schema>>;
  readonly item?: Schema;
  readonly wrapped?: Schema;
}

/** Returns the paths of a schema's fields at every depth, such as `upload.flows.port`. */
function schemaFields(path: string, schema: Schema): string[] {
  const inner = schema.wrapped ?? schema.item;
  if (inner !== undefined) return schemaFields(path, inner);
  return Object.entries(schema.entries ?? {}).flatMap(([name, field]) => {
    const fieldPath = `${path}.${name}`;
    return [fieldPath, ...schemaFields(fieldPath, field)];
  });
}

/** Returns the field paths of a type that has no schema. The compiler checks that `fields` is complete. */
function typeFields<T>(path: string, fields: Record<keyof T, true>): string[] {
  return Object.keys(fields).map((name) => `${path}.${name}`);
}

/** Returns the field paths of the sync messages. proto's format.test.ts keeps format.txt equal to their schemas. */
function messageFields(): string[] {
  const format = read(`proto/testdata/versions/${PROTOCOL_VERSION}/format.txt`);
  const paths: string[] = [];
  for (const [, message, lines = ""] of format.matchAll(/^\d+ (\S+) from \w+\n((?: .*\n)*)/gm)) {
    for (const [, field = ""] of lines.matchAll(/^ +\d+ (\S+):/gm)) {
      paths.push(`${message}.${field.replaceAll("[]", "")}`);
    }
  }
  return paths;
}

function codeSpans(text: string): string[] {
  return [...text.matchAll(/`([^`]+)`/g)].map(([, span = ""]) => span);
}

/** Returns the paths that have a description. A line "Fields of `a` and `b`:" names the parents of the next table. */
function documentedFields(): string[] {
  const page = read("docs/design/protocol.md") + read("docs/design/flows.md");
  const paths: string[] = [];
  for (const [, parents = "", table = ""] of page.matchAll(/^Fields of (.*):\n\n((?:\|.*\n)+)/gm)) {
    const describedRows = [...table.matchAll(/^\| ([^|]+) \| [^|\s]/gm)];
    const names = describedRows.flatMap(([, firstCell = ""]) => codeSpans(firstCell));
    for (const parent of codeSpans(parents)) paths.push(...names.map((name) => `${parent}.${name}`));
  }
  return paths;
}

test("every field of the sync protocol and the flow upload is described once, and no other", () => {
  const onWire = new Set([
    ...messageFields(),
    ...typeFields<KV>("kv", { path: true, value: true, revision: true, updateType: true, lifetime: true }),
    ...typeFields<Lifetime>("kv.lifetime", { createdAtMs: true, isTerminating: true, finalAddresses: true }),
    ...schemaFields("upload", flowUpload),
    ...typeFields<UploadReceipt>("receipt", { staleRepeats: true, tickets: true, clockOffsetMs: true }),
  ]);
  const described = documentedFields();
  const repeated = described.filter((path, index) => described.indexOf(path) !== index);
  const documented = new Set(described);
  const undocumented = [...onWire.difference(documented)];
  const obsolete = [...documented.difference(onWire)];
  assert.deepEqual({ undocumented, obsolete, repeated }, { undocumented: [], obsolete: [], repeated: [] });
});
