import type { Logger } from "./logger.ts";

/** A logger whose destination can be replaced, for example when the configured log takes over from the startup log. */
export interface SwitchableLogger extends Logger {
  /** Redirects this logger and its existing children to `next`. */
  switchTo(next: Logger): void;
}

/** Creates a logger that forwards to `first` until `switchTo` is called. It never closes a destination. */
export function switchableLogger(first: Logger): SwitchableLogger {
  let current = first;
  return {
    ...forward(() => current),
    switchTo(next) {
      current = next;
    },
  };
}

function forward(target: () => Logger): Logger {
  return {
    debug: (message, fields) => target().debug(message, fields),
    info: (message, fields) => target().info(message, fields),
    warn: (message, fields) => target().warn(message, fields),
    error: (message, fields) => target().error(message, fields),
    fatal: (message, fields) => target().fatal(message, fields),
    child(fields) {
      let parent = target();
      let child = parent.child(fields);
      return forward(() => {
        if (target() === parent) return child;
        parent = target();
        child = parent.child(fields);
        return child;
      });
    },
  };
}
