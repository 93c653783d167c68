/** JSON with a checksum. SQLite detects damage to its own structures, but not to values. */
import { crc32 } from "node:zlib";

export function toCheckedJson(value: unknown): string {
  const json = JSON.stringify(value);
  return `${crc32(json)} ${json}`;
}

/** @throws SyntaxError if `stored` is not a result of {@link toCheckedJson}. */
export function fromCheckedJson(stored: unknown): unknown {
  const text = String(stored);
  const json = text.slice(text.indexOf(" ") + 1);
  if (Number.parseInt(text, 10) !== crc32(json)) throw new SyntaxError("checksum mismatch");
  return JSON.parse(json);
}
