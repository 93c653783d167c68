import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { valueFromPlain } from "../v1/json.ts";
import { parseKey } from "../v1/path.ts";
import { validateResource } from "./validate-resource.ts";
import { validateV1 } from "./validate-v1.ts";

/**
 * A validation example: a resource, or a v1 path and value. The CRD tests also submit the example resources to an API
 * server.
 */
interface Example {
  readonly valid: boolean;
  readonly resource?: unknown;
  readonly path?: string;
  readonly value?: unknown;
}

const FILE = new URL("../../testdata/acceptance/validation.json", import.meta.url);

for (const { valid, resource, path = "", value } of JSON.parse(readFileSync(FILE, "utf8")) as Example[]) {
  test(`${valid ? "accepts" : "rejects"} ${JSON.stringify(resource ?? value).slice(0, 200)}`, () => {
    const key = parseKey(path);
    const issues = key === undefined ? validateResource(resource) : validateV1(key, valueFromPlain(key, value));
    assert.equal(issues.length === 0, valid);
  });
}
