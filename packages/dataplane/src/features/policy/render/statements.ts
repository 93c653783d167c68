import { getOrInsert, memoize } from "@bulrush/base";
import type { Family } from "@bulrush/ip";
import {
  CT_STATE,
  CT_STATUS,
  type CtKey,
  type KeyField,
  type Literal,
  type MetaKey,
  type Operand,
  type PayloadField,
  type Right,
  shareStatement,
  type Statement,
  type Verdict,
} from "@bulrush/nftables";

/**
 * Builders for nftables statements. Common statements are interned, so that they are compared by identity and encoded
 * only once.
 */

/** Maximum number of nftables statements that each memoized function caches. A full cache is cleared. */
const MAX_CACHED = 4096;

/**
 * Wraps a statement builder so that it returns the same object for the same argument. Encodings are cached only from
 * the second use on, because they take about 1 kB, and a large policy can use thousands of ports once each.
 */
function shared<K, S extends Statement>(build: (argument: K) => S): (argument: K) => S {
  const entryOf = memoize(MAX_CACHED, (argument: K) => ({ statement: build(argument), uses: 0 }));
  return (argument) => {
    const entry = entryOf(argument);
    entry.uses++;
    return entry.uses === 2 ? shareStatement(entry.statement) : entry.statement;
  };
}

/** Like {@link shared}, for arguments that have few possible values. Its statements survive garbage collections. */
function permanent<K, S extends Statement>(build: (argument: K) => S): (argument: K) => S {
  const cache = new Map<K, S>();
  return (argument) => getOrInsert(cache, argument, () => shareStatement(build(argument)));
}

export type Side = "src" | "dst";

export const ACCEPT: Verdict = { kind: "accept" };
export const DROP: Verdict = { kind: "drop" };
export const RETURN: Verdict = { kind: "return" };

export const COUNTER: Statement = shareStatement({ kind: "counter" });

const plainVerdict = permanent<Verdict["kind"], Statement>((kind) => ({
  kind: "verdict",
  verdict: { kind } as Verdict,
}));

export function verdict(value: Verdict): Statement {
  return "chain" in value ? { kind: "verdict", verdict: value } : plainVerdict(value.kind);
}

export const jump: (chain: string) => Statement = shared((chain) => ({
  kind: "verdict",
  verdict: { kind: "jump", chain },
}));

export const goto: (chain: string) => Statement = shared((chain) => ({
  kind: "verdict",
  verdict: { kind: "goto", chain },
}));

const payloads = new Map<PayloadField, Operand>();
const metas = new Map<MetaKey, Operand>();
const cts = new Map<CtKey, Operand>();

export function payload(field: PayloadField): Operand {
  return getOrInsert(payloads, field, () => ({ kind: "payload", field }));
}

export function meta(key: MetaKey): Operand {
  return getOrInsert(metas, key, () => ({ kind: "meta", key }));
}

export function ct(key: CtKey): Operand {
  return getOrInsert(cts, key, () => ({ kind: "ct", key }));
}

export function address(side: Side, family: Family): Operand {
  if (family === 4) return payload(side === "src" ? "ip saddr" : "ip daddr");
  return payload(side === "src" ? "ip6 saddr" : "ip6 daddr");
}

export function port(side: Side): Operand {
  return payload(side === "src" ? "th sport" : "th dport");
}

export function concat(...parts: readonly Operand[]): Operand {
  return { kind: "concat", parts };
}

/** Returns a hash of 16 hexadecimal digits as two fields of a set's key. See {@link hashElement}. */
export function hashParts(hash: string): Operand[] {
  return [hash.slice(0, 8), hash.slice(8)].map((half) => ({ kind: "constant", value: Number.parseInt(half, 16) }));
}

/** Returns the part of a set element that {@link hashParts} finds. */
export function hashElement(hash: string): string {
  return `0x${hash.slice(0, 8)} . 0x${hash.slice(8)}`;
}

export function addressKey(family: Family): KeyField {
  return family === 4 ? "ipv4_addr" : "ipv6_addr";
}

/** Returns the canonical addresses and CIDRs of one family as set elements, in which a single address has no length. */
export function setElements(nets: readonly string[], family: Family): string[] {
  const fullLength = family === 4 ? /\/32$/ : /\/128$/;
  return nets.filter((net) => net.includes(":") === (family === 6)).map((net) => net.replace(fullLength, ""));
}

export function match(left: Operand, op: "==" | "!=", right: Right): Statement {
  return { kind: "match", left, op, right };
}

export function equals(left: Operand, value: Literal): Statement {
  return match(left, "==", { kind: "value", value });
}

/**
 * For each operand, a memoized function that builds the statement that matches the operand against a named set. Equal
 * operands are the same object, so they can be WeakMap keys.
 */
const setMatches = new WeakMap<Operand, (name: string) => Statement>();

