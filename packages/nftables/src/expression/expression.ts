import { unreachable, weakCache } from "@bulrush/base";
import type { AttributeReader, MessageWriter } from "@bulrush/netlink";
import { type BitwiseExpression, bitwiseKey, readBitwise, writeBitwise } from "./bitwise.ts";
import { type CmpExpression, cmpKey, readCmp, writeCmp } from "./cmp.ts";
import { type ConnlimitExpression, connlimitKey, readConnlimit, writeConnlimit } from "./connlimit.ts";
import { type CounterExpression, counterKey, readCounter, writeCounter } from "./counter.ts";
import { type CtExpression, ctKey, readCt, writeCt } from "./ct.ts";
import { type FibExpression, fibKey, readFib, writeFib } from "./fib.ts";
import { type FlowOffloadExpression, flowOffloadKey, readFlowOffload, writeFlowOffload } from "./flow-offload.ts";
import { type ImmediateExpression, immediateKey, readImmediate, writeImmediate } from "./immediate.ts";
import { type LimitExpression, limitKey, readLimit, writeLimit } from "./limit.ts";
import { type LogExpression, logKey, readLog, writeLog } from "./log.ts";
import { type LookupExpression, lookupKey, readLookup, writeLookup } from "./lookup.ts";
import { type MasqExpression, masqKey, readMasq, writeMasq } from "./masq.ts";
import { type MetaExpression, metaKey, readMeta, writeMeta } from "./meta.ts";
import { type NatExpression, natKey, readNat, writeNat } from "./nat.ts";
import type { NotrackExpression } from "./notrack.ts";
import { type PayloadExpression, payloadKey, readPayload, writePayload } from "./payload.ts";
import { type RangeExpression, rangeKey, readRange, writeRange } from "./range.ts";
import { readReject, type RejectExpression, rejectKey, writeReject } from "./reject.ts";
import { type UnknownExpression, unknownKey } from "./unknown.ts";

/** One instruction of a kernel rule. `name` is the kernel's name for the expression type. */
export type Expression =
  | BitwiseExpression
  | CmpExpression
  | ConnlimitExpression
  | CounterExpression
  | CtExpression
  | FibExpression
  | FlowOffloadExpression
  | ImmediateExpression
  | LimitExpression
  | LogExpression
  | LookupExpression
  | MasqExpression
  | MetaExpression
  | NatExpression
  | NotrackExpression
  | PayloadExpression
  | RangeExpression
  | RejectExpression
  | UnknownExpression;

/** Constants from linux/netfilter/nf_tables.h: enum nft_list_attributes, nft_expr_attributes. */
const NFTA_LIST_ELEM = 1;
const NFTA_EXPR = { NAME: 1, DATA: 2 } as const;

/** Writes one expression as an element of a rule's expression list. */
export function writeExpression(writer: MessageWriter, expression: Expression): void {
  const element = writer.nest(NFTA_LIST_ELEM);
  writer.attrString(NFTA_EXPR.NAME, expression.name === "unknown" ? expression.kernelName : expression.name);
  const data = writer.nest(NFTA_EXPR.DATA);
  writeData(writer, expression);
  writer.endNest(data);
  writer.endNest(element);
}

function writeData(writer: MessageWriter, expression: Expression): void {
  switch (expression.name) {
    case "bitwise":
      return writeBitwise(writer, expression);
    case "cmp":
      return writeCmp(writer, expression);
    case "connlimit":
      return writeConnlimit(writer, expression);
    case "counter":
      return writeCounter(writer, expression);
    case "ct":
      return writeCt(writer, expression);
    case "fib":
      return writeFib(writer, expression);
    case "flow_offload":
      return writeFlowOffload(writer, expression);
    case "immediate":
      return writeImmediate(writer, expression);
    case "limit":
      return writeLimit(writer, expression);
    case "log":
      return writeLog(writer, expression);
    case "lookup":
      return writeLookup(writer, expression);
    case "masq":
      return writeMasq(writer, expression);
    case "meta":
      return writeMeta(writer, expression);
    case "nat":
      return writeNat(writer, expression);
    case "notrack":
      return;
    case "payload":
      return writePayload(writer, expression);
    case "range":
      return writeRange(writer, expression);
    case "reject":
      return writeReject(writer, expression);
    case "unknown":
      return writer.raw(expression.data);
    default:
      return unreachable(expression);
  }
}

/** An expression decoded from a rule dump. Instances are cached and shared between rules. */
export interface DecodedExpression {
  readonly expression: Expression;
  /**
   * The expression's canonical text, from {@link expressionKey}. The text of a set lookup contains the set's name, even
   * if the set is anonymous.
   */
  readonly key: string;
}

/** Reads the expression list of a rule. */
export function readExpressions(attributes: AttributeReader): DecodedExpression[] {
  const expressions: DecodedExpression[] = [];
  while (attributes.next()) if (attributes.type === NFTA_LIST_ELEM) expressions.push(readElement(attributes));
  return expressions;
}

interface CacheEntry {
  readonly bytes: Uint8Array;
  readonly decoded: DecodedExpression;
  readonly next: CacheEntry | undefined;
}

