import { join } from "node:path";
import { Readable, Writable } from "node:stream";
import { execa } from "execa";
import { streamOutput } from "../cli/stream-output.ts";
import { main } from "../main.ts";

/** Path of the bulrushctl executable. */
export const BIN: string = join(import.meta.dirname, "../../bin/bulrushctl.ts");
/** Path of the directory that contains the test manifests. */
export const TESTDATA: string = join(import.meta.dirname, "../../testdata");

export interface CliResult {
  readonly code: number;
  readonly out: string;
  readonly err: string;
}

/** Runs bulrushctl in this process with the given standard input and environment, and captures its output. */
export async function runCli(
  argv: readonly string[],
  input = "",
  env: Readonly<Record<string, string>> = {},
  { terminal }: { readonly terminal: boolean } = { terminal: false },
): Promise<CliResult> {
  const written = { out: "", err: "" };
  const output = (name: "out" | "err") => {
    const sink = new Writable({
      write(chunk: Buffer, _encoding, done) {
        written[name] += chunk.toString();
        done();
      },
    });
    return streamOutput(sink, { terminal, colors: false });
  };
  const stdin = Readable.from(input === "" ? [] : [Buffer.from(input)]);
  const code = await main(argv, { out: output("out"), err: output("err"), stdin, env });
  return { code, ...written };
}

/** Runs the bulrushctl executable in a child process and captures its output. */
export async function spawnCli(
  argv: readonly string[],
  input = "",
  env: Readonly<Record<string, string>> = {},
): Promise<CliResult> {
  const run = execa({ input, extendEnv: false, stripFinalNewline: false, reject: false });
  const { PATH, NODE_COMPILE_CACHE } = process.env;
  const options = { env: { PATH, NODE_COMPILE_CACHE, NO_COLOR: "1", ...env } };
  const {
    exitCode = -1,
    stdout,
    stderr,
  } = await run(options)`${process.execPath} --conditions=bulrush-source ${BIN} ${argv}`;
  return { code: exitCode, out: stdout, err: stderr };
}