export function inSet(left: Operand, name: string): Statement {
  const matchOf = getOrInsert(setMatches, left, () =>
    shared((set: string) => match(left, "==", { kind: "set", name: set })),
  );
  return matchOf(name);
}

export function notInSet(left: Operand, name: string): Statement {
  return match(left, "!=", { kind: "set", name });
}

export function inNet(left: Operand, cidr: string): Statement {
  return match(left, "==", { kind: "cidr", cidr });
}

export function notInNet(left: Operand, cidr: string): Statement {
  return match(left, "!=", { kind: "cidr", cidr });
}

/** Matches the layer 4 protocol. The argument is in the form that `protocolLiteral()` returns. */
export const isProtocol: (protocol: Literal) => Statement = permanent((protocol) => equals(meta("l4proto"), protocol));

/** Like {@link setMatches}, for single values. */
const valueMatches = new WeakMap<Operand, (value: number) => Statement>();

/** Like {@link equals}, for a number that many rules compare with. */
export function hasValue(left: Operand, value: number): Statement {
  return getOrInsert(valueMatches, left, () => shared((number: number) => equals(left, number)))(value);
}

/** Matches a single source or destination port. */
export function isPort(side: Side, number: number): Statement {
  return hasValue(port(side), number);
}

/** Matches ICMPv6 packets of any listed type. */
export function icmpv6Types(types: readonly number[]): Statement[] {
  return [
    equals(meta("l4proto"), "icmpv6"),
    match(payload("icmpv6 type"), "==", { kind: "anonymous", elements: types }),
  ];
}

/** Matches packets that have all of the mark bits set. */
export const marked: (bits: number) => Statement = permanent((bits) =>
  match(meta("mark"), "==", { kind: "masked", mask: bits, value: bits }),
);

/** Matches packets that have none of the mark bits set. */
export const unmarked: (bits: number) => Statement = permanent((bits) =>
  match(meta("mark"), "==", { kind: "masked", mask: bits, value: 0 }),
);

export const setMark: (bits: number) => Statement = permanent((bits) => ({
  kind: "set-mark",
  mask: bits,
  value: bits,
}));

export const clearMark: (bits: number) => Statement = permanent((bits) => ({ kind: "set-mark", mask: bits, value: 0 }));

export function inInterfaces(prefix: string): Statement {
  return match(meta("iifname"), "==", { kind: "prefix", prefix });
}

export function outInterfaces(prefix: string): Statement {
  return match(meta("oifname"), "==", { kind: "prefix", prefix });
}

/** Matches the exact output interface name. */
export function outInterface(name: string): Statement {
  return equals(meta("oifname"), name);
}

/**
 * Returns the FIB address type operand. It is "local" for an address of this host or, with `oif`, of the output
 * interface.
 */
export function fibType(side: "saddr" | "daddr", on?: "oif"): Operand {
  return { kind: "fib", result: "type", flags: on === undefined ? [side] : [side, on] };
}

/** Matches the conntrack states `established` and `related`. */
export function established(): Statement {
  return hasBits("state", CT_STATE.established + CT_STATE.related);
}

/** Matches the conntrack state `new`. */
export function newFlow(): Statement {
  return hasBits("state", CT_STATE.new);
}

/** Matches only the packet that creates a conntrack entry. */
export function createsFlow(): Statement {
  return match(ct("status"), "==", { kind: "masked", mask: CT_STATUS.confirmed, value: 0 });
}

/** Matches the conntrack state `invalid`. */
export function invalid(): Statement {
  return hasBits("state", CT_STATE.invalid);
}

/** Matches packets that travel in the direction of their flow's first packet, or against it. */
export function inDirection(direction: "original" | "reply"): Statement {
  return equals(ct("direction"), direction);
}

/** Matches packets of DNATed flows. */
export function destinationTranslated(): Statement {
  return hasBits("status", CT_STATUS.dnat);
}

/**
 * Matches packets of flows that were not DNATed. A packet without a conntrack entry has no `ct status` and does not
 * match: see {@link withoutFlow}.
 */
export function destinationNotTranslated(): Statement {
  return match(ct("status"), "==", { kind: "masked", mask: CT_STATUS.dnat, value: 0 });
}

/** Matches packets that have no conntrack entry because they are untracked or invalid. */
export function withoutFlow(): Statement {
  return hasBits("state", CT_STATE.untracked + CT_STATE.invalid);
}

/** Matches if any of the bits is set in the conntrack field. */
export function hasBits(key: CtKey, bits: number): Statement {
  return match(ct(key), "!=", { kind: "masked", mask: bits, value: 0 });
}

/** Matches a packet whose source is not routed through its input interface. Valid only in the prerouting hook. */
export const RPF_FAILED: Statement = equals({ kind: "fib", result: "oif", flags: ["saddr", "mark", "iif"] }, 0);
