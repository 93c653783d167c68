import type { LegacyTable } from "@bulrush/netlink";
import { maskAndXor } from "../expression/bitwise.ts";
import type { Expression } from "../expression/expression.ts";
import { META_KEY } from "../expression/meta.ts";
import type { Verdict } from "../statement.ts";
import { REG_1, REG_VERDICT } from "../wire/register.ts";
import type { FirewallHook, FirewallRule, FirewallChain, XtExtension } from "./firewall-chain.ts";

/** Offsets and flags of `struct ipt_entry` and `struct ip6t_entry`. `source` is an offset in the IP header. */
const LAYOUTS = {
  4: { addressBytes: 4, source: 12, protocol: 80, flags: 82, target: 88, next: 90, matches: 112, goto: 2, fragment: 1 },
  6: {
    addressBytes: 16,
    source: 8,
    protocol: 128,
    flags: 131,
    target: 140,
    next: 142,
    matches: 168,
    goto: 4,
    fragment: 0,
  },
} as const;
type Layout = (typeof LAYOUTS)[4 | 6];
/** Flags that negate a match (IPT_INV_* in linux/netfilter_ipv4/ip_tables.h). */
const INVERT = { in: 1, out: 2, source: 8, destination: 0x10, fragment: 0x20, protocol: 0x40 } as const;
/** Verdict codes of the iptables standard target. Other negative codes accept or queue; the rest are jump offsets. */
const CODE = { drop: -1, return: -5 } as const;
const IFNAMSIZ = 16;

/** Translates a base chain of an iptables-legacy table into the expressions that iptables-nft would use. */
export function legacyChain(family: 4 | 6, table: string, hook: FirewallHook, contents: LegacyTable): FirewallChain {
  const { entries, [hook]: base } = contents;
  const layout = LAYOUTS[family];
  const nextOffset = (offset: number): number => offset + entries.readUInt16LE(offset + layout.next);
  const targetAt = (offset: number): XtExtension =>
    extensionAt("target", entries, offset + entries.readUInt16LE(offset + layout.target));
  const names = new Map([[base.start, hook.toUpperCase()]]);
  // An ERROR entry precedes each user-defined chain and holds its name. A final ERROR entry ends the table.
  for (let offset = 0; offset < entries.length; offset = nextOffset(offset)) {
    const { extension, info } = targetAt(offset);
    if (extension === "ERROR") names.set(nextOffset(offset), cString(info));
  }
  const starts = new Map([...names].map(([offset, name]) => [name, offset]));

  function verdictOf(code: number, offset: number): Verdict {
    if (code === CODE.drop) return { kind: "drop" };
    if (code < 0) return { kind: code === CODE.return ? "return" : "accept" };
    const chain = code === nextOffset(offset) ? undefined : names.get(code);
    if (chain === undefined) return { kind: "continue" };
    return { kind: (entries.readUInt8(offset + layout.flags) & layout.goto) === 0 ? "jump" : "goto", chain };
  }

  function ruleAt(offset: number): FirewallRule {
    const entry = entries.subarray(offset, nextOffset(offset));
    const inverted = entry.readUInt8(layout.flags + 1);
    const onlyFragments = (entry.readUInt8(layout.flags) & layout.fragment) !== 0 && (inverted & INVERT.fragment) === 0;
    if (onlyFragments) return [];
    const rule: FirewallRule[number][] = headerTests(entry, layout, inverted);
    for (
      let match: number = layout.matches;
      match < entry.readUInt16LE(layout.target);
      match += entry.readUInt16LE(match)
    )
      rule.push(extensionAt("match", entry, match));
    const target = targetAt(offset);
    if (target.extension !== "") return [...rule, target];
    return [...rule, { name: "immediate", dreg: REG_VERDICT, data: verdictOf(target.info.readInt32LE(0), offset) }];
  }

  return {
    backend: "iptables-legacy",
    family: family === 4 ? "ip" : "ip6",
    table,
    hook,
    name: hook.toUpperCase(),
    policy: targetAt(base.policy).info.readInt32LE(0) === CODE.drop ? "drop" : "accept",
    rules(chain) {
      const rules: FirewallRule[] = [];
      for (
        let offset = starts.get(chain) ?? base.policy;
        offset !== base.policy && targetAt(offset).extension !== "ERROR";
        offset = nextOffset(offset)
      )
        rules.push(ruleAt(offset));
      return rules;
    },
    lookup: () => "unknown",
  };
}

/** Translates the address, interface and protocol matches at the start of an iptables entry. */
function headerTests(entry: Buffer, layout: Layout, inverted: number): Expression[] {
  const load = { direction: "load", register: REG_1 } as const;
  const test = (value: Expression, expected: Uint8Array, mask: Uint8Array, flag: number): Expression[] => {
    const op = (inverted & flag) === 0 ? "eq" : "neq";
    if (op === "eq" && mask.every((byte) => byte === 0)) return [];
    return [
      value,
      maskAndXor(REG_1, mask),
      { name: "cmp", sreg: REG_1, op, data: expected.map((byte, i) => byte & (mask[i] ?? 0)) },
    ];
  };
  // In `struct ipt_ip`, the two addresses and the two interface names are each followed by their two masks.
  const field = (value: Expression, offset: number, bytes: number, flag: number): Expression[] =>
    test(value, entry.subarray(offset, offset + bytes), entry.subarray(offset + 2 * bytes, offset + 3 * bytes), flag);
  const length = layout.addressBytes;
  const address = (offset: number): Expression => ({
    name: "payload",
    ...load,
    base: "network",
    offset: layout.source + offset,
    length,
  });
  const meta = (key: number): Expression => ({ name: "meta", ...load, key });
  const protocol = entry.readUInt8(layout.protocol);
  return [
    ...field(address(0), 0, length, INVERT.source),
    ...field(address(length), length, length, INVERT.destination),
    ...field(meta(META_KEY.iifname), 4 * length, IFNAMSIZ, INVERT.in),
    ...field(meta(META_KEY.oifname), 4 * length + IFNAMSIZ, IFNAMSIZ, INVERT.out),
    ...test(meta(META_KEY.l4proto), Uint8Array.of(protocol), Uint8Array.of(protocol === 0 ? 0 : 255), INVERT.protocol),
  ];
}

/** Decodes a `struct xt_entry_match` or `struct xt_entry_target`. */
function extensionAt(name: XtExtension["name"], bytes: Buffer, offset: number): XtExtension {
  return {
    name,
    extension: cString(bytes.subarray(offset + 2, offset + 31)),
    revision: bytes.readUInt8(offset + 31),
    info: bytes.subarray(offset + 32, offset + bytes.readUInt16LE(offset)),
  };
}

function cString(bytes: Buffer): string {
  return bytes.toString("utf8", 0, bytes.indexOf(0));
}
