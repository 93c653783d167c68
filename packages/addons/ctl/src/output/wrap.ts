import { stripVTControlCharacters } from "node:util";
import type { Output } from "../cli/io.ts";

/** The number of columns that default output fits. */
export const MAX_WIDTH = 120;

/** Returns the width at which to wrap a message. In a pipe or a log, a message stays on one line, so that grep finds it. */
export function messageWidth({ terminal }: Pick<Output, "terminal">): number {
  return terminal ? MAX_WIDTH : Infinity;
}

/** Writes a message, wrapped at {@link messageWidth}, and a line break. */
export function writeMessage(out: Output, text: string): Promise<void> {
  const lines = text.split("\n").map((line) => wrapLine(line, messageWidth(out)));
  return out.write(`${lines.join("\n")}\n`);
}

/**
 * Breaks a line at spaces. Neither a word nor a command in backticks is split, so that they can be copied.
 *
 * @param indent The indentation of the added lines. By default, two columns more than that of the first line.
 */
export function wrapLine(text: string, width: number, indent: number = text.search(/\S|$/) + 2): string {
  if (text.length <= width) return text;
  const [first = "", ...words] = text.match(/ *(?:`[^`]*`|[^ ])+/g) ?? [];
  const lines: string[] = [];
  let line = first;
  for (const word of words) {
    if (stripVTControlCharacters(line + word).length <= width) {
      line += word;
      continue;
    }
    lines.push(line);
    const bareWord = word.trimStart();
    const room = Math.max(0, width - bareWord.length);
    line = " ".repeat(Math.min(indent, room)) + bareWord;
  }
  return [...lines, line].join("\n");
}
