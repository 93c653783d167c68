import { printable } from "@bulrush/base";
import type { CommandIo } from "./io.ts";

/** Prints warnings to standard error at once, with control characters escaped. */
export async function reportWarnings(warnings: readonly string[], { err }: CommandIo): Promise<void> {
  for (const warning of warnings) await err.write(`${err.style("yellow", "warning:")} ${printable(warning)}\n`);
  await err.flush();
}

/** Prints what was built, skipped, chosen or assumed to standard error. */
export async function reportNotes(notes: Iterable<string>, { err }: CommandIo): Promise<void> {
  for (const note of notes) await err.write(`${err.style("dim", "note:")} ${printable(note)}\n`);
  await err.flush();
}
