import { formatYaml } from "@bulrush/kube/yaml";
import type { Arguments, Command, OptionSpec } from "../cli/command.ts";
import type { CommandIo, Output } from "../cli/io.ts";
import { usageError } from "../errors.ts";
import { formatJson, plainJson } from "./json.ts";

export type StructuredFormat = "json" | "ndjson" | "yaml";

/** The names of the format for people. Every command accepts all of them, and its help shows `text`. */
const HUMAN_FORMATS: readonly string[] = ["text", "table", "wide"];

/** A command that prints its result in several formats. */
interface FormattedCommand<Format extends string> extends Omit<Command, "run"> {
  /** The values of `-o, --output`. The first is the default. */
  readonly formats: readonly [Format, ...Format[]];
  run(args: Arguments, io: CommandIo, format: Format): Promise<number>;
}

/** Adds `-o, --output` to a command, and passes the selected format to its `run`. */
export function withOutputFormat<const Format extends string>(command: FormattedCommand<Format>): Command {
  const { formats, options } = command;
  return {
    ...command,
    options: [...options, outputOption(formats, formats[0])],
    run: async (args, io) => command.run(args, io, outputFormat(args, formats, formats[0])),
  };
}

/** Returns the `-o, --output` option for a command that supports the given formats. */
export function outputOption(choices: readonly string[], defaultFormat: string): OptionSpec {
  const doc = `Output format: ${choices.join(", ")}. Default: ${defaultFormat}.`;
  return { name: "output", short: "o", value: "FORMAT", doc, choices };
}

/**
 * Returns the format selected by `--output` or `--json`. A name of the human format that is not in `formats` selects
 * the default. Throws CTL_USAGE for any other unsupported name.
 */
export function outputFormat<F extends string>(args: Arguments, formats: readonly F[], defaultFormat: F): F {
  const text = args.get("output") ?? (args.has("json") ? "ndjson" : defaultFormat);
  const format = formats.find((candidate) => candidate === text.toLowerCase());
  if (format !== undefined || HUMAN_FORMATS.includes(text.toLowerCase())) return format ?? defaultFormat;
  throw usageError(`Unknown output format "${text}"; supported formats: ${formats.join(", ")}`);
}

/** Streams a list as a JSON array, NDJSON or YAML, holding only the current item in memory. */
export async function printItems(
  out: Output,
  format: StructuredFormat,
  items: Iterable<unknown> | AsyncIterable<unknown>,
): Promise<void> {
  let count = 0;
  for await (const item of items) {
    if (format === "ndjson") await out.write(`${formatJson(item)}\n`);
    else if (format === "json") await out.write(`${count === 0 ? "[\n" : ",\n"}${formatJson(item)}`);
    else await out.write(formatYaml([plainJson(item)]));
    count++;
  }
  if (format === "json") await out.write(count === 0 ? "[]\n" : "\n]\n");
  if (format === "yaml" && count === 0) await out.write("[]\n");
}

/** Prints a single value as JSON, NDJSON or YAML. */
export async function printValue(out: Output, format: StructuredFormat, value: unknown): Promise<void> {
  if (format === "yaml") await out.write(formatYaml(plainJson(value)));
  else await out.write(`${formatJson(value, format === "json" ? 2 : undefined)}\n`);
}
