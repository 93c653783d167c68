import type { Clock } from "@bulrush/base";
import type { Problem } from "@bulrush/convert";
import type { DatastoreLogger } from "./logger.ts";

/** Dependencies that the host process injects into a driver. */
export interface DatastoreContext {
  readonly clock: Clock;
  readonly logger?: DatastoreLogger;
  /** Returns a random number in [0, 1) for retry jitter. Defaults to Math.random. */
  readonly random?: () => number;
  /** Called with the driver's full list of data problems whenever that list changes. */
  readonly onProblems?: (problems: readonly Problem[]) => void;
}
