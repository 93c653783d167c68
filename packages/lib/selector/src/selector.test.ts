import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { compareLabel, GLOBAL, hasLabel, labelInSet, notNode, Op } from "./node.ts";
import { mapSelector, normalizeSelector, parseSelector, prefixLabels, Selector } from "./selector.ts";

describe("Selector.id", () => {
  const cases: readonly (readonly [text: string, id: string])[] = [
    ["all()", "s:5y5I3VdRZfDU01O--xXAPx2yxCQQqMf0M6IWug"],
    ["", "s:5y5I3VdRZfDU01O--xXAPx2yxCQQqMf0M6IWug"],
    ["global()", "s:fiJDJdBoaP_zQxty70sMjIrxwAb5lgM6LYCAow"],
    ["b=='b'", "s:8Fb8HeM2GAxsfgNYVjbNrgSZ2H4cZJI8ODNBVg"],
    ["!( !has(zone )||has( gpu) )", "s:ae1y0Dhhsz_DDxTyB7Z6jU5G84W_lLmwRqoyaQ"],
    ["!(! env != 'dev' && app == 'web')", "s:4Hs2RD-9LQYtWTZvARN5e2lF2lUWq6ocg3OKiw"],
    ["a == 'b' && !has(canary)", "s:k4tXvORadxhurZ1X9JxsBmQFaO2_zN5rY3dYuw"],
  ];
  for (const [text, id] of cases)
    it(`is the known hash for ${JSON.stringify(text)}`, () => assert.equal(parseSelector(text).id, id));
});

describe("prefixLabels()", () => {
  it("prefixes every label name without changing values", () => {
    const selector = parseSelector("!(!(k=='v' && has(t) || all()) && (a in {'b','c'}))");
    assert.equal(prefixLabels(selector, "p/").text, '!(!((p/k == "v" && has(p/t)) || all()) && p/a in {"b", "c"})');
  });
  it("prefixes labels for every operator", () => {
    const text = "a!='v' && a contains 'v' && a starts with 'v' && a ends with 'v' && a not in {'v'} && global()";
    assert.equal(
      prefixLabels(parseSelector(text), "pcns.").text,
      '(pcns.a != "v" && pcns.a contains "v" && pcns.a starts with "v" && pcns.a ends with "v" && pcns.a not in {"v"} && global())',
    );
  });
  it("throws when a prefixed label exceeds the length limit", () => {
    const selector = parseSelector(`has(${"a".repeat(510)})`);
    assert.equal(prefixLabels(selector, "p/").text, `has(p/${"a".repeat(510)})`);
    assert.throws(() => prefixLabels(selector, "pp/"), { code: "SELECTOR_UNWRITABLE" });
  });
});

describe("mapSelector()", () => {
  const NAMESPACE_LABEL = "projectcalico.org/namespace";
  it("replaces all() and global() nodes without changing string values", () => {
    const selector = parseSelector("all() || !global() && a == 'all()' || has(all)");
    const mapped = mapSelector(selector, (node) =>
      node.op === Op.all
        ? hasLabel(NAMESPACE_LABEL)
        : node.op === Op.global
          ? notNode(hasLabel(NAMESPACE_LABEL))
          : node,
    );
    assert.equal(mapped.text, `(has(${NAMESPACE_LABEL}) || (has(${NAMESPACE_LABEL}) && a == "all()") || has(all))`);
  });
  it("returns the same selector when nothing was replaced", () => {
    const selector = parseSelector("has(a) && !(has(b) || c in {'d'})");
    assert.equal(
      mapSelector(selector, (node) => node),
      selector,
    );
  });
  it("visits groups after their operands", () => {
    const seen: Op[] = [];
    mapSelector(parseSelector("!(has(a) && all())"), (node) => {
      seen.push(node.op);
      return node;
    });
    assert.deepEqual(seen, [Op.has, Op.all, Op.and, Op.not]);
  });
});

describe("normalizeSelector()", () => {
  it("returns the canonical text, or the input if it is invalid", () => {
    assert.equal(normalizeSelector("app  ==  'Web' "), 'app == "Web"');
    assert.equal(normalizeSelector(" a = 'A'"), " a = 'A'");
  });
});

describe("programmatically constructed nodes", () => {
  it("format like parsed nodes", () => {
    assert.equal(new Selector(compareLabel(Op.equal, "a", 'b"')).text, `a == 'b"'`);
    assert.equal(new Selector(labelInSet(Op.in, "a", ["c", "b", "c"])).text, 'a in {"b", "c"}');
    assert.equal(new Selector(GLOBAL).text, "global()");
  });
  it("throw for labels and values that selector syntax cannot represent", () => {
    const expectedError = { code: "SELECTOR_UNWRITABLE" };
    assert.throws(() => hasLabel(""), expectedError);
    assert.throws(() => hasLabel("a b"), expectedError);
    assert.throws(() => hasLabel("a) || has(b"), expectedError);
    assert.throws(() => compareLabel(Op.equal, "a", `"'`), expectedError);
    assert.throws(() => labelInSet(Op.in, "a", [`"'`]), expectedError);
  });
});
