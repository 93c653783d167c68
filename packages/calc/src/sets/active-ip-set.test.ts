import assert from "node:assert/strict";
import { test } from "node:test";
import { containsCidr, parseCidr } from "@bulrush/ip";
import { parseSelector } from "@bulrush/selector";
import fc from "fast-check";
import { ActiveIpSet } from "./active-ip-set.ts";
import { selectorSet, serviceSet } from "./ip-set-spec.ts";

class Harness {
  log: string[] = [];
  readonly visible = new Set<string>();
  readonly set: ActiveIpSet;

  constructor() {
    this.set = new ActiveIpSet(selectorSet(parseSelector("all()")), {
      onMember: (_set, member, change) => {
        if (change > 0) {
          assert.ok(!this.visible.has(member), `${member} added twice`);
          this.visible.add(member);
          this.log.push(`+${member}`);
        } else {
          assert.ok(this.visible.delete(member), `${member} was removed but was not visible`);
          this.log.push(`-${member}`);
        }
      },
    });
  }

  expect(action: () => void, ...lines: string[]): void {
    this.log = [];
    action();
    assert.deepEqual(this.log.toSorted(), lines.toSorted());
    assert.deepEqual(new Set(this.set.visibleMembers()), this.visible);
  }
}

test("add() suppresses members that a broader CIDR covers, and remove() restores them", () => {
  const harness = new Harness();
  harness.expect(() => harness.set.add("10.0.0.1/32"), "+10.0.0.1/32");
  harness.expect(() => harness.set.add("10.0.0.2/32"), "+10.0.0.2/32");
  harness.expect(() => harness.set.add("10.0.0.0/24"), "+10.0.0.0/24", "-10.0.0.1/32", "-10.0.0.2/32");
  harness.expect(() => harness.set.add("10.0.0.3/32"));
  harness.expect(() => harness.set.remove("10.0.0.1/32"));
  harness.expect(() => harness.set.remove("10.0.0.2/32"));
  harness.expect(() => harness.set.remove("10.0.0.0/24"), "-10.0.0.0/24", "+10.0.0.3/32");
});

test("add() and remove() change the visibility of only the outermost covered members", () => {
  const harness = new Harness();
  harness.set.add("10.0.1.1/32");
  harness.set.add("10.0.2.1/32");
  harness.expect(() => harness.set.add("10.0.1.0/24"), "+10.0.1.0/24", "-10.0.1.1/32");
  harness.expect(() => harness.set.add("10.0.0.0/16"), "+10.0.0.0/16", "-10.0.2.1/32", "-10.0.1.0/24");
  harness.expect(() => harness.set.remove("10.0.0.0/16"), "-10.0.0.0/16", "+10.0.2.1/32", "+10.0.1.0/24");
  harness.expect(() => harness.set.remove("10.0.1.0/24"), "-10.0.1.0/24", "+10.0.1.1/32");
});

test("add() and remove() count references to a member", () => {
  const harness = new Harness();
  harness.expect(() => harness.set.add("fc00::/64"), "+fc00::/64");
  harness.expect(() => harness.set.add("fc00::/64"));
  harness.expect(() => harness.set.remove("fc00::/64"));
  harness.expect(() => harness.set.remove("fc00::/64"), "-fc00::/64");
  assert.throws(() => harness.set.remove("fc00::/64"), /more often than added/);
});

test("add() keeps overlaps in service sets", () => {
  const service = new ActiveIpSet(serviceSet("a/b", false), { onMember: () => undefined });
  service.add("10.0.0.0/8");
  service.add("10.0.0.1/32");
  assert.equal(service.visibleMembers().length, 2);
});

test("ActiveIpSet exposes exactly the uncovered members after random operations", () => {
  const member = fc
    .tuple(fc.constantFrom("10.0.", "fd00::"), fc.integer({ min: 0, max: 3 }), fc.integer({ min: 0, max: 3 }))
    .chain(([base, a, b]) =>
      base === "fd00::"
        ? fc.constantFrom(`fd00::${a}/128`, "fd00::/127", "fd00::/64", "fd00::2/127")
        : fc.constantFrom(`10.0.${a}.${b}/32`, `10.0.${a}.0/24`, `10.0.${a}.0/30`, "10.0.0.0/16", "0.0.0.0/1"),
    );
  fc.assert(
    fc.property(fc.array(fc.tuple(fc.boolean(), member), { maxLength: 40, size: "max" }), (steps) => {
      const harness = new Harness();
      const counts = new Map<string, number>();
      for (const [add, text] of steps) {
        const count = counts.get(text) ?? 0;
        if (add) {
          counts.set(text, count + 1);
          harness.set.add(text);
        } else if (count > 0) {
          if (count === 1) counts.delete(text);
          else counts.set(text, count - 1);
          harness.set.remove(text);
        }
        const cidrs = [...counts.keys()].map((key) => ({ key, cidr: parseCidr(key) }));
        const expected = cidrs
          .filter((a) => !cidrs.some((b) => a.key !== b.key && a.cidr && b.cidr && containsCidr(b.cidr, a.cidr)))
          .map((a) => a.key);
        assert.deepEqual(harness.visible, new Set(expected));
        assert.deepEqual(new Set(harness.set.visibleMembers()), harness.visible);
      }
    }),
  );
});

test("overlap suppression is independent across IP sets and IP families", () => {
  const [first, second] = [new Harness(), new Harness()];
  const families = ["10.0.0.0/24", "10.0.0.1/32", "fd00::/64", "fd00::1/128"];
  for (const member of families) first.set.add(member);
  for (const member of families.slice(1)) if (member !== "fd00::/64") second.set.add(member);
  assert.deepEqual([...first.visible].sort(), ["10.0.0.0/24", "fd00::/64"]);
  assert.deepEqual(
    [...second.visible].sort(),
    ["10.0.0.1/32", "fd00::1/128"],
    "a broad CIDR does not affect another set",
  );
  first.expect(() => first.set.remove("fd00::/64"), "-fd00::/64", "+fd00::1/128");
  assert.deepEqual([...first.visible].sort(), ["10.0.0.0/24", "fd00::1/128"], "an IPv6 removal does not affect IPv4");
  const recreated = new Harness();
  recreated.expect(() => recreated.set.add("10.0.0.1/32"), "+10.0.0.1/32");
  assert.deepEqual([...recreated.visible], ["10.0.0.1/32"], "a recreated set has no previous state");
});
