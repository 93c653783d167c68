import { CommanderError, Option, Command as Parser } from "commander";
import { usageError } from "../errors.ts";
import { VERSION } from "../version.ts";
import { KUBECONFIG_OPTIONS, optionsOf } from "./cluster-options.ts";
import type { Arguments, Command, CommandEntry, OptionSpec } from "./command.ts";
import { commandIndex } from "./command-index.ts";
import { suggest } from "./suggest.ts";

export const PROGRAM = "bulrushctl";

const EXIT_CODES = `
Exit codes:
  0  Success
  1  Invalid input, or the requested object does not exist
  2  Invalid command line`;

/** The result of parsing: a command to run, or text to print (help, the version or completions). */
type Invocation =
  | { readonly name: string; readonly command: Command; readonly args: Arguments }
  | { readonly help: string };

/** Moves the command name in front of the options that precede it, which kubectl allows: `--context prod status`. */
export function commandFirst(argv: readonly string[]): readonly string[] {
  const index = commandIndex(argv);
  return [...argv.slice(index, index + 1), ...argv.toSpliced(index, 1)];
}

/** Parses a command line without the program name. Throws CTL_USAGE for an unknown command or an invalid option. */
export async function parseCommandLine(
  words: readonly string[],
  entries: readonly CommandEntry[],
): Promise<Invocation> {
  // The completion scripts call `bulrushctl complete -- WORD...`.
  if (words[0] === "complete" && words[1] === "--") return { help: await suggest(words.slice(2), entries) };
  const argv = commandFirst(words);
  let help = "";
  let invocation: Invocation | undefined;
  const program = new Parser(PROGRAM)
    .usage("COMMAND [OPTIONS]")
    .description("Validate, explain and manage Calico and Kubernetes network policy, and inspect a Bulrush fleet.")
    .version(VERSION, "--version", "Show the version.")
    .helpOption("-h, --help", "Show this help.")
    .commandsGroup("Other:")
    .helpCommand("help [command]", "Show the options and examples of a command")
    .addHelpText("after", EXIT_CODES)
    .enablePositionalOptions()
    .configureOutput({ writeOut: (text) => (help += text), writeErr: () => {} })
    .exitOverride();
  for (const spec of KUBECONFIG_OPTIONS) program.addOption(toOption(spec));
  const selected = argv[0] === "help" ? argv[1] : argv[0];
  for (const entry of entries) {
    const parser = program.command(entry.name).summary(entry.summary).helpGroup(`${entry.group}:`);
    if (entry.name !== selected) continue;
    const command = await entry.load();
    describe(parser, command).action(() => {
      invocation = { name: entry.name, command, args: parsedArguments(parser, optionsOf(command)) };
    });
  }
  try {
    program.parse(argv.length === 0 ? ["--help"] : argv, { from: "user" });
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error;
    if (error.exitCode === 0) return { help };
    if (error.code !== "commander.help") throw usageError(error.message.replace(/^error: /, ""));
  }
  if (invocation === undefined)
    throw usageError(selected?.startsWith("-") ? "Specify a command" : `unknown command '${selected}'`);
  return invocation;
}

function toOption({ name, short, value, doc }: OptionSpec): Option {
  const flags = short === undefined ? `--${name}` : `-${short}, --${name}`;
  if (value === undefined) return new Option(flags, doc);
  // kubectl accepts `-o=yaml`, for which commander keeps the equals sign in the value.
  const normalize = (text: string): string => (short === undefined ? text : text.replace(/^=/, ""));
  const append = (text: string, previous: string[] = []): string[] => [...previous, normalize(text)];
  return new Option(`${flags} <${value}>`, doc).argParser<string[]>(append);
}

function describe(parser: Parser, command: Command): Parser {
  for (const spec of optionsOf(command)) parser.addOption(toOption(spec));
  if (command.sample !== undefined) parser.addHelpText("after", `\nSample file:\n  ${command.sample.join("\n  ")}`);
  const examples = command.examples.map(({ description, command: line }) => `  # ${description}\n  ${line}`);
  return parser
    .allowExcessArguments()
    .description(command.description.join("\n\n"))
    .configureHelp({ commandUsage: () => command.usage.map((line) => `${PROGRAM} ${line}`).join("\n       ") })
    .addHelpText("after", `\nExamples:\n${examples.join("\n")}`);
}

function parsedArguments(parser: Parser, specs: readonly OptionSpec[]): Arguments {
  const option = (name: string): Option | undefined => parser.options.find(({ long }) => long === `--${name}`);
  const key = (name: string): string => option(name)?.attributeName() ?? name;
  const all = (name: string): string[] => parser.getOptionValue(key(name)) ?? [];
  return {
    positionals: parser.args,
    accepts: (spec) => specs.includes(spec),
    has: (name) => parser.getOptionValueSource(key(name)) === "cli",
    get: (name) => all(name).at(-1),
    all,
    required(name) {
      const value = all(name).at(-1);
      if (value === undefined) throw usageError(`required option '${option(name)?.flags}' not specified`);
      return value;
    },
  };
}
