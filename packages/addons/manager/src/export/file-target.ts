import { open, stat } from "node:fs/promises";
import { join } from "node:path";
import { finished } from "node:stream/promises";
import { ignoreMissing } from "@bulrush/base";
import { createStream } from "rotating-file-stream";

const FILE = "flows.log";

/**
 * Appends lines to flows.log and rotates it, with one file operation at a time. Each call opens the file again, so a
 * deleted file or a failed write needs no recovery.
 */
export async function appendLines(path: string, lines: readonly string[]): Promise<void> {
  let written = join(path, FILE);
  const { size, isCutOff } = await readEnd(written);
  const bytes = Buffer.from((isCutOff ? "\n" : "") + lines.map((text) => `${text}\n`).join(""));
  const stream = createStream(FILE, { path, size: "100M", rotate: 5, mode: 0o640 });
  stream.on("rotated", () => (written = join(path, `${FILE}.1`)));
  await finished(stream.end(bytes));
  // The library does not report the short write that fills a disk.
  if ((await stat(written)).size < size + bytes.length) throw new Error(`Incomplete write to ${written}`);
}

/** Returns the size of a file, and whether it ends in the middle of a line. */
async function readEnd(path: string): Promise<{ size: number; isCutOff: boolean }> {
  await using file = await open(path).catch(ignoreMissing);
  const size = (await file?.stat())?.size ?? 0;
  const last = Buffer.from("\n");
  if (size > 0) await file?.read(last, 0, 1, size - 1);
  return { size, isCutOff: last.toString() !== "\n" };
}
