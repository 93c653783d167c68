import { hasCode, messageOf, printable } from "@bulrush/base";
import { withKubeconfigOptions } from "./cli/cluster-options.ts";
import type { CommandIo, Output, ProcessIo } from "./cli/io.ts";
import { parseCommandLine, PROGRAM } from "./cli/program.ts";
import { splitCommand } from "./cli/split-command.ts";
import { COMMANDS } from "./commands/table.ts";
import { inputError, isOperational } from "./errors.ts";
import { writeMessage } from "./output/wrap.ts";

/**
 * Runs a command line (without the program name) and returns the exit code. Usage and input errors are printed to
 * standard error. Any other error is a bug and is thrown.
 */
export async function main(argv: readonly string[], processIo: ProcessIo): Promise<number> {
  // The exit code is often the answer, so `status | head` must still arrive at it.
  const io = { ...processIo, out: discardOnceClosed(processIo.out), err: discardOnceClosed(processIo.err) };
  let failureCode = 1;
  let failure: string | undefined;
  try {
    const invocation = await parseCommandLine(withDebug(argv), COMMANDS);
    let code = 0;
    if ("help" in invocation) {
      await io.out.write(invocation.help);
    } else {
      const { path, command, args } = invocation;
      failureCode = command.failureCode ?? 1;
      const commandIo: CommandIo = {
        ...io,
        out: command.canStream ? processIo.out : io.out,
        env: withKubeconfigOptions(args, io.env),
        failAtExit: (reason) => (failure = reason),
      };
      code =
        command.nodeArguments !== undefined && args.has("node")
          ? await (await import("./cluster/run-on-node.ts")).runOnNode(path, command, args, commandIo)
          : await command.run(args, commandIo);
      if (code === 0 && failure !== undefined) throw inputError(failure);
    }
    await io.out.flush();
    await io.err.flush();
    return code;
  } catch (error) {
    if (hasCode(error, "CTL_OUTPUT_CLOSED")) return failure === undefined ? 0 : failureCode;
    if (!isOperational(error)) throw error;
    await io.out.flush().catch(() => {});
    // Some errors have several lines. The others are indented, so that a value in them cannot pose as a new message.
    const [cause, ...details] = messageOf(error).split("\n").map(printable);
    const indented = details.map((line) => (line.startsWith("  ") ? line : `  ${line}`));
    await writeMessage(io.err, [`${io.err.style("red", "error:")} ${cause}`, ...indented].join("\n"));
    if (hasCode(error, "CTL_USAGE")) await io.err.write(`Try ${helpHint(argv)}\n`);
    await io.err.flush();
    return hasCode(error, "CTL_USAGE") ? 2 : failureCode;
  }
}

function discardOnceClosed(output: Output): Output {
  const ignoreClosed = (error: unknown): void => {
    if (!hasCode(error, "CTL_OUTPUT_CLOSED")) throw error;
  };
  return {
    ...output,
    write: (text) => output.write(text).catch(ignoreClosed),
    flush: () => output.flush().catch(ignoreClosed),
  };
}

/** Adds `debug` to the bare `convert`, on which scripts rely. */
function withDebug(argv: readonly string[]): readonly string[] {
  return argv[0] === "convert" ? ["debug", ...argv] : argv;
}

function isDebugCommand(word: string | undefined): boolean {
  return COMMANDS.some(({ name, menu }) => name === word && menu === "debug");
}

function helpHint(argv: readonly string[]): string {
  const isKnown = (word: string): boolean => word === "debug" || COMMANDS.some(({ name }) => name === word);
  const path = splitCommand(argv).path.filter(isKnown);
  const parent = isDebugCommand(path[0]) ? ["debug"] : [];
  return [PROGRAM, ...parent, ...path, "--help"].join(" ");
}
