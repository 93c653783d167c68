import { printable } from "@bulrush/base";
import { messageWidth, wrapLine } from "../output/wrap.ts";
import type { CommandIo } from "./io.ts";

/** Prints warnings to standard error at once, with control characters escaped. */
export async function reportWarnings(
  warnings: readonly string[],
  { err }: CommandIo,
  width: number = messageWidth(err),
): Promise<void> {
  for (const warning of new Set(warnings))
    await err.write(`${wrapLine(`${err.style("yellow", "warning:")} ${printable(warning)}`, width)}\n`);
  await err.flush();
}

/** Prints what was built, skipped, chosen or assumed to standard error. */
export async function reportNotes(
  notes: Iterable<string>,
  { err }: CommandIo,
  width: number = messageWidth(err),
): Promise<void> {
  for (const note of notes) await err.write(`${wrapLine(`${err.style("dim", "note:")} ${printable(note)}`, width)}\n`);
  await err.flush();
}
