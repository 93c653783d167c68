import { unreachable } from "@bulrush/base";
import { addressBytes, parseAddress } from "@bulrush/ip";
import { maskAndXor } from "../expression/bitwise.ts";
import type { Expression } from "../expression/expression.ts";
import { NAT_FULLY_RANDOM } from "../expression/masq.ts";
import { CT_KEY } from "../expression/ct.ts";
import { DYNSET_OP } from "../expression/dynset.ts";
import { META_KEY } from "../expression/meta.ts";
import { queueExpression } from "../expression/queue.ts";
import { xtUdpExpression } from "../expression/xt-udp.ts";
import { invalid } from "../invalid.ts";
import type { RuleState, TableFamily } from "../state.ts";
import type { NumberRange, Statement } from "../statement.ts";
import { bigEndian, littleEndian } from "../wire/bytes.ts";
import { protocolNumber } from "../wire/protocol.ts";
import { REG_1, REG_VERDICT } from "../wire/register.ts";
import type { AnonymousSet } from "./anonymous-set.ts";
import { compileMatch } from "./compile-match.ts";
import { rejectExpression } from "./compile-reject.ts";
import { loadOperand, type RuleBuilder } from "./rule-builder.ts";

/** A rule compiled to kernel expressions. The `setId` of an anonymous set lookup is an index into `sets`. */
export interface CompiledRule {
  readonly expressions: readonly Expression[];
  readonly sets: readonly AnonymousSet[];
  /** The IP protocol that the rule's iptables extension requires, if it has one. */
  readonly xtProtocol?: number | undefined;
}

const IS_UDP = {
  kind: "match",
  left: { kind: "meta", key: "l4proto" },
  op: "==",
  right: { kind: "value", value: "udp" },
} as const;
/** From RFC 9293, section 3.1. */
const TCP_RST = 4;
const TCP_OFFSET = { flags: 13, checksum: 16, urgent: 18 } as const;
const UNIT_SECONDS = { second: 1, minute: 60, hour: 3600, day: 86400 } as const;
const LOG_LEVEL = { warn: 4, info: 6 } as const;
/** Maximum log prefix length: NF_LOG_PREFIXLEN minus the terminating NUL. */
const MAX_LOG_PREFIX_BYTES = 127;

/**
 * Compiles a rule into the same kernel expressions that nft would generate, including implicit protocol matches: `icmp
 * type` implies ICMP, and `ip saddr` implies IPv4 in an `inet` table. Throws NFT_INVALID for an invalid rule.
 */
export function compileRule(rule: RuleState, family: TableFamily): CompiledRule {
  const builder: RuleBuilder = { family, expressions: [], sets: [], l4proto: undefined, nfproto: undefined };
  for (const statement of rule.statements) compileStatement(builder, statement);
  return builder;
}

/** Compiles a statement that does not depend on the rest of its rule. Throws NFT_INVALID for an invalid statement. */
export function compileStandalone(statement: Statement, family: TableFamily): readonly Expression[] {
  return compileRule({ statements: [statement] }, family).expressions;
}