/**
 * Decoded expressions, keyed by a hash of their bytes. A node's rules repeat a small number of distinct expressions.
 * Counters are not cached because their bytes keep changing.
 */
const decodeCache = weakCache(() => new Map<number, CacheEntry>());
const MAX_CACHE_ENTRIES = 8192;
const MAX_CACHED_BYTES = 512;

function readElement(element: AttributeReader): DecodedExpression {
  const hash = element.hash();
  const cache = decodeCache();
  const first = cache.get(hash);
  for (let entry = first; entry !== undefined; entry = entry.next)
    if (element.equals(entry.bytes)) return entry.decoded;
  const expression = readExpression(element.nested());
  const decoded = { expression, key: expressionKey(expression, ({ set }) => `@${set}`) };
  if (expression.name === "counter" || expression.name === "unknown" || element.length > MAX_CACHED_BYTES)
    return decoded;
  if (cache.size >= MAX_CACHE_ENTRIES) cache.clear();
  cache.set(hash, { bytes: element.bytes().slice(), decoded, next: cache.get(hash) });
  return decoded;
}

interface Reader {
  readonly read: (attributes: AttributeReader) => Expression;
  /**
   * A bitmask of the attribute types that `read` supports. An expression with any other attribute decodes as "unknown".
   */
  readonly supportedTypes: number;
}

function reader(read: Reader["read"], ...types: readonly number[]): Reader {
  let supportedTypes = 0;
  for (const type of types) supportedTypes |= 1 << type;
  return { read, supportedTypes };
}

const READERS: ReadonlyMap<string, Reader> = new Map<string, Reader>([
  ["bitwise", reader(readBitwise, 1, 2, 3, 4, 5, 6)],
  ["cmp", reader(readCmp, 1, 2, 3)],
  ["connlimit", reader(readConnlimit, 1, 2)],
  ["counter", reader(readCounter, 1, 2, 3)],
  ["ct", reader(readCt, 1, 2, 4)],
  ["fib", reader(readFib, 1, 2, 3)],
  ["flow_offload", reader(readFlowOffload, 1)],
  ["immediate", reader(readImmediate, 1, 2)],
  ["limit", reader(readLimit, 1, 2, 3, 4, 5, 6)],
  ["log", reader(readLog, 1, 2, 3, 5)],
  ["lookup", reader(readLookup, 1, 2, 3, 5)],
  ["masq", reader(readMasq, 1, 2, 3)],
  ["meta", reader(readMeta, 1, 2, 3)],
  ["nat", reader(readNat, 1, 2, 3, 4, 5, 6, 7)],
  ["notrack", reader(() => ({ name: "notrack" }))],
  ["payload", reader(readPayload, 1, 2, 3, 4, 5, 6, 7, 8)],
  ["range", reader(readRange, 1, 2, 3, 4)],
  ["reject", reader(readReject, 1, 2)],
]);

function readExpression(attributes: AttributeReader): Expression {
  let kernelName = "";
  // The kernel always sends NFTA_EXPR_NAME before NFTA_EXPR_DATA.
  while (attributes.next()) {
    if (attributes.type === NFTA_EXPR.NAME) kernelName = attributes.string();
    else if (attributes.type === NFTA_EXPR.DATA) {
      const decoder = READERS.get(kernelName);
      if (decoder !== undefined && (attributeTypes(attributes.nested()) & ~decoder.supportedTypes) === 0)
        return decoder.read(attributes.nested());
      return { name: "unknown", kernelName, data: attributes.bytes().slice() };
    }
  }
  return kernelName === "notrack" ? { name: "notrack" } : { name: "unknown", kernelName, data: new Uint8Array(0) };
}

function attributeTypes(attributes: AttributeReader): number {
  let types = 0;
  while (attributes.next()) types |= attributes.type < 31 ? 1 << attributes.type : 1 << 31;
  return types;
}

/** Returns the canonical text of an expression, for comparing rules. `setText` formats the set of a lookup. */
export function expressionKey(expression: Expression, setText: (lookup: LookupExpression) => string): string {
  switch (expression.name) {
    case "bitwise":
      return bitwiseKey(expression);
    case "cmp":
      return cmpKey(expression);
    case "connlimit":
      return connlimitKey(expression);
    case "counter":
      return counterKey(expression);
    case "ct":
      return ctKey(expression);
    case "fib":
      return fibKey(expression);
    case "flow_offload":
      return flowOffloadKey(expression);
    case "immediate":
      return immediateKey(expression);
    case "limit":
      return limitKey(expression);
    case "log":
      return logKey(expression);
    case "lookup":
      return lookupKey(expression, setText(expression));
    case "masq":
      return masqKey(expression);
    case "meta":
      return metaKey(expression);
    case "nat":
      return natKey(expression);
    case "notrack":
      return "notrack";
    case "payload":
      return payloadKey(expression);
    case "range":
      return rangeKey(expression);
    case "reject":
      return rejectKey(expression);
    case "unknown":
      return unknownKey(expression);
    default:
      return unreachable(expression);
  }
}
