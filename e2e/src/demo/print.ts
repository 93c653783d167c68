/** Writes the demo's narration. It goes to standard error, so that standard output has only the table or the JSON. */
import { clearScreenDown, moveCursor } from "node:readline";
import { styleText } from "node:util";

const stream = process.stderr;

export function print(text: string, style?: "bold" | "cyan"): void {
  stream.write(`${style === undefined ? text : styleText(style, text, { stream })}\n`);
}

/** Lines that a terminal redraws in place as they change. A file or a pipe gets only their final form. */
export class LiveLines {
  #drawnRows = 0;

  update(lines: readonly string[]): void {
    if (!stream.isTTY) return;
    this.#erase();
    // A line that wraps would take a row that is not counted.
    const width = stream.columns > 0 ? stream.columns - 1 : undefined;
    for (const line of lines) print(line.slice(0, width));
    this.#drawnRows = lines.length;
  }

  finish(lines: readonly string[]): void {
    this.#erase();
    for (const line of lines) print(line);
  }

  #erase(): void {
    if (this.#drawnRows === 0) return;
    moveCursor(stream, 0, -this.#drawnRows);
    clearScreenDown(stream);
    this.#drawnRows = 0;
  }
}
