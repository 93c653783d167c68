import { assert } from "@bulrush/base";
import { formatRuleset, type TableState } from "@bulrush/nftables";
import { formatRule } from "@bulrush/nftables/testing";
import type { ToDataplane } from "@bulrush/proto";
import { renderRuleset } from "../features/policy/render-ruleset.ts";
import { testConfig } from "./config.ts";
import { parseMessage } from "./transcript-message.ts";

/**
 * One block of a golden transcript: comments, input commands, and a `show` command with its expected output.
 *
 *     # Comment.
 *     setting NAME VALUE
 *     policy np/ns/name {"in": [...], "out": [...], ...}       (transcript-message.ts lists all commands)
 *     show ip [PREFIX ...]
 *     ----
 *     expected output, up to the next blank line
 *
 * `show` prints the chains, sets and maps whose names start with a prefix, or the whole table if there is no prefix.
 * Messages accumulate across blocks, and each `show` renders them from scratch.
 */
export interface TranscriptBlock {
  /** The comment and command lines of one block in a golden test transcript, verbatim. */
  readonly head: readonly string[];
  readonly expected: string;
  readonly actual: string;
}

export function runTranscript(text: string): TranscriptBlock[] {
  const blocks: TranscriptBlock[] = [];
  const messages: ToDataplane[] = [];
  const settings: Record<string, string> = {};
  for (const block of text.trimEnd().split(/\n\n+/)) {
    const [head = "", expected = ""] = block.split("\n----\n");
    const lines = head.split("\n");
    let actual = "";
    for (const line of lines) {
      if (line.startsWith("#") || line === "") continue;
      const [command = "", ...args] = line.split(" ");
      if (command === "setting") settings[args[0] ?? ""] = args.slice(1).join(" ");
      else if (command === "show") actual += show(renderRuleset(messages, testConfig(settings)), args);
      else messages.push(parseMessage(command, args.join(" ")));
    }
    blocks.push({ head: lines, expected: expected.trimEnd(), actual: actual.trimEnd() });
  }
  return blocks;
}

/** Returns all messages of a transcript and its final settings. */
export function transcriptInput(text: string): {
  readonly settings: ReadonlyMap<string, string>;
  readonly messages: readonly ToDataplane[];
} {
  const messages: ToDataplane[] = [];
  const settings = new Map<string, string>();
  for (const block of text.trimEnd().split(/\n\n+/))
    for (const line of (block.split("\n----\n")[0] ?? "").split("\n")) {
      const [command = "", ...args] = line.split(" ");
      if (command === "setting") settings.set(args[0] ?? "", args.slice(1).join(" "));
      else if (command !== "" && command !== "show" && !command.startsWith("#"))
        messages.push(parseMessage(command, args.join(" ")));
    }
  return { settings, messages };
}

/** Returns the transcript text with each expected output replaced by the actual output. */
export function rewriteTranscript(blocks: readonly TranscriptBlock[]): string {
  return blocks
    .map(({ head, actual }) => (actual === "" ? head.join("\n") : `${head.join("\n")}\n----\n${actual}`))
    .join("\n\n")
    .concat("\n");
}

function show(tables: readonly TableState[], [family, ...prefixes]: readonly string[]): string {
  const table = tables.find((candidate) => candidate.family === family);
  assert(table !== undefined, `Expected a table ${family}`);
  // Remove blank lines, because they separate transcript blocks.
  if (prefixes.length === 0) return `${formatRuleset(table).replaceAll(/\n+/g, "\n")}\n`;
  const isSelected = (name: string): boolean => prefixes.some((prefix) => name.startsWith(prefix));
  const lines: string[] = [];
  for (const set of table.sets.values())
    if (isSelected(set.name))
      lines.push(`set ${set.name}${set.interval ? " (interval)" : ""}: ${[...set.elements].sort().join(", ")}`);
  for (const map of table.maps.values())
    if (isSelected(map.name)) {
      lines.push(`map ${map.name}:`);
      for (const [key, verdict] of map.elements)
        lines.push(`  ${key} : ${verdict.kind} ${"chain" in verdict ? verdict.chain : ""}`.trimEnd());
    }
  for (const chain of table.chains.values())
    if (isSelected(chain.name)) {
      lines.push(`chain ${chain.name}:`);
      for (const rule of chain.rules) lines.push(`  ${formatRule(rule, table.family)}`);
    }
  return `${lines.join("\n")}\n`;
}
