import assert from "node:assert/strict";
import { test } from "node:test";
import { parseSelector } from "@bulrush/selector";
import fc from "fast-check";
import { IndexedItem, IndexedSelector } from "./indexed.ts";
import { LabelIndex } from "./label-index.ts";
import { makeLabelSet } from "./label-set.ts";
import { ProfileLabelIndex } from "./profile-labels.ts";

class Item extends IndexedItem<IndexedSelector> {
  readonly name: string;
  constructor(name: string) {
    super();
    this.name = name;
  }
}

/** Records the matches that a LabelIndex reports and compares them with brute-force evaluation. */
class Harness {
  readonly reported = new Map<string, Set<string>>();
  readonly items = new Map<string, { item: Item; labels: Map<string, string>; profiles: readonly string[] }>();
  readonly profiles = new Map<string, Map<string, string>>();
  readonly profileLabels = new ProfileLabelIndex();
  readonly selectors = new Map<string, IndexedSelector>();
  readonly live = new Map<string, Item>();
  readonly index = new LabelIndex<Item, IndexedSelector>(
    (selector, item, change) => {
      const set = this.reported.get(selector.text) ?? new Set();
      if (change > 0) {
        assert.ok(!set.has(item.name), `${selector.text} started twice for ${item.name}`);
        this.reported.set(selector.text, set.add(item.name));
      } else assert.ok(set.delete(item.name), `${selector.text} stopped for ${item.name} without having started`);
    },
    this.live,
    this.profileLabels,
  );

  setItem(name: string, labels: Record<string, string>, profiles: readonly string[]): void {
    const map = new Map(Object.entries(labels));
    const item = this.items.get(name)?.item ?? new Item(name);
    this.items.set(name, { item, labels: map, profiles });
    this.live.set(name, item);
    this.index.setItem(item, makeLabelSet(map), profiles);
  }

  removeItem(name: string): void {
    const existing = this.items.get(name);
    if (existing === undefined) return;
    this.items.delete(name);
    this.live.delete(name);
    this.index.removeItem(existing.item);
  }

  setProfile(name: string, labels: Record<string, string> | undefined): void {
    if (labels === undefined) this.profiles.delete(name);
    else this.profiles.set(name, new Map(Object.entries(labels)));
    this.profileLabels.set(name, labels && makeLabelSet(new Map(Object.entries(labels))));
    this.index.onProfileChanged(name);
  }

  toggleSelector(text: string): void {
    const selector = parseSelector(text);
    const existing = this.selectors.get(selector.text);
    if (existing !== undefined) {
      this.selectors.delete(selector.text);
      this.index.removeSelector(existing);
    } else {
      const added = new IndexedSelector(selector);
      this.selectors.set(selector.text, added);
      this.index.addSelector(added);
    }
  }

  check(): void {
    for (const [text, selector] of this.selectors) {
      const expected = new Set<string>();
      for (const [name, { labels, profiles }] of this.items) {
        const get = (label: string): string | undefined => {
          const own = labels.get(label);
          if (own !== undefined) return own;
          for (const profile of profiles) {
            const inherited = this.profiles.get(profile)?.get(label);
            if (inherited !== undefined) return inherited;
          }
          return undefined;
        };
        if (parseSelector(text).evaluate({ get })) expected.add(name);
      }
      assert.deepEqual(this.reported.get(text) ?? new Set(), expected, text);
      assert.equal(selector.matchCount, expected.size, text);
      const visited = new Set<string>();
      this.index.forEachMatch(selector, (item) => visited.add(item.name));
      assert.deepEqual(visited, expected, `visit ${text}`);
    }
    for (const [text, set] of this.reported) if (!this.selectors.has(text)) assert.equal(set.size, 0, text);
  }
}

