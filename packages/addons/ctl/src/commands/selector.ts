import { printable } from "@bulrush/base";
import { explainMismatch, type Selector, tryParseSelector } from "@bulrush/selector";
import type { Command } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { parseAssignments } from "../cli/option-values.ts";
import { inputError, usageError } from "../errors.ts";
import { printValue, withOutputFormat } from "../output/format.ts";

export const selector: Command = withOutputFormat({
  usage: ["selector match EXPR --labels a=b,c=d", "selector format EXPR", "selector id EXPR"],
  description: [
    "Inspect a Calico label selector, as used in `selector` and `namespaceSelector`. `match` prints true or false for a set of labels. `format` prints the canonical form. `id` prints the ID of the selector's IP set in the kernel.",
  ],
  hasPositionals: true,
  options: [
    {
      name: "labels",
      short: "l",
      value: "LABELS",
      doc: "Labels to match, as comma-separated name=value pairs. Can be repeated.",
    },
    { name: "exit-code", doc: "With match: exit 1 when the labels do not match." },
  ],
  formats: ["text", "json", "yaml"],
  examples: [
    {
      description: "Check whether a selector matches a set of labels",
      command: `bulrushctl debug selector match "app == 'web' && !has(legacy)" --labels app=web,tier=front`,
    },
    {
      description: "Print the canonical form of a selector",
      command: `bulrushctl debug selector format "app=='web'&&(has(x))"`,
    },
    {
      description: "Find a selector's IP set in the ruleset",
      command: `bulrushctl debug selector id "role in { 'db', 'cache' }"`,
    },
  ],
  async run(args, io, format) {
    const [verb, expression, ...extraArgs] = args.positionals;
    if (verb !== "match" && verb !== "format" && verb !== "id")
      throw usageError(
        verb === undefined
          ? "Specify a subcommand: match, format or id"
          : `Unknown subcommand "${verb}": expected match, format or id`,
      );
    if (expression === undefined) throw usageError(`selector ${verb} needs a selector, in quotes`);
    if (extraArgs.length > 0)
      throw usageError(`Expected a single selector: put it in quotes ("${[expression, ...extraArgs].join(" ")}")`);
    const parsed = parseSelectorArgument(expression, io);
    const printResult = async (text: string, value: unknown): Promise<void> => {
      if (format === "text") await io.out.write(`${printable(text)}\n`);
      else await printValue(io.out, format, value);
    };
    if (verb !== "match") {
      const { text, id } = parsed;
      await (verb === "id" ? printResult(id, { selector: text, id }) : printResult(text, { selector: text }));
      return 0;
    }
    const pairs = args.all("labels").flatMap((text) => text.split(",").map((pair) => pair.trim()));
    const labels = parseAssignments(pairs.filter(Boolean), "--labels", "name=value");
    const matches = parsed.evaluate(labels);
    const why = matches ? [] : explainMismatch(parsed, labels).map(({ message }) => message);
    await printResult(String(matches), { selector: parsed.text, matches, ...(!matches && { why }) });
    // Mismatch reasons go to standard error because scripts parse standard output.
    if (format === "text" && io.err.terminal)
      for (const reason of why) await io.err.write(`  ${io.err.style("dim", printable(reason))}\n`);
    return matches || !args.has("exit-code") ? 0 : 1;
  },
});

/** Throws CTL_INPUT for a syntax error, with a caret under its position on a terminal. */
function parseSelectorArgument(expression: string, io: CommandIo): Selector {
  const result = tryParseSelector(expression);
  if (result.ok) return result.selector;
  const { message, position } = result.error;
  const hasCaret = io.err.terminal && !expression.includes("\n") && expression.length <= 200;
  throw inputError(hasCaret ? `${message}\n  ${expression}\n  ${" ".repeat(position)}^` : message, result.error);
}
