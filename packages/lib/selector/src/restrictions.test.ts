import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { parseSelector } from "./selector.ts";

/** Restrictions by label: `+` for must be present, `-` for must be absent, then any allowed values in brackets. */
type Summary = Readonly<Record<string, string>>;

function summary(text: string): Summary {
  const out: Record<string, string> = {};
  for (const [label, restriction] of parseSelector(text).restrictions) {
    const values = restriction.mustHaveOneOfValues;
    out[label] =
      (restriction.mustBePresent ? "+" : "") +
      (restriction.mustBeAbsent ? "-" : "") +
      (values === undefined ? "" : `[${values.join(",")}]`);
  }
  return out;
}

describe("restrictions", () => {
  const cases: readonly (readonly [text: string, want: Summary])[] = [
    ["a=='v'", { a: "+[v]" }],
    ["a in {'w','v'}", { a: "+[v,w]" }],
    ["a in {}", { a: "+[]" }],
    ["has(a)", { a: "+" }],
    ["a contains 'v'", { a: "+" }],
    ["a starts with 'v'", { a: "+" }],
    ["a ends with 'v'", { a: "+" }],
    ["!has(a)", { a: "-" }],
    ["a!='v'", {}],
    ["a not in {'v'}", {}],
    ["!a=='v'", {}],
    ["all()", {}],
    ["global()", {}],
    ["a=='blue'&&a=='green'", { a: "+[]" }],
    ["a in {'blue','green'} && a in {'green','red'}", { a: "+[green]" }],
    ["has(a) && !has(a)", { a: "+-" }],
    ["has(a) && a=='v'", { a: "+[v]" }],
    ["a=='v' && b=='w' && c!='x'", { a: "+[v]", b: "+[w]" }],
    ["a=='blue' || a=='green'", { a: "+[blue,green]" }],
    ["a=='blue' || a=='green' || a=='blue'", { a: "+[blue,green]" }],
    ["has(a) || a=='green'", { a: "+" }],
    ["a=='green' || has(b)", {}],
    ["a=='green' || all()", {}],
    ["!has(a) || !has(a) && b=='v'", { a: "-" }],
    ["!has(a) || has(a)", {}],
    ["(a=='v' && b=='w') || (a=='x' && c=='y')", { a: "+[v,x]" }],
    ["(a=='blue' && a=='green') || a=='red'", { a: "+[red]" }],
    ["!(has(a) || has(b))", {}],
  ];
  for (const [text, expected] of cases) it(text, () => assert.deepEqual(summary(text), expected));

  it("are computed for an || with 20,000 operands", () => {
    const text = Array.from({ length: 20_000 }, (_, i) => `a=='${i}'`).join("||");
    assert.equal(parseSelector(text).restrictions.get("a")?.mustHaveOneOfValues?.length, 20_000);
  });
});
