import { formatList, pluralize, printable } from "@bulrush/base";
import { diagnose, type Finding } from "@bulrush/fleet";
import type { FleetView } from "@bulrush/proto/admin";
import type { Output } from "../cli/io.ts";
import type { Installation } from "../cluster/installation.ts";
import { writeMessage } from "../output/wrap.ts";
import { readEvidence } from "./pod-evidence.ts";

interface PrintOptions {
  /** Problems of one kind and severity that are printed. Infinity also prints those that follow from another. */
  readonly perKind: number;
  /** Whether no Typha is ready. */
  readonly isDown?: boolean;
  /** The cluster from which to read what a failing pod has logged. */
  readonly installation?: Installation | undefined;
}

/** Prints the causes first, each with its effect on traffic and its remedy. */
export async function printProblems(
  { problems, omittedProblems }: Pick<FleetView, "problems" | "omittedProblems">,
  { perKind, isDown = false, installation }: PrintOptions,
  out: Output,
): Promise<void> {
  const { findings, folded } = diagnose(problems, isDown);
  const showsAll = perKind === Infinity;
  const listed: readonly Finding[] = showsAll ? [...findings, ...folded] : findings;
  for (const group of Map.groupBy(listed, ({ severity, kind }) => `${severity} ${kind}`).values()) {
    const shown = group.slice(0, perKind);
    for (const [index, { severity, kind, subject, message, effect, remedy }] of shown.entries()) {
      const label = out.style(severity === "error" ? "red" : "yellow", `${severity}:`);
      const prefix = message.includes(subject) ? "" : `${subject}: `;
      await writeMessage(out, `${label} ${printable(`${kind}: ${prefix}${message}`)}`);
      // During an outage, the agents only repeat that they cannot connect.
      const needsEvidence = index === 0 && installation !== undefined && (!isDown || kind === "TyphaPodNotReady");
      const evidence = needsEvidence ? await readEvidence(installation, { kind, subject }) : undefined;
      if (evidence !== undefined) await writeMessage(out, `  ${printable(evidence)}`);
      if (effect !== undefined && index === shown.length - 1) await writeMessage(out, `  Effect: ${printable(effect)}`);
      if (remedy !== shown[index + 1]?.remedy) await writeMessage(out, `  Remedy: ${printable(remedy)}`);
    }
    if (group.length > perKind)
      await out.write(`  ... and ${group.length - perKind} more (status -o wide lists them)\n`);
  }
  if (!showsAll && folded.length > 0) {
    const kinds = formatList([...new Set(folded.map(({ kind }) => kind))]);
    await out.write(
      `Not shown: ${pluralize(folded.length, "consequence")} of the above (${printable(kinds)}). See status -o wide.\n`,
    );
  }
  if (omittedProblems > 0) await out.write(`${omittedProblems} more problems are not listed.\n`);
}
