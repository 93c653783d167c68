import { type Clock, messageOf, sleep } from "@bulrush/base";
import type { Logger } from "../log/logger.ts";

const RETRY_MS = 1000;

/** The result of reading a process's settings, with any validation errors. */
export interface SettingsReadResult {
  readonly problems: readonly string[];
}

export interface WaitForSettingsOptions<S extends SettingsReadResult, T> {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly signal: AbortSignal;
  /** Rereads the settings from all sources. Must not throw. */
  readonly read: () => S;
  /** Creates the resources that depend on valid settings. An exception is treated as a settings error and retried. */
  readonly create: (settings: S) => T;
  /** Called after each attempt to load the settings, with the error messages or "" on success. */
  readonly onAttempt: (settings: S, problems: string) => void;
}

/**
 * Rereads the settings every second until they are valid, so that a misconfigured process stays live, reports its
 * errors and picks up a corrected file without a restart. Returns undefined if `signal` aborts first.
 */
export async function waitForValidSettings<S extends SettingsReadResult, T>(
  options: WaitForSettingsOptions<S, T>,
): Promise<{ readonly settings: S; readonly resources: T } | undefined> {
  const { clock, logger, signal, onAttempt } = options;
  let lastLogged = "";
  while (!signal.aborted) {
    const settings = options.read();
    const problems = [...settings.problems];
    let result: { readonly settings: S; readonly resources: T } | undefined;
    if (problems.length === 0) {
      try {
        result = { settings, resources: options.create(settings) };
      } catch (error) {
        problems.push(messageOf(error));
      }
    }
    const text = problems.join("; ");
    onAttempt(settings, text);
    if (result !== undefined) return result;
    // Log only when the errors change, not on every retry.
    if (text !== lastLogged) logger.error("Invalid settings; rereading them every second", { problems });
    lastLogged = text;
    await sleep(clock, RETRY_MS, signal).catch(() => {});
  }
  return undefined;
}
