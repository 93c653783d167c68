// Use sonic-boom directly instead of `pino.destination`. pino 10 depends on sonic-boom 4, whose `flushSync` never
// returns on a full disk.
import sonicBoom, { type SonicBoom } from "sonic-boom";

interface LogSinkOptions {
  readonly fd: number;
  /** When false, `write` blocks until a slow reader has taken the line. */
  readonly isAsync: boolean;
}

/** Log output that waits to be written. Lines that do not fit are dropped. */
const MAX_BUFFERED_BYTES: number = 1024 * 1024;
/** How long a flush retries while the output is blocked, before it gives up. */
const FLUSH_TIMEOUT_MS = 1000;
const IN_FLIGHT_WRITE_MS = 20;

/**
 * Writes lines to a file descriptor in order, and flushes at process exit. Never throws: while the disk is full or the
 * reader is gone, up to 1 MiB is buffered and further lines are dropped.
 */
export class LogSink {
  readonly #stream: SonicBoom;
  readonly #isAsync: boolean;
  readonly #onExit = (): void => this.flush();
  #retryUntilMs = Number.POSITIVE_INFINITY;
  #isClosed = false;
  #dropped = 0;

  constructor({ fd, isAsync }: LogSinkOptions) {
    this.#isAsync = isAsync;
    this.#stream = new sonicBoom.SonicBoom({
      fd,
      sync: !isAsync,
      maxLength: MAX_BUFFERED_BYTES,
      retryEAGAIN: () => performance.now() < this.#retryUntilMs,
    });
    // Ignore write errors. The log stream keeps the unwritten data and retries on the next write.
    this.#stream.on("error", () => {});
    this.#stream.on("drop", () => {
      this.#dropped++;
      // The log stream does not retry when it drops a line. Force a retry with an empty write, or its full buffer would
      // never drain.
      this.#stream.write("");
    });
    process.on("exit", this.#onExit);
  }

  /** Number of lines dropped so far. */
  get dropped(): number {
    return this.#dropped;
  }

  write(line: string): void {
    if (this.#isClosed) this.#dropped++;
    else this.#stream.write(line);
  }

  /** Writes the buffer synchronously. Waits up to a second for a busy non-blocking descriptor. */
  flush(): void {
    // Give any asynchronous write time to finish first, so that log lines stay in order.
    if (this.#isAsync) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, IN_FLIGHT_WRITE_MS);
    this.#retryUntilMs = performance.now() + FLUSH_TIMEOUT_MS;
    try {
      this.#stream.flushSync();
    } catch {
      // Ignore the error, because a failure to write the log cannot be logged.
    }
    this.#retryUntilMs = Number.POSITIVE_INFINITY;
  }

  /** Flushes, then closes the descriptor unless it is stdout or stderr. */
  close(): void {
    this.flush();
    this.#isClosed = true;
    process.off("exit", this.#onExit);
    this.#stream.destroy();
  }
}
