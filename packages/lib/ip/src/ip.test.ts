import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import {
  addressBytes,
  addressFromBytes,
  canonicalCidr,
  type Cidr,
  CidrTrie,
  compareCidrs,
  containsAddress,
  containsCidr,
  formatAddress,
  formatCidr,
  inDisjointCidrs,
  lastAddress,
  maskCidr,
  outermostCidrs,
  OverlapCover,
  parseAddress,
  parseCidr,
  PrefixLengths,
} from "./index.ts";

const ADDRESSES: readonly (readonly [string, string | undefined])[] = [
  ["10.0.0.1", "10.0.0.1"],
  ["255.255.255.255", "255.255.255.255"],
  ["10.0.0", undefined],
  ["10.0.0.256", undefined],
  ["10.0.0.01", undefined],
  ["10.256.0.0", undefined],
  ["10.0.0.1.", undefined],
  ["", undefined],
  ["::", "::"],
  ["::1", "::1"],
  ["fe80:0:0:0:0:0:0:1", "fe80::1"],
  ["FD00:0:0:1::", "fd00:0:0:1::"],
  ["2001:db8:0:1:1:1:1:1", "2001:db8:0:1:1:1:1:1"],
  ["2001:0:0:1:0:0:0:1", "2001:0:0:1::1"],
  ["::ffff:10.0.0.1", "10.0.0.1"],
  ["64:ff9b::10.0.0.1", "64:ff9b::a00:1"],
  ["1::2::3", undefined],
  ["1:2:3:4:5:6:7:8:9", undefined],
  ["12345::", undefined],
  ["::1%eth0", undefined],
  ["1.2.3.4::", undefined],
  ["1:2:3:4:5:6:7:1.2.3.4", undefined],
  ["1:2:3:4:5:6:1.2.3.4", "1:2:3:4:5:6:102:304"],
  ["1:2:3:4:5:6:7:", undefined],
  [":1:2:3:4:5:6:7", undefined],
  [":::", undefined],
  ["1:2:3:4::5:6:7:8", undefined],
  ["1:2:3::5:6:7:8", "1:2:3:0:5:6:7:8"],
  ["00001::", undefined],
];

for (const [text, want] of ADDRESSES) {
  test(`parseAddress() returns ${want} for ${JSON.stringify(text)}`, () => {
    const address = parseAddress(text);
    assert.equal(address === undefined ? undefined : formatAddress(address), want);
  });
}

const CIDRS: readonly (readonly [string, string | undefined])[] = [
  ["10.1.2.3/8", "10.0.0.0/8"],
  ["10.1.2.3", "10.1.2.3/32"],
  ["0.0.0.0/0", "0.0.0.0/0"],
  ["192.168.4.10/16", "192.168.0.0/16"],
  ["10.0.0.0/33", undefined],
  ["10.0.0.0/", undefined],
  ["10.0.0.0/08", undefined],
  ["10.0.0.0/-1", undefined],
  ["fd20:30::1/64", "fd20:30::/64"],
  ["::/0", "::/0"],
  ["::1/129", undefined],
  ["/24", undefined],
];

for (const [text, want] of CIDRS) {
  test(`canonicalCidr() returns ${want} for ${JSON.stringify(text)}`, () => {
    assert.equal(canonicalCidr(text), want);
  });
}

test("lastAddress() returns the highest address in a CIDR", () => {
  assert.equal(formatAddress(lastAddress(parseCidr("10.0.0.0/23") as Cidr)), "10.0.1.255");
  assert.equal(formatAddress(lastAddress(parseCidr("fd00::/64") as Cidr)), "fd00::ffff:ffff:ffff:ffff");
});

const anyCidr = fc
  .oneof(
    fc.tuple(
      fc.constant(4 as const),
      fc.array(fc.integer({ min: 0, max: 15 }), { minLength: 1, maxLength: 1 }),
      fc.integer({ min: 0, max: 32 }),
    ),
    fc.tuple(
      fc.constant(6 as const),
      fc.array(fc.integer({ min: 0, max: 3 }), { minLength: 4, maxLength: 4 }),
      fc.integer({ min: 0, max: 128 }),
    ),
  )
  .map(
    ([family, low, prefixLength]): Cidr =>
      maskCidr({ family, words: low.map((n) => (n * 0x11111111) >>> 0), prefixLength }),
  );

