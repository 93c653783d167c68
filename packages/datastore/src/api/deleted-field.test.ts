import assert from "node:assert/strict";
import { test } from "node:test";
import { CALICO_CRD_V1, CALICO_V3, type Resource } from "@bulrush/model";
import { readCrd, writeCrd } from "../manifest/crd-codec.ts";
import { withDeletedAsString } from "./deleted-field.ts";
import { withWriteDefaults } from "./write-defaults.ts";

const SPEC = { state: "confirmed", node: "n", cidr: "10.0.0.0/26" };

function affinity(apiVersion: string, fields: object): Resource {
  return { apiVersion, kind: "BlockAffinity", metadata: { name: "n-10-0-0-0-26" }, spec: { ...SPEC, ...fields } };
}

/** Input values of `spec.deleted` and their expected encodings in the v1 and v3 API groups. */
const ROWS: readonly (readonly [input: object, v1: object, v3: object])[] = [
  [{ deleted: true }, { deleted: "true" }, { deleted: true }],
  [{ deleted: "true" }, { deleted: "true" }, { deleted: true }],
  [{ deleted: false }, { deleted: "false" }, {}],
  [{ deleted: "false" }, { deleted: "false" }, {}],
  [{ deleted: "" }, { deleted: "false" }, {}],
  [{ deleted: null }, { deleted: "false" }, {}],
  [{}, { deleted: "false" }, {}],
  [{ deleted: "perhaps" }, { deleted: "perhaps" }, { deleted: "perhaps" }],
];

for (const [input, v1, v3] of ROWS) {
  test(`converts a BlockAffinity with ${JSON.stringify(input)} for both API groups`, () => {
    assert.deepEqual(writeCrd(affinity(CALICO_V3, input)).spec, { ...SPEC, ...v1 });
    assert.deepEqual(readCrd(affinity(CALICO_CRD_V1, input)), affinity(CALICO_V3, v3));
    assert.deepEqual(withWriteDefaults(affinity(CALICO_V3, input)), affinity(CALICO_V3, v3));
  });
}

test("leaves other kinds and non-object specs unchanged", () => {
  const handle = { ...affinity(CALICO_V3, { deleted: true }), kind: "IPAMHandle" };
  assert.deepEqual(writeCrd(handle).spec, handle.spec);
  const malformed = { ...affinity(CALICO_V3, {}), spec: "x" };
  assert.equal(withDeletedAsString(malformed), malformed);
});
