import { printable } from "@bulrush/base";
import { writeMessage } from "../output/wrap.ts";
import type { CommandIo } from "./io.ts";

/** Prints warnings to standard error at once, with control characters escaped. */
export async function reportWarnings(warnings: readonly string[], { err }: CommandIo): Promise<void> {
  for (const warning of new Set(warnings))
    await writeMessage(err, `${err.style("yellow", "warning:")} ${printable(warning)}`);
  await err.flush();
}

/** Prints what was built, skipped, chosen or assumed to standard error. */
export async function reportNotes(notes: Iterable<string>, { err }: CommandIo): Promise<void> {
  for (const note of notes) await writeMessage(err, `${err.style("dim", "note:")} ${printable(note)}`);
  await err.flush();
}
