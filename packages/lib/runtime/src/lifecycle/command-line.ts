import { parseArgs } from "node:util";
import { messageOf } from "@bulrush/base";
import { programVersion } from "@bulrush/base/version";

interface CommandLine {
  readonly command: string | undefined;
  readonly configFile: string | undefined;
}

/**
 * Returns a daemon's --config-file, and the one of its `commands` that the command line names, if any. Ends the process
 * after --help, --version or an invalid command line.
 */
export function readCommandLine(program: string, help: string, commands: readonly string[] = []): CommandLine {
  try {
    const { values, positionals } = parseArgs({
      allowPositionals: true,
      options: {
        help: { type: "boolean", short: "h" },
        version: { type: "boolean", short: "v" },
        "config-file": { type: "string", short: "c" },
      },
    });
    const command = positionals.length > 0 ? positionals.join(" ") : undefined;
    if (![undefined, "version", ...commands].includes(command)) throw new Error(`Unexpected argument "${command}"`);
    if (!values.help && !values.version && command !== "version") return { command, configFile: values["config-file"] };
    console.log(values.help ? help : programVersion());
    return process.exit(0);
  } catch (error) {
    console.error(`${messageOf(error)}\nTry ${program} --help`);
    return process.exit(2);
  }
}
