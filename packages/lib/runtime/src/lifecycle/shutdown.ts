import type { CancelTimer, Clock } from "@bulrush/base";
import type { Logger } from "../log/logger.ts";

/** The signal methods of `process`, which tests can replace. */
export interface SignalSource {
  on(signal: NodeJS.Signals, handler: () => void): unknown;
  off(signal: NodeJS.Signals, handler: () => void): unknown;
}

export interface ShutdownOptions {
  readonly logger: Logger;
  readonly clock: Clock;
  /** Timeout in milliseconds for all shutdown steps together. Steps that remain afterward are abandoned. */
  readonly timeoutMs: number;
  /** The emitter of SIGTERM and SIGINT. Defaults to `process`. */
  readonly signals?: SignalSource;
}

/** The cause of a shutdown and the resulting exit code. */
export interface ShutdownReason {
  /** Description of the shutdown's cause, for the log. */
  readonly reason: string;
  readonly exitCode: number;
}

/**
 * Coordinates graceful shutdown. Components register a stop step as they start. The steps run sequentially, in
 * reverse order, after a signal or `request`. The caller awaits `done` and exits with its code.
 *
 * ```
 *  running --SIGTERM, SIGINT, request()--> stopping --last step, timeout, second SIGINT--> done
 * ```
 */
export interface Shutdown {
  /** Aborts when the shutdown starts. */
  readonly signal: AbortSignal;
  /** Resolves with the exit code once all shutdown steps have run or the timeout expires. Never rejects. */
  readonly done: Promise<number>;
  /**
   * Registers a shutdown step. A failure is logged and does not block other steps. Ignored once shutdown has started.
   */
  onStop(name: string, step: () => void | Promise<void>): void;
  /** Starts the shutdown. Later calls and signals change nothing, but a second SIGINT skips the remaining steps. */
  request(reason: ShutdownReason): void;
}

/** Installs SIGTERM and SIGINT handlers. A shutdown caused by a signal is not a failure, so its exit code is 0. */
export function createShutdown(options: ShutdownOptions): Shutdown {
  const { logger, clock } = options;
  const signals = options.signals ?? process;
  const steps: { readonly name: string; readonly step: () => void | Promise<void> }[] = [];
  const controller = new AbortController();
  const { promise: done, resolve } = Promise.withResolvers<number>();
  let interrupts = 0;
  let exitCode = 0;
  let cancelTimeout: CancelTimer = () => {};

  const finish = (): void => {
    cancelTimeout();
    signals.off("SIGTERM", onTerm);
    signals.off("SIGINT", onInt);
    resolve(exitCode);
  };
  const request = (cause: ShutdownReason): void => {
    if (controller.signal.aborted) return;
    exitCode = cause.exitCode;
    logger.info("Stopping", { reason: cause.reason, exitCode });
    controller.abort(new Error(cause.reason));
    cancelTimeout = clock.after(options.timeoutMs, () => {
      logger.warn("Shutdown timed out; skipping the remaining steps", { timeoutMs: options.timeoutMs });
      finish();
    });
    void runSteps().then(finish);
  };
  const runSteps = async (): Promise<void> => {
    for (const { name, step } of steps.toReversed()) {
      logger.debug("Stopping component", { part: name });
      try {
        await step();
      } catch (error) {
        logger.error("Failed to stop component", { part: name, error });
      }
    }
  };
  const onTerm = (): void => request({ reason: "SIGTERM", exitCode: 0 });
  const onInt = (): void => {
    if (++interrupts > 1) finish();
    else request({ reason: "SIGINT", exitCode: 0 });
  };
  signals.on("SIGTERM", onTerm);
  signals.on("SIGINT", onInt);

  return { signal: controller.signal, done, onStop: (name, step) => void steps.push({ name, step }), request };
}
