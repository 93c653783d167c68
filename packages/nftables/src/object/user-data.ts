import { memoize } from "@bulrush/base";
import { invalid } from "../invalid.ts";

/**
 * Entry types in the user data that nft stores on objects. Each entry is {type u8, length u8, value} (libnftnl udata).
 */
const COMMENT = 0;
const SET_KEY_BYTEORDER = 0;
/** Values of `enum byteorder` in the nft source code. */
const BYTEORDER = { host: 1, big: 2 } as const;
/** Maximum comment length: NFT_USERDATA_MAXLEN (256) minus the type, length and NUL bytes. */
const MAX_COMMENT_BYTES = 253;

/** Maximum number of encoded comments to cache. Comments such as rule numbers repeat across policies. */
const MAX_CACHED_COMMENTS = 4096;

/** Encodes a rule comment as user data. The result is cached and must not be modified. */
export const ruleUserData: (comment: string) => Uint8Array = memoize(MAX_CACHED_COMMENTS, encodeComment);

function encodeComment(comment: string): Uint8Array {
  const text = Buffer.from(comment, "utf8");
  if (text.length > MAX_COMMENT_BYTES || text.includes(0)) throw invalid("comment", comment);
  const data = new Uint8Array(text.length + 3);
  data[0] = COMMENT;
  data[1] = text.length + 1;
  data.set(text, 2);
  return data;
}

/** Returns the comment in user data, or `undefined` if the comment is missing or the data is malformed. */
export function readComment(data: Uint8Array): string | undefined {
  for (let offset = 0; offset + 2 <= data.length; ) {
    const length = data[offset + 1] ?? 0;
    if (offset + 2 + length > data.length) return undefined;
    if (data[offset] === COMMENT) {
      const end = data.indexOf(0, offset + 2);
      const limit = offset + 2 + length;
      return Buffer.from(data.subarray(offset + 2, end < 0 || end > limit ? limit : end)).toString("utf8");
    }
    offset += 2 + length;
  }
  return undefined;
}

/**
 * Encodes the user data from which nft learns the byte order of a set's keys. The byte order of map values is omitted,
 * because nft 1.0 aborts if verdicts have a byte order.
 */
export function setUserData(keyOrder: "big" | "host"): Uint8Array {
  return Uint8Array.of(SET_KEY_BYTEORDER, 4, BYTEORDER[keyOrder], 0, 0, 0);
}
