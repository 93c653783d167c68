import { weakCache } from "@bulrush/base";
import type { AttributeReader, MessageWriter } from "@bulrush/netlink";
import { BITWISE_CODEC, type BitwiseExpression } from "./bitwise.ts";
import { CMP_CODEC, type CmpExpression } from "./cmp.ts";
import type { ExpressionCodec, SetText } from "./codec.ts";
import { CONNLIMIT_CODEC, type ConnlimitExpression } from "./connlimit.ts";
import { COUNTER_CODEC, type CounterExpression } from "./counter.ts";
import { CT_CODEC, type CtExpression } from "./ct.ts";
import { DYNSET_CODEC, type DynsetExpression } from "./dynset.ts";
import { FIB_CODEC, type FibExpression } from "./fib.ts";
import { IMMEDIATE_CODEC, type ImmediateExpression } from "./immediate.ts";
import { LIMIT_CODEC, type LimitExpression } from "./limit.ts";
import { LOG_CODEC, type LogExpression } from "./log.ts";
import { LOOKUP_CODEC, type LookupExpression } from "./lookup.ts";
import { MASQ_CODEC, type MasqExpression } from "./masq.ts";
import { META_CODEC, type MetaExpression } from "./meta.ts";
import { NAT_CODEC, type NatExpression } from "./nat.ts";
import { NOTRACK_CODEC, type NotrackExpression } from "./notrack.ts";
import { PAYLOAD_CODEC, type PayloadExpression } from "./payload.ts";
import { RANGE_CODEC, type RangeExpression } from "./range.ts";
import { REJECT_CODEC, type RejectExpression } from "./reject.ts";
import { type UnknownExpression, unknownKey } from "./unknown.ts";

/** One instruction of a kernel rule. `name` is the kernel's name for the expression type. */
export type Expression =
  | BitwiseExpression
  | CmpExpression
  | ConnlimitExpression
  | CounterExpression
  | CtExpression
  | DynsetExpression
  | FibExpression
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

/** The codec of each supported expression type. */
const CODECS: Readonly<Record<Exclude<Expression["name"], "unknown">, ExpressionCodec<Expression>>> = {
  bitwise: BITWISE_CODEC,
  cmp: CMP_CODEC,
  connlimit: CONNLIMIT_CODEC,
  counter: COUNTER_CODEC,
  ct: CT_CODEC,
  dynset: DYNSET_CODEC,
  fib: FIB_CODEC,
  immediate: IMMEDIATE_CODEC,
  limit: LIMIT_CODEC,
  log: LOG_CODEC,
  lookup: LOOKUP_CODEC,
  masq: MASQ_CODEC,
  meta: META_CODEC,
  nat: NAT_CODEC,
  notrack: NOTRACK_CODEC,
  payload: PAYLOAD_CODEC,
  range: RANGE_CODEC,
  reject: REJECT_CODEC,
};
const CODECS_BY_KERNEL_NAME = new Map(Object.entries(CODECS));

/** Constants from linux/netfilter/nf_tables.h: enum nft_list_attributes, nft_expr_attributes. */
const NFTA_LIST_ELEM = 1;
const NFTA_EXPR = { NAME: 1, DATA: 2 } as const;

/** Writes one expression as an element of a rule's expression list. */
export function writeExpression(writer: MessageWriter, expression: Expression): void {
  const element = writer.nest(NFTA_LIST_ELEM);
  writer.attrString(NFTA_EXPR.NAME, expression.name === "unknown" ? expression.kernelName : expression.name);
  const data = writer.nest(NFTA_EXPR.DATA);
  if (expression.name === "unknown") writer.raw(expression.data);
  else CODECS[expression.name].write(writer, expression);
  writer.endNest(data);
  writer.endNest(element);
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
/** Distinct hashes in the cache of decoded expressions. A full cache is cleared. */
const MAX_CACHE_ENTRIES = 8192;
/** A larger expression is decoded each time instead of being cached. */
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

function readExpression(attributes: AttributeReader): Expression {
  let kernelName = "";
  // The kernel always sends NFTA_EXPR_NAME before NFTA_EXPR_DATA.
  while (attributes.next()) {
    if (attributes.type === NFTA_EXPR.NAME) kernelName = attributes.string();
    else if (attributes.type === NFTA_EXPR.DATA) {
      const codec = CODECS_BY_KERNEL_NAME.get(kernelName);
      if (codec !== undefined && supportsAll(codec, attributes.nested())) return codec.read(attributes.nested());
      return { name: "unknown", kernelName, data: attributes.bytes().slice() };
    }
  }
  return kernelName === "notrack" ? { name: "notrack" } : { name: "unknown", kernelName, data: new Uint8Array(0) };
}

function supportsAll(codec: ExpressionCodec<Expression>, attributes: AttributeReader): boolean {
  const supported = Object.values(codec.attributes);
  while (attributes.next()) if (!supported.includes(attributes.type)) return false;
  return true;
}

/** Returns the canonical text of an expression, for comparing rules. */
export function expressionKey(expression: Expression, setText: SetText): string {
  return expression.name === "unknown" ? unknownKey(expression) : CODECS[expression.name].key(expression, setText);
}
