import type { LegacyTable } from "@bulrush/netlink";
import type { Expression } from "../expression/expression.ts";
import { META_KEY } from "../expression/meta.ts";
import type { Verdict } from "../statement.ts";
import { REG_1, REG_VERDICT } from "../wire/register.ts";
import type { FirewallRule, ForwardChain, XtExtension } from "./forward-chain.ts";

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
/** IPT_INV_* */
const INVERT = { in: 1, out: 2, source: 8, destination: 0x10, fragment: 0x20, protocol: 0x40 } as const;
/** Codes of the standard target. Other negative codes accept or queue; the rest are offsets to jump to. */
const CODE = { drop: -1, return: -5 } as const;
const IFNAMSIZ = 16;

/** Translates the FORWARD chain of an iptables-legacy table into the expressions that iptables-nft would use. */
export function legacyForwardChain(family: 4 | 6, table: string, { entries, forward }: LegacyTable): ForwardChain {
  const layout = LAYOUTS[family];
  const after = (at: number): number => at + entries.readUInt16LE(at + layout.next);
  const targetAt = (at: number): XtExtension =>
    extensionAt("target", entries, at + entries.readUInt16LE(at + layout.target));
  const names = new Map([[forward.start, "FORWARD"]]);
  // An ERROR entry precedes each user-defined chain and holds its name. One more ends the table.
  for (let at = 0; at < entries.length; at = after(at)) {
    const { extension, info } = targetAt(at);
    if (extension === "ERROR") names.set(after(at), cString(info));
  }
  const starts = new Map([...names].map(([at, name]) => [name, at]));

  function verdictOf(code: number, at: number): Verdict {
    if (code === CODE.drop) return { kind: "drop" };
    if (code < 0) return { kind: code === CODE.return ? "return" : "accept" };
    const chain = code === after(at) ? undefined : names.get(code);
    if (chain === undefined) return { kind: "continue" };
    return { kind: (entries.readUInt8(at + layout.flags) & layout.goto) === 0 ? "jump" : "goto", chain };
  }

  function ruleAt(at: number): FirewallRule {
    const entry = entries.subarray(at, after(at));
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
    const target = targetAt(at);
    if (target.extension !== "") return [...rule, target];
    return [...rule, { name: "immediate", dreg: REG_VERDICT, data: verdictOf(target.info.readInt32LE(0), at) }];
  }

  return {
    backend: "iptables-legacy",
    family: family === 4 ? "ip" : "ip6",
    table,
    name: "FORWARD",
    policy: targetAt(forward.policy).info.readInt32LE(0) === CODE.drop ? "drop" : "accept",
    rules(chain) {
      const rules: FirewallRule[] = [];
      for (
        let at = starts.get(chain) ?? forward.policy;
        at !== forward.policy && targetAt(at).extension !== "ERROR";
        at = after(at)
      )
        rules.push(ruleAt(at));
      return rules;
    },
    lookup: () => "unknown",
  };
}

/** The tests of addresses, interfaces and protocol that start every entry. */
function headerTests(entry: Buffer, layout: Layout, inverted: number): Expression[] {
  const load = { direction: "load", register: REG_1 } as const;
  const test = (value: Expression, wanted: Uint8Array, mask: Uint8Array, flag: number): Expression[] => {
    const op = (inverted & flag) === 0 ? "eq" : "neq";
    if (op === "eq" && mask.every((byte) => byte === 0)) return [];
    return [
      value,
      { name: "bitwise", op: 0, sreg: REG_1, dreg: REG_1, mask, xor: new Uint8Array(mask.length) },
      { name: "cmp", sreg: REG_1, op, data: wanted.map((byte, i) => byte & (mask[i] ?? 0)) },
    ];
  };
  // Each pair of values is followed by its pair of masks.
  const field = (value: Expression, at: number, bytes: number, flag: number): Expression[] =>
    test(value, entry.subarray(at, at + bytes), entry.subarray(at + 2 * bytes, at + 3 * bytes), flag);
  const length = layout.addressBytes;
  const address = (at: number): Expression => ({
    name: "payload",
    ...load,
    base: "network",
    offset: layout.source + at,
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
function extensionAt(name: XtExtension["name"], bytes: Buffer, at: number): XtExtension {
  return {
    name,
    extension: cString(bytes.subarray(at + 2, at + 31)),
    revision: bytes.readUInt8(at + 31),
    info: bytes.subarray(at + 32, at + bytes.readUInt16LE(at)),
  };
}

function cString(bytes: Buffer): string {
  return bytes.toString("utf8", 0, bytes.indexOf(0));
}
