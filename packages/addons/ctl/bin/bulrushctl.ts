#!/usr/bin/env -S node --conditions=bulrush-source
import { main } from "../src/index.ts";
import { streamOutput, shouldUseColor } from "../src/cli/stream-output.ts";

const output = (stream: NodeJS.WriteStream): ReturnType<typeof streamOutput> => {
  const terminal = stream.isTTY === true;
  return streamOutput(stream, { terminal, colors: shouldUseColor(terminal, process.env) });
};

const code = await main(process.argv.slice(2), {
  out: output(process.stdout),
  err: output(process.stderr),
  stdin: process.stdin,
  env: process.env,
});
// The output has been flushed. A timer or socket that a failed command left open must not keep the user waiting.
process.exit(code);
