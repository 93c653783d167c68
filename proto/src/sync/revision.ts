/**
 * Kubernetes and etcd number their writes, and KEP-5504 lets clients compare those numbers. They are decimal integers
 * of any length: GKE's have 19 digits, which a JavaScript number would round.
 */
import { type KindPosition, MAX_REVISION_DIGITS } from "./message.ts";

/** A datastore revision, with one number for each resource type that a kind derives from. A missing number is 0. */
export type Revision = readonly bigint[];

/** A `KindPosition` with its revisions decoded. */
export interface DecodedPosition extends Omit<KindPosition, "revision" | "digest" | "longRevisions"> {
  readonly revision: Revision;
  readonly digest?: { readonly count: number; readonly modified: Revision };
}

const DECIMAL = new RegExp(`^(?:0|[1-9]\\d{0,${MAX_REVISION_DIGITS - 1}})$`);
/** The largest number in a position's numeric fields. They have 0 in place of a larger one. */
const MAX_SHORT = 999_999_999_999_999n;

/** Returns whether an object's or a list's resourceVersion can be compared with others. */
export function isDecimalRevision(text: string): boolean {
  return DECIMAL.test(text);
}

/** Parses one resourceVersion. One that is not decimal counts as 0, which is behind no other. */
export function parseResourceVersion(text: string): bigint {
  return isDecimalRevision(text) ? BigInt(text) : 0n;
}

/** Parses a driver's revision, such as "12", "12/345" or "12@cluster". A part that is not decimal counts as 0. */
export function parseRevision(text: string): Revision {
  const [withoutCluster = ""] = text.split("@", 1);
  return withoutCluster.split("/").map(parseResourceVersion);
}

/** Returns true if any number of `revision` is lower than the corresponding number of `other`. */
export function isOlder(revision: Revision, other: Revision): boolean {
  return other.some((number, i) => (revision[i] ?? 0n) < number);
}

/** Returns the lowest revision that is not older than either argument. */
export function newest(a: Revision, b: Revision): Revision {
  const [longer, shorter] = a.length < b.length ? [b, a] : [a, b];
  return longer.map((number, i) => {
    const other = shorter[i] ?? 0n;
    return other > number ? other : number;
  });
}

/** Returns the form of a position that messages and the agent's saved state have. */
export function encodePosition({ revision, digest, ...fields }: DecodedPosition): KindPosition {
  const modified = digest?.modified ?? [];
  const isLong = [...revision, ...modified].some((number) => number > MAX_SHORT);
  return {
    ...fields,
    revision: revision.map(shorten),
    ...(digest && { digest: { count: digest.count, modified: modified.map(shorten) } }),
    ...(isLong && { longRevisions: { revision: revision.map(String), modified: modified.map(String) } }),
  };
}

/** Reverses {@link encodePosition}. */
export function decodePosition({ revision, digest, longRevisions, ...fields }: KindPosition): DecodedPosition {
  const modified = longRevisions?.modified.map(parseResourceVersion) ?? digest?.modified.map(BigInt) ?? [];
  return {
    ...fields,
    revision: longRevisions?.revision.map(parseResourceVersion) ?? revision.map(BigInt),
    ...(digest && { digest: { count: digest.count, modified } }),
  };
}

function shorten(number: bigint): number {
  return number > MAX_SHORT ? 0 : Number(number);
}
