import type { CommandIo } from "./io.ts";

/**
 * An entry in the list of subcommands. Commands are loaded on demand, so that running one does not import the others.
 */
export interface CommandEntry {
  readonly name: string;
  /** One-line imperative summary shown in the list of commands. */
  readonly summary: string;
  /** The heading under which the help lists the command. */
  readonly group: string;
  /** The parent of the command: `bulrushctl`, `bulrushctl debug`, or `bulrushctl` without a line in its help. */
  readonly menu: "main" | "debug" | "hidden";
  readonly load: () => Promise<Command>;
}

/** The help text, options and implementation of a subcommand. */
export interface Command {
  /** Synopses without the program name: "validate -f PATH [-o FORMAT]". */
  readonly usage: readonly string[];
  /** Help text of the command, one string per paragraph. */
  readonly description: readonly string[];
  /** Lines of a sample input file, printed verbatim. */
  readonly sample?: readonly string[];
  /** Set if the command reads positional arguments. Any other command refuses them. */
  readonly hasPositionals?: boolean;
  readonly options: readonly OptionSpec[];
  readonly examples: readonly { readonly description: string; readonly command: string }[];
  /** Exit code for invalid input. Defaults to 1; commands that use 1 as a result, such as `diff`, set 2. */
  readonly failureCode?: number;
  /** Set if the output can be endless. The command then stops, instead of finishing, when its reader closes the pipe. */
  readonly canStream?: boolean;
  /**
   * Set for a command that inspects the host on which it runs. The command then accepts `--node NAME`, which runs it in
   * that node's agent pod with these additional arguments.
   */
  readonly nodeArguments?: readonly string[];
  /** Returns the exit code. Throws a CtlError for invalid usage or input. */
  run(args: Arguments, io: CommandIo): Promise<number>;
}

/** A command-line option. Any option may be repeated. */
export interface OptionSpec {
  /** Long name of the option, without the leading dashes. */
  readonly name: string;
  /** Single-letter alias of the option. */
  readonly short?: string;
  /** Placeholder for the value in the help, such as "PATH". An option without one is a Boolean flag. */
  readonly value?: string;
  readonly doc: string;
  /** The values that shell completion offers. */
  readonly choices?: readonly string[];
  /** Set for an option that is accepted only because kubectl has it. The help and completion omit it. */
  readonly isHidden?: boolean;
}

/** The parsed arguments of a subcommand. Options are looked up by their long name. */
export interface Arguments {
  readonly positionals: readonly string[];
  /** Returns whether the command has this option. */
  accepts(option: OptionSpec): boolean;
  has(name: string): boolean;
  /** Returns the value of a command-line option. If the option is repeated, the last value wins. */
  get(name: string): string | undefined;
  /** Returns every value of the option, in order. */
  all(name: string): readonly string[];
  /** Returns the last value of the option. Throws CTL_USAGE if the option is missing. */
  required(name: string): string;
}
