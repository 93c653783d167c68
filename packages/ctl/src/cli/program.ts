import { CommanderError, Option, Command as Parser } from "commander";
import { usageError } from "../errors.ts";
import type { Arguments, Command, CommandEntry } from "./command.ts";

export const PROGRAM = "bulrushctl";

const EXIT_CODES = `
Exit codes:
  0  Success
  1  Invalid input, or the requested object does not exist
  2  Invalid command line`;

/** The result of parsing: a command to run, or help text to print. */
type Invocation = { readonly command: Command; readonly args: Arguments } | { readonly help: string };

/** Parses a command line without the program name. Throws CTL_USAGE for an unknown command or an invalid option. */
export async function parseCommandLine(argv: readonly string[], entries: readonly CommandEntry[]): Promise<Invocation> {
  let help = "";
  let invocation: Invocation | undefined;
  const program = new Parser(PROGRAM)
    .usage("COMMAND [OPTIONS]")
    .description("Validate, explain and manage Calico and Kubernetes network policy.")
    .helpOption("-h, --help", "Show this help.")
    .helpCommand("help [command]", "Show the options and examples of a command")
    .addHelpText("after", EXIT_CODES)
    .enablePositionalOptions()
    .configureOutput({ writeOut: (text) => (help += text), writeErr: () => {} })
    .exitOverride();
  const selected = argv[0] === "help" ? argv[1] : argv[0];
  for (const entry of entries) {
    const parser = program.command(entry.name).summary(entry.summary);
    if (entry.name !== selected) continue;
    const command = await entry.load();
    describe(parser, command).action(() => {
      invocation = { command, args: parsedArguments(parser) };
    });
  }
  try {
    program.parse(argv.length === 0 ? ["--help"] : argv, { from: "user" });
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error;
    if (error.exitCode === 0) return { help };
    if (error.code !== "commander.help") throw usageError(error.message.replace(/^error: /, ""));
  }
  if (invocation === undefined) throw usageError(`unknown command '${selected}'`);
  return invocation;
}

function describe(parser: Parser, command: Command): Parser {
  for (const { name, short, value, doc } of command.options) {
    const flags = short === undefined ? `--${name}` : `-${short}, --${name}`;
    const option = new Option(value === undefined ? flags : `${flags} <${value}>`, doc);
    // kubectl accepts `-o=yaml`, for which commander keeps the equals sign in the value.
    const normalize = (text: string): string => (short === undefined ? text : text.replace(/^=/, ""));
    if (value !== undefined) option.argParser((text, previous?: string[]) => [...(previous ?? []), normalize(text)]);
    parser.addOption(option);
  }
  if (command.sample !== undefined) parser.addHelpText("after", `\nSample file:\n  ${command.sample.join("\n  ")}`);
  const examples = command.examples.map(({ description, command: line }) => `  # ${description}\n  ${line}`);
  return parser
    .allowExcessArguments()
    .description(command.description.join("\n\n"))
    .configureHelp({ commandUsage: () => command.usage.map((line) => `${PROGRAM} ${line}`).join("\n       ") })
    .addHelpText("after", `\nExamples:\n${examples.join("\n")}`);
}

function parsedArguments(parser: Parser): Arguments {
  const option = (name: string): Option | undefined => parser.options.find(({ long }) => long === `--${name}`);
  const key = (name: string): string => option(name)?.attributeName() ?? name;
  const all = (name: string): string[] => parser.getOptionValue(key(name)) ?? [];
  return {
    positionals: parser.args,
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
