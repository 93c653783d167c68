/**
 * A list of all objects of a type can exceed both the heap and the longest string. This module only finds the bounds
 * of the items (RFC 8259), and leaves their parsing and validation to `JSON.parse`.
 */
import { fieldsOf } from "@bulrush/model";

const QUOTE = 0x22;
const COMMA = 0x2c;
const OPEN_BRACKET = 0x5b;
const BACKSLASH = 0x5c;
const CLOSE_BRACKET = 0x5d;
const OPEN_BRACE = 0x7b;
const CLOSE_BRACE = 0x7d;
/** The nesting depth between the items: inside the list's object and its array. */
const ITEMS_DEPTH = 2;

/** Finds the brackets and commas of the arrays that are fields of the root object. A list has one, `items`. */
class DelimiterScanner {
  #depth = 0;
  #isInArray = false;
  #isInString = false;
  #isEscaped = false;

  /** Returns the offsets of the delimiters in the next chunk of the text. */
  scan(chunk: Buffer): number[] {
    const offsets: number[] = [];
    for (let i = 0; i < chunk.length; i++) {
      const byte = chunk[i];
      if (this.#isEscaped) this.#isEscaped = false;
      else if (byte === QUOTE) this.#isInString = !this.#isInString;
      else if (this.#isInString) this.#isEscaped = byte === BACKSLASH;
      else if (byte === OPEN_BRACE || byte === OPEN_BRACKET) {
        this.#depth++;
        if (this.#depth === ITEMS_DEPTH) this.#isInArray = byte === OPEN_BRACKET;
        if (this.#isBetweenItems()) offsets.push(i);
      } else if (byte === CLOSE_BRACE || byte === CLOSE_BRACKET) {
        if (this.#isBetweenItems()) offsets.push(i);
        this.#depth--;
      } else if (byte === COMMA && this.#isBetweenItems()) offsets.push(i);
    }
    return offsets;
  }

  #isBetweenItems(): boolean {
    return this.#isInArray && this.#depth === ITEMS_DEPTH;
  }
}

/** Implements `Codec.splitList` for JSON. The metadata may precede or follow the items. */
export async function* splitJsonList(chunks: AsyncIterable<Buffer>, maxBytes: number): AsyncGenerator<Buffer, unknown> {
  const scanner = new DelimiterScanner();
  /** The text before the array. */
  let head: string | undefined;
  /** The text since the last delimiter. */
  let parts: Buffer[] = [];
  let partBytes = 0;
  for await (const chunk of chunks) {
    let start = 0;
    for (const offset of scanner.scan(chunk)) {
      const last = chunk.subarray(start, offset);
      const text = parts.length === 0 ? last : Buffer.concat([...parts, last]);
      parts = [];
      partBytes = 0;
      start = offset + 1;
      if (chunk[offset] === OPEN_BRACKET) {
        head = text.toString();
        if (!/"items"\s*:\s*$/.test(head)) throw new Error("the list has an array other than its items");
      } else if (chunk[offset] === COMMA || text.toString().trim() !== "") yield text;
    }
    parts.push(chunk.subarray(start));
    partBytes += chunk.length - start;
    if (partBytes > maxBytes) throw new Error(`an item exceeds ${maxBytes} bytes`);
  }
  const tail = Buffer.concat(parts).toString();
  const { metadata, items } = fieldsOf(JSON.parse(head === undefined ? tail : `${head}null${tail}`));
  if (items !== null) throw new Error("the response is not a list");
  return metadata;
}