test("setItem() prefers an item's own label, then the first profile with that label", () => {
  const harness = new Harness();
  harness.setProfile("p1", { a: "1" });
  harness.setProfile("p2", { a: "2", b: "2" });
  for (const text of ["a == '0'", "a == '1'", "a == '2'", "b == '2'"]) harness.toggleSelector(text);
  harness.setItem("own", { a: "0" }, ["p1", "p2"]);
  harness.setItem("first", {}, ["p1", "p2"]);
  harness.setItem("second", {}, ["p2", "p1"]);
  harness.check();
  assert.deepEqual(harness.reported.get('a == "0"'), new Set(["own"]));
  assert.deepEqual(harness.reported.get('a == "1"'), new Set(["first"]));
  assert.deepEqual(harness.reported.get('a == "2"'), new Set(["second"]));
  harness.setProfile("p1", undefined);
  harness.check();
  assert.deepEqual(harness.reported.get('a == "2"'), new Set(["first", "second"]));
});

test("addSelector() matches nothing for a contradictory selector", () => {
  const harness = new Harness();
  harness.setItem("x", { a: "v1" }, []);
  harness.toggleSelector("a == 'v1' && a == 'v2'");
  harness.toggleSelector("has(a) && !has(a)");
  harness.check();
});

test("setItem() leaves no stale matches when many selectors match an item", () => {
  const harness = new Harness();
  for (let i = 0; i < 40; i++) harness.toggleSelector(`has(a) && b != 'v${i}'`);
  harness.setItem("x", { a: "" }, []);
  harness.check();
  harness.setItem("x", { a: "", b: "v3" }, []);
  harness.check();
  for (let i = 0; i < 30; i++) harness.toggleSelector(`has(a) && b != 'v${i}'`);
  harness.check();
  harness.removeItem("x");
  harness.check();
});

const label = fc.constantFrom("a", "b", "c");
const value = fc.constantFrom("", "1", "2", "12");
const labels = fc.dictionary(label, value, { maxKeys: 3 });
const term = fc.oneof(
  fc.constantFrom("all()", "global()"),
  label.map((l) => `has(${l})`),
  label.map((l) => `!has(${l})`),
  fc
    .tuple(label, fc.constantFrom("==", "!=", "contains", "starts with", "ends with"), value)
    .map(([l, op, v]) => `${l} ${op} "${v}"`),
  fc
    .tuple(label, fc.constantFrom("in", "not in"), fc.array(value, { maxLength: 3 }))
    .map(([l, op, vs]) => `${l} ${op} {${vs.map((v) => `"${v}"`).join(",")}}`),
);
const selectorText = fc.oneof(
  term,
  fc.tuple(term, fc.constantFrom("&&", "||"), term).map(([a, op, b]) => `${a} ${op} ${b}`),
  fc.tuple(term, term, term).map(([a, b, c]) => `${a} && !(${b} || ${c})`),
);
const profileNames = fc.uniqueArray(fc.constantFrom("p1", "p2", "p3"), { maxLength: 2 });
const operation = fc.oneof(
  fc.record({
    op: fc.constant("item" as const),
    name: fc.integer({ min: 0, max: 90 }),
    labels,
    profiles: profileNames,
  }),
  fc.record({ op: fc.constant("remove" as const), name: fc.integer({ min: 0, max: 90 }) }),
  fc.record({
    op: fc.constant("profile" as const),
    name: fc.constantFrom("p1", "p2", "p3"),
    labels: fc.option(labels),
  }),
  fc.record({ op: fc.constant("selector" as const), text: selectorText }),
);

test("LabelIndex agrees with brute-force evaluation after random operations", () => {
  fc.assert(
    fc.property(fc.boolean(), fc.array(operation, { maxLength: 60, size: "max" }), (prepopulate, operations) => {
      const harness = new Harness();
      // Add enough items to trigger the creation of per-label indexes.
      if (prepopulate)
        for (let i = 0; i < 80; i++) harness.setItem(`${i}`, { a: `${i % 3}`, b: "1" }, i % 2 ? ["p1"] : ["p2"]);
      for (const o of operations) {
        if (o.op === "item") harness.setItem(`${o.name}`, o.labels, o.profiles);
        else if (o.op === "remove") harness.removeItem(`${o.name}`);
        else if (o.op === "profile") harness.setProfile(o.name, o.labels ?? undefined);
        else harness.toggleSelector(o.text);
      }
      harness.check();
    }),
    { numRuns: 300 },
  );
});
