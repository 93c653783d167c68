import { CommanderError, Option, Command as Parser } from "commander";
import { programVersion } from "@bulrush/base/version";
import { usageError } from "../errors.ts";
import { KUBECONFIG_OPTIONS, optionsOf } from "./cluster-options.ts";
import type { Arguments, Command, CommandEntry, OptionSpec } from "./command.ts";
import { splitCommand } from "./split-command.ts";
import { DEBUG_SUMMARY, suggest } from "./suggest.ts";

export const PROGRAM = "bulrushctl";

const EXIT_CODES = `
Exit codes:
  0  Success
  1  Invalid input, or the requested object does not exist
  2  Invalid command line`;

/** The result of parsing: a command to run, or text to print (help, the version or completions). */
type Invocation =
  | { readonly path: readonly string[]; readonly command: Command; readonly args: Arguments }
  | { readonly help: string };

/** Parses a command line without the program name. Throws CTL_USAGE for an unknown command or an invalid option. */
export async function parseCommandLine(
  words: readonly string[],
  entries: readonly CommandEntry[],
): Promise<Invocation> {
  // The completion scripts call `bulrushctl complete -- WORD...`.
  if (words[0] === "complete" && words[1] === "--") return { help: await suggest(words.slice(2), entries) };
  const { path, rest } = splitCommand(words);
  const names = path.filter((name) => name !== "help");
  const [first] = names;
  if (entries.some(({ name, menu }) => name === first && menu === "debug"))
    throw usageError(`unknown command '${first}'. Did you mean ${PROGRAM} debug ${first}?`);
  const wantsHelp = path.includes("help") || words.every((word) => word === "debug");
  // Commander would answer --help even for an unknown command, instead of reporting it.
  const isKnown = names.every((name) => name === "debug" || entries.some((entry) => entry.name === name));
  const argv = isKnown ? [...names, ...(wantsHelp ? ["--help"] : rest)] : names;
  let help = "";
  let selected: { readonly command: Command; readonly parser: Parser } | undefined;
  const program = new Parser(PROGRAM)
    .usage("COMMAND [OPTIONS]")
    .description("Validate, explain and manage Calico and Kubernetes network policy, and inspect a Bulrush fleet.")
    .version(programVersion(), "--version", "Show the version.")
    .helpOption("-h, --help", "Show this help.")
    .commandsGroup("Other:")
    .helpCommand(false)
    .addHelpText("after", `\nUse "${PROGRAM} COMMAND --help" for the options and examples of a command.`)
    .addHelpText("after", EXIT_CODES)
    .enablePositionalOptions()
    .configureOutput({ writeOut: (text) => (help += text), writeErr: () => {} })
    .exitOverride();
  for (const spec of KUBECONFIG_OPTIONS) program.addOption(toOption(spec));
  const debug = new Parser("debug").copyInheritedSettings(program).usage("COMMAND [OPTIONS]").helpCommand(false);
  for (const { name, summary, group, menu, load } of entries) {
    const parent = menu === "debug" ? debug : program;
    const hidden = menu === "hidden";
    const parser = parent.command(name, { hidden }).summary(summary).helpGroup(`${group}:`);
    if (name !== names.at(-1)) continue;
    const command = await load();
    describe(parser, command, menu === "debug" ? `${PROGRAM} debug` : PROGRAM).action(() => {
      selected = { command, parser };
    });
  }
  program.addCommand(debug.description(DEBUG_SUMMARY).helpGroup("Other:"));
  try {
    program.parse(argv.map(withoutDryRunMode), { from: "user" });
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error;
    if (error.exitCode === 0) return { help };
    if (error.code !== "commander.help") throw usageError(error.message.replace(/^error: /, ""));
  }
  if (selected === undefined) throw usageError("Specify a command");
  const { command, parser } = selected;
  const args = await parsedArguments(parser, optionsOf(command));
  // The shell expands `-f *.yaml` to one option and further arguments, whose files would not be read.
  if (args.positionals.length > 0 && !command.hasPositionals) {
    const advice = args.has("file") ? ". Repeat -f for each file, or name their directory" : "";
    throw usageError(`Unexpected argument "${args.positionals[0]}"${advice}`);
  }
  return { path: names, command, args };
}

/** Bulrush has one kind of dry run, which stands for both of kubectl's. */
function withoutDryRunMode(word: string): string {
  return word.replace(/^--dry-run=(?:client|server)$/, "--dry-run");
}

function toOption({ name, short, value, doc, isHidden = false }: OptionSpec): Option {
  const flags = short === undefined ? `--${name}` : `-${short}, --${name}`;
  if (value === undefined) return new Option(flags, doc).hideHelp(isHidden);
  // kubectl accepts `-o=yaml`, for which commander keeps the equals sign in the value.
  const normalize = (text: string): string => (short === undefined ? text : text.replace(/^=/, ""));
  const append = (text: string, previous: string[] = []): string[] => [...previous, normalize(text)];
  return new Option(`${flags} <${value}>`, doc).hideHelp(isHidden).argParser<string[]>(append);
}

function describe(parser: Parser, command: Command, prefix: string): Parser {
  for (const spec of optionsOf(command)) parser.addOption(toOption(spec));
  if (command.sample !== undefined) parser.addHelpText("after", `\nSample file:\n  ${command.sample.join("\n  ")}`);
  const examples = command.examples.map(({ description, command: line }) => `  # ${description}\n  ${line}`);
  return parser
    .allowExcessArguments()
    .description(command.description.join("\n\n"))
    .configureHelp({ commandUsage: () => command.usage.map((line) => `${prefix} ${line}`).join("\n       ") })
    .addHelpText("after", `\nExamples:\n${examples.join("\n")}`);
}

async function parsedArguments(parser: Parser, specs: readonly OptionSpec[]): Promise<Arguments> {
  const option = (name: string): Option | undefined => parser.options.find(({ long }) => long === `--${name}`);
  const key = (name: string): string => option(name)?.attributeName() ?? name;
  const all = (name: string): string[] => parser.getOptionValue(key(name)) ?? [];
  const kustomizations = await Promise.all(all("kustomize").map(kustomizationIn));
  const files = [...all("file"), ...all("filename"), ...kustomizations];
  if (files.length > 0) parser.setOptionValueWithSource("file", files, "cli");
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

/** Returns the kustomization file of a -k directory. The loaders build a directory when -f names that file. */
async function kustomizationIn(directory: string): Promise<string> {
  const file = (await import("@bulrush/analysis/repository")).kustomizationIn(directory);
  if (file === undefined) throw usageError(`-k ${directory} is not a directory with a kustomization.yaml`);
  return file;
}
