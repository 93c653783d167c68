import type { Writable } from "node:stream";
import { styleText } from "node:util";
import { hasCode } from "@bulrush/base";
import { CtlError } from "../errors.ts";
import type { Output } from "./io.ts";

/** Output is buffered up to this many characters, so that many short lines need only one write. */
const CHUNK_CHARS = 64 * 1024;

export interface StreamOutputOptions {
  readonly terminal: boolean;
  readonly colors: boolean;
}

/**
 * Wraps a stream in a buffered {@link Output} with backpressure. Terminal output is not buffered. After a stream error,
 * every flush throws and no more text is written.
 */
export function streamOutput(stream: Writable, options: StreamOutputOptions): Output {
  let buffered = "";
  let failure: CtlError | undefined;
  stream.on("error", (error) => {
    const isClosed = hasCode(error, "EPIPE") || hasCode(error, "ERR_STREAM_DESTROYED");
    failure = isClosed
      ? new CtlError("The output pipe was closed by its reader", { code: "CTL_OUTPUT_CLOSED", cause: error })
      : new CtlError(`Cannot write the output: ${error.message}`, { code: "CTL_OUTPUT_FAILED", cause: error });
  });
  const flush = async (): Promise<void> => {
    if (failure !== undefined) throw failure;
    if (buffered === "") return;
    const text = buffered;
    buffered = "";
    // The write callback also runs on failure. The stream's error listener records the error in `failure`.
    await new Promise<void>((resolve) => void stream.write(text, () => resolve()));
    if (failure !== undefined) throw failure;
  };
  return {
    async write(text) {
      buffered += text;
      if (buffered.length >= CHUNK_CHARS || options.terminal) await flush();
    },
    flush,
    terminal: options.terminal,
    style: (style, text) => (options.colors ? styleText(style, text, { validateStream: false }) : text),
  };
}

/** Returns whether to color output: by default only on a terminal. NO_COLOR takes precedence over FORCE_COLOR. */
export function shouldUseColor(terminal: boolean, env: Readonly<Record<string, string | undefined>>): boolean {
  if ((env["NO_COLOR"] ?? "") !== "") return false;
  const force = env["FORCE_COLOR"];
  if (force !== undefined) return force !== "0";
  return terminal && env["TERM"] !== "dumb";
}
