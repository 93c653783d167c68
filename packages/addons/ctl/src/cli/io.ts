import type { styleText } from "node:util";

/** A terminal text style as accepted by `styleText` in node:util, such as "red" or ["bold", "dim"]. */
export type Style = Parameters<typeof styleText>[0];

/** A buffered writer for standard output or standard error. */
export interface Output {
  /**
   * Writes text verbatim. Await the result to respect backpressure.
   *
   * @throws CtlError CTL_OUTPUT_CLOSED if the reader closed the pipe, or CTL_OUTPUT_FAILED for other write errors.
   */
  write(text: string): Promise<void>;
  /** Writes any buffered text to the stream. */
  flush(): Promise<void>;
  /** Whether the stream is a terminal. */
  readonly terminal: boolean;
  /** Applies a style to `text` if color is enabled; otherwise returns `text` unchanged. */
  style(style: Style, text: string): string;
}

/** The standard streams and environment variables of the process. Tests inject their own. */
export interface ProcessIo {
  readonly out: Output;
  readonly err: Output;
  /** Standard input, used when a path is "-". Can be read only once. */
  readonly stdin: AsyncIterable<Uint8Array>;
  readonly env: Readonly<Record<string, string | undefined>>;
}

/** The input and output of a running command. */
export interface CommandIo extends ProcessIo {
  /**
   * Lets the command continue, but prevents exit code 0. `reason` is printed as an error after the command's output;
   * only the last reason is kept.
   */
  failAtExit(reason: string): void;
}