function compileStatement(builder: RuleBuilder, statement: Statement): void {
  const out = builder.expressions;
  switch (statement.kind) {
    case "match":
      return compileMatch(builder, statement);
    case "xt-udp":
      compileMatch(builder, IS_UDP);
      out.push(xtUdpExpression(statement.port));
      builder.xtProtocol = protocolNumber("udp");
      return;
    case "queue":
      out.push(queueExpression(statement.queue, statement));
      return;
    case "counter":
      out.push({ name: "counter", packets: 0n, bytes: 0n });
      return;
    case "verdict":
      out.push({ name: "immediate", dreg: REG_VERDICT, data: statement.verdict });
      return;
    case "vmap":
      loadOperand(builder, statement.key);
      out.push({ name: "lookup", sreg: REG_1, set: statement.map, map: true, inverted: false });
      return;
    case "update-set": {
      const { key, set, timeoutMs } = statement;
      loadOperand(builder, key);
      const op = timeoutMs === 0 ? DYNSET_OP.delete : DYNSET_OP.update;
      out.push({ name: "dynset", sreg: REG_1, set, op, timeoutMs, flags: 0 });
      return;
    }
    case "set-mark":
      compileSetMark(out, statement);
      return;
    case "set-priority":
      out.push({ name: "immediate", dreg: REG_1, data: littleEndian(statement.value, 4) });
      out.push({ name: "meta", key: META_KEY.priority, direction: "set", register: REG_1 });
      return;
    case "log":
      checkPrefix(statement.prefix);
      out.push({ name: "log", prefix: statement.prefix, target: { kind: "level", level: LOG_LEVEL[statement.level] } });
      return;
    case "nflog": {
      checkPrefix(statement.prefix);
      const { group, snaplen } = statement;
      out.push({ name: "log", prefix: statement.prefix, target: { kind: "group", group, snaplen } });
      return;
    }
    case "limit": {
      const { rate, unit, burst, over } = statement;
      checkUint32("rate limit", rate);
      checkUint32("burst", burst);
      out.push({ name: "limit", rate, unitSeconds: UNIT_SECONDS[unit], burst, over, bytes: false });
      return;
    }
    case "connlimit":
      checkUint32("connection limit", statement.count);
      out.push({ name: "connlimit", count: statement.count, over: statement.over });
      return;
    case "reject":
      out.push(rejectExpression(builder, statement.with));
      return;
    case "notrack":
      out.push({ name: "notrack" });
      return;
    case "masquerade":
      compileMasquerade(out, statement);
      return;
    case "nat":
      compileNat(out, statement);
      return;
    case "set-reset-flag":
      compileSetResetFlag(out);
      return;
    case "restore-destination":
      compileRestoreDestination(builder, statement);
      return;
    case "set-dscp":
      compileSetDscp(out, statement.family, statement.dscp);
      return;
    default:
      return unreachable(statement);
  }
}

function compileSetMark(out: Expression[], { mask, of, value }: Extract<Statement, { kind: "set-mark" }>): void {
  const mark =
    of === "ct" ? ({ name: "ct", key: CT_KEY.mark } as const) : ({ name: "meta", key: META_KEY.mark } as const);
  if ((value & ~mask) !== 0) throw invalid("mark outside its mask", `0x${value.toString(16)}`);
  if (mask >>> 0 === 0xffffffff) out.push({ name: "immediate", dreg: REG_1, data: littleEndian(value >>> 0, 4) });
  else
    out.push(
      { ...mark, direction: "load", register: REG_1 },
      maskAndXor(REG_1, littleEndian(~mask >>> 0, 4), littleEndian(value >>> 0, 4)),
    );
  out.push({ ...mark, direction: "set", register: REG_1 });
}

function checkUint32(label: string, value: number): void {
  if (value >>> 0 !== value) throw invalid(label, value);
}

function checkPrefix(prefix: string): void {
  if (Buffer.byteLength(prefix) > MAX_LOG_PREFIX_BYTES) throw invalid("log prefix", prefix);
}

function compileMasquerade(out: Expression[], statement: Extract<Statement, { kind: "masquerade" }>): void {
  const { first, last } = loadPorts(out, 0, statement.ports);
  const flags = statement.fullyRandom ? NAT_FULLY_RANDOM : 0;
  out.push({ name: "masq", flags, firstPortRegister: first, lastPortRegister: last });
}

function compileNat(out: Expression[], statement: Extract<Statement, { kind: "nat" }>): void {
  const address = parseAddress(statement.address);
  if (address === undefined) throw invalid("NAT address", statement.address);
  out.push({ name: "immediate", dreg: REG_1, data: addressBytes(address) });
  const { first, last } = loadPorts(out, 1, statement.ports);
  out.push({
    name: "nat",
    type: statement.type,
    family: address.family,
    firstAddressRegister: REG_1,
    lastAddressRegister: REG_1,
    firstPortRegister: first,
    lastPortRegister: last,
    flags: 0,
  });
}

