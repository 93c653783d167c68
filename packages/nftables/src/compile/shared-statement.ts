import type { TableFamily } from "../state.ts";
import type { Statement } from "../statement.ts";

/** The cached encodings of an nftables statement that many rules share, keyed by table family. */
export interface EncodingCache {
  /** The statement's expressions as netlink attributes. */
  readonly bytes: Map<TableFamily, Uint8Array>;
  /** The nftables statement as canonical text, by table family. This text is used to compare rules for equality. */
  readonly keys: Map<TableFamily, string>;
}

/**
 * The property under which a statement caches its encodings. It is a non-enumerable symbol, so copies and equality
 * checks ignore it. A WeakMap would make every garbage collection scan thousands of entries.
 */
const ENCODING_CACHE: unique symbol = Symbol("encoding cache");

interface Shared {
  readonly [ENCODING_CACHE]?: EncodingCache;
}

/**
 * Marks a statement object as shared by many rules, so that its encoding is cached, and returns it. The statement must
 * not be modified afterward. The cache is used only in rules for which {@link areIndependent} is true.
 */
export function shareStatement<S extends Statement>(statement: S): S {
  if (getEncodingCache(statement) === undefined) {
    const cache: EncodingCache = { bytes: new Map(), keys: new Map() };
    Object.defineProperty(statement, ENCODING_CACHE, { value: cache });
  }
  return statement;
}

/** Returns the encoding cache of a statement, or `undefined` if the statement is not shared. */
export function getEncodingCache(statement: Statement): EncodingCache | undefined {
  return (statement as Shared)[ENCODING_CACHE];
}

/**
 * Returns whether each statement of a rule can be encoded separately, which requires that no statement uses an
 * anonymous set or depends on an earlier protocol match.
 */
export function areIndependent(statements: readonly Statement[], family: TableFamily): boolean {
  if (family === "inet" || family === "bridge") return false;
  for (const statement of statements) if (!isIndependent(statement)) return false;
  return true;
}

function isIndependent(statement: Statement): boolean {
  if (statement.kind === "reject" || statement.kind === "xt-udp") return false;
  if (statement.kind !== "match") return true;
  const { left, right } = statement;
  if (right.kind === "anonymous") return false;
  return left.kind !== "payload" || (left.field !== "icmp type" && left.field !== "icmpv6 type");
}