test("IPv6 addresses round-trip through text and bytes", () => {
  fc.assert(
    fc.property(fc.array(fc.nat(0xffffffff), { minLength: 4, maxLength: 4 }), (words) => {
      fc.pre(!(words[0] === 0 && words[1] === 0 && words[2] === 0xffff));
      const address = { family: 6 as const, words };
      assert.deepEqual(parseAddress(formatAddress(address)), address);
      assert.deepEqual(addressFromBytes(addressBytes(address)), address);
    }),
  );
});

test("inDisjointCidrs agrees with a scan of the overlapping CIDRs", () => {
  fc.assert(
    fc.property(fc.array(anyCidr, { maxLength: 30 }), anyCidr, (cidrs, probe) => {
      const disjoint = outermostCidrs(cidrs);
      for (const address of [probe, ...cidrs].flatMap((cidr) => [cidr, lastAddress(cidr)])) {
        const expected = cidrs.some((cidr) => containsAddress(cidr, address));
        assert.equal(inDisjointCidrs(disjoint, address), expected, formatAddress(address));
      }
    }),
  );
});

test("CidrTrie agrees with a plain list for any sequence of sets and deletes", () => {
  fc.assert(
    fc.property(fc.array(fc.tuple(fc.boolean(), anyCidr), { maxLength: 60 }), anyCidr, (operations, probe) => {
      const trie = new CidrTrie<number>();
      const model = new Map<string, readonly [Cidr, number]>();
      for (const [i, [isSet, cidr]] of operations.entries()) {
        if (isSet) {
          trie.set(cidr, i);
          model.set(formatCidr(cidr), [cidr, i]);
        } else assert.equal(trie.delete(cidr), model.delete(formatCidr(cidr)));
      }
      const all = [...model.values()].sort((a, b) => compareCidrs(a[0], b[0]));
      assert.equal(trie.size, model.size);
      assert.deepEqual([...trie.entries()], all);
      assert.deepEqual(
        [...trie.descendants(probe)],
        all.filter(([c]) => containsCidr(probe, c)),
      );
      assert.deepEqual(
        [...trie.ancestors(probe)],
        all.filter(([c]) => containsCidr(c, probe)).sort((a, b) => a[0].prefixLength - b[0].prefixLength),
      );
      assert.equal(trie.get(probe), model.get(formatCidr(probe))?.[1]);
    }),
    { numRuns: 300 },
  );
});

test("OverlapCover and PrefixLengths agree with a plain list for any sequence of additions and removals", () => {
  fc.assert(
    fc.property(fc.array(anyCidr, { maxLength: 60 }), anyCidr, (toggled, probe) => {
      const [cover, lengths] = [new OverlapCover(), new PrefixLengths()];
      const members = new Map<string, Cidr>();
      const reported = new Set<string>();
      for (const cidr of [...toggled, ...toggled.filter((_, i) => i % 3 === 0)]) {
        const text = formatCidr(cidr);
        if (members.delete(text)) {
          if (cover.remove(text, (shown) => reported.add(shown))) assert.ok(reported.delete(text));
        } else {
          members.set(text, cidr);
          lengths.add(text);
          if (cover.add(text, (hidden) => assert.ok(reported.delete(hidden)))) reported.add(text);
        }
      }
      const all = [...members.values()];
      const visible = all.filter((inner) => !all.some((outer) => outer !== inner && containsCidr(outer, inner)));
      assert.deepEqual(reported, new Set(visible.map(formatCidr)));
      assert.deepEqual(new Set(members.keys()).difference(cover.hiddenMembers()), reported);
      assert.equal(
        cover.overlaps(formatCidr(probe)),
        all.some((cidr) => containsCidr(cidr, probe) || containsCidr(probe, cidr)),
      );
      const narrowest = all
        .filter((cidr) => containsAddress(cidr, probe))
        .sort((a, b) => b.prefixLength - a.prefixLength)[0];
      assert.equal(lengths.find(probe, members), narrowest && formatCidr(narrowest));
    }),
    { numRuns: 300 },
  );
});

test("OverlapCover hides and shows thousands of members in order", () => {
  const hosts = Array.from({ length: 3000 }, (_, i) => `10.${i >> 8}.${i & 255}.1/32`);
  const cover = new OverlapCover(hosts.map((_, i) => hosts[(i * 7) % hosts.length] ?? ""));
  const [hidden, shown]: [string[], string[]] = [[], []];
  cover.add("10.4.0.0/14", (member) => hidden.push(member));
  cover.remove("10.4.0.0/14", (member) => shown.push(member));
  assert.deepEqual([hidden, shown], [hosts.slice(1024, 2048), hosts.slice(1024, 2048)]);
});