/**
 * Loads a port range into the 16-byte registers that follow the first `used` registers. Returns the two register
 * numbers, or zeros if there is no range.
 */
function loadPorts(out: Expression[], used: number, ports: NumberRange | undefined): NumberRange {
  if (ports === undefined) return { first: 0, last: 0 };
  const valid = (port: number): boolean => Number.isInteger(port) && port >= 0 && port <= 0xffff;
  if (!valid(ports.first) || !valid(ports.last) || ports.first > ports.last)
    throw invalid("port range", `${ports.first}-${ports.last}`);
  const first = used + 1;
  out.push({ name: "immediate", dreg: first, data: bigEndian(ports.first, 2) });
  if (ports.first === ports.last) return { first, last: first };
  out.push({ name: "immediate", dreg: first + 1, data: bigEndian(ports.last, 2) });
  return { first, last: first + 1 };
}

/**
 * Rewrites byte 13 of the TCP header. The kernel updates a checksum only for aligned words, and recent versions refuse to
 * write byte 12. So the old flags move to the urgent pointer, which a reset ignores. The header's sum then grows by the
 * new flags, whatever the old ones were, and the first write has told the checksum so.
 */
function compileSetResetFlag(out: Expression[]): void {
  const at = (offset: number, length: number) =>
    ({ name: "payload", register: REG_1, base: "transport", offset, length }) as const;
  const constant = (...bytes: number[]): Expression => ({
    name: "immediate",
    dreg: REG_1,
    data: Uint8Array.from(bytes),
  });
  out.push(constant(0, TCP_RST), {
    ...at(TCP_OFFSET.urgent, 2),
    direction: "write",
    checksumOffset: TCP_OFFSET.checksum,
  });
  out.push({ ...at(TCP_OFFSET.flags - 1, 2), direction: "load" }, { ...at(TCP_OFFSET.urgent, 2), direction: "write" });
  out.push(constant(0), { ...at(TCP_OFFSET.urgent, 1), direction: "write" });
  out.push(constant(TCP_RST), { ...at(TCP_OFFSET.flags, 1), direction: "write" });
}

function compileRestoreDestination(
  builder: RuleBuilder,
  { direction, family }: Extract<Statement, { kind: "restore-destination" }>,
): void {
  const write = { name: "payload", direction: "write", register: REG_1 } as const;
  const address = family === 4 ? { offset: 16, length: 4, checksumOffset: 10 } : { offset: 24, length: 16 };
  loadOperand(builder, { kind: "ct", key: `${direction} ${family === 4 ? "ip" : "ip6"} daddr` });
  builder.expressions.push({ ...write, base: "network", ...address, isPseudoHeader: true });
  loadOperand(builder, { kind: "ct", key: `${direction} proto-dst` });
  builder.expressions.push({ ...write, base: "transport", offset: 2, length: 2, checksumOffset: TCP_OFFSET.checksum });
}

/** Rewrites the DSCP bits in the first two bytes of the IP header. Only IPv4 has a header checksum to update. */
function compileSetDscp(out: Expression[], family: 4 | 6, dscp: number): void {
  if (!Number.isInteger(dscp) || dscp < 0 || dscp > 63) throw invalid("DSCP", dscp);
  const location = { register: REG_1, base: "network", offset: 0, length: 2 } as const;
  out.push(
    { name: "payload", direction: "load", ...location },
    maskAndXor(
      REG_1,
      family === 4 ? Uint8Array.of(0xff, 0x03) : Uint8Array.of(0xf0, 0x3f),
      bigEndian(family === 4 ? dscp << 2 : dscp << 6, 2),
    ),
    { name: "payload", direction: "write", ...location, ...(family === 4 ? { checksumOffset: 10 } : {}) },
  );
}
