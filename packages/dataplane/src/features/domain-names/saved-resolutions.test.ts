import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeResolutions, encodeResolutions } from "./saved-resolutions.ts";

const KEY = "calia default/a 10.65.0.2";
const ALLOWED = { address: "203.0.113.1", expiresAtMs: 5000, names: ["a.test", "cdn.test"], wasOpen: true };

test("a file without the list of names that were never allowed opens whole", () => {
  const text = `[["${KEY}",[["203.0.113.1",6000,"a.test","cdn.test"]]]]`;
  assert.deepEqual(decodeResolutions(text, 1000), new Map([[KEY, [ALLOWED]]]));
});

test("the names that were never allowed are saved after the others, where release 0.3.0 does not read", () => {
  const entries = [ALLOWED, { address: "203.0.113.2", expiresAtMs: 5000, names: ["b.test"], wasOpen: false }];
  const text = `[["${KEY}",[["203.0.113.1",6000,"a.test","cdn.test"]],[["203.0.113.2",6000,"b.test"]]]]`;
  assert.equal(encodeResolutions([[KEY, entries]], 1000), text);
  assert.deepEqual(decodeResolutions(text, 1000), new Map([[KEY, entries]]));
});
