import { createReadStream } from "node:fs";
import { decodeTextStream, messageOf } from "@bulrush/base";
import type { CommandIo } from "../cli/io.ts";
import { inputError } from "../errors.ts";

/** Maximum length of an input line in UTF-16 code units, so that a file without newlines cannot exhaust memory. */
export const MAX_LINE_BYTES: number = 16 * 1024 * 1024;

export interface InputLine {
  /** One-based line number. */
  readonly number: number;
  readonly text: string;
}

/** Yields the non-blank lines of a file, or of standard input for "-". Throws CTL_INPUT if reading fails. */
export async function* readLines(path: string, io: CommandIo): AsyncGenerator<InputLine> {
  const source: AsyncIterable<Uint8Array> = path === "-" ? io.stdin : createReadStream(path);
  let number = 0;
  try {
    for await (const text of splitLines(source)) {
      number++;
      if (text.trim() !== "") yield { number, text };
    }
  } catch (error) {
    throw inputError(`Cannot read ${path === "-" ? "standard input" : `"${path}"`}: ${messageOf(error)}`, error);
  }
}

/** Yields the lines of a stream. Throws if one is longer than {@link MAX_LINE_BYTES}. */
async function* splitLines(source: AsyncIterable<Uint8Array>): AsyncGenerator<string> {
  let endsWithCr = false;
  let rest = "";
  for await (const chunk of decodeTextStream(source)) {
    if (chunk === "") continue;
    // A CRLF can span two chunks.
    const text = endsWithCr && chunk.startsWith("\n") ? chunk.slice(1) : chunk;
    endsWithCr = chunk.endsWith("\r");
    const lines = text.split(/\r\n|\n|\r/);
    lines[0] = rest + lines[0];
    rest = lines.pop() ?? "";
    for (const line of lines) yield line;
    if (rest.length > MAX_LINE_BYTES) throw new Error(`A line is longer than ${MAX_LINE_BYTES} bytes`);
  }
  yield rest;
}
