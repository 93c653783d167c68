import assert from "node:assert/strict";
import { test } from "node:test";
import { parseLabelFilter } from "./label-filter.ts";

const LABELS = { app: "web", "example.com/tier": "front" };

const rows: readonly [text: string, matches: boolean][] = [
  ["app=web", true],
  ["app==web", true],
  ["app=db", false],
  ["app!=web", false],
  ["other!=web", true],
  ["app", true],
  ["!app", false],
  ["!other, app = web", true],
  ["app=web,example.com/tier=front", true],
  ["app=web,example.com/tier=back", false],
  ["app=", false],
  ["app == 'web' && has(example.com/tier)", true],
  ["app in {'db', 'cache'}", false],
  ["all()", true],
  ["app in (db,web)", true],
  ["app in (db)", false],
  ["app notin (db, web)", false],
  ["other notin (web)", true],
  ["other in (web,)", false],
  ["!other,app in( web , db ),example.com/tier notin (back,side)", true],
  ["app in (db,web),other", false],
];
for (const [text, matches] of rows) {
  test(`parseLabelFilter() parses ${text}`, () => assert.equal(parseLabelFilter(text)(LABELS), matches));
}

test("parseLabelFilter() rejects an invalid selector and quotes it in the error", () => {
  assert.throws(() => parseLabelFilter("app in (web"), { code: "CTL_USAGE", message: /"app in \(web"/ });
  for (const text of ["!app in (web)", "!app=web", "appin (web)", "app in (a b)"])
    assert.throws(() => parseLabelFilter(text), { code: "CTL_USAGE" }, text);
});
