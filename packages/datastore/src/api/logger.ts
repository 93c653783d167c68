import type { Logger } from "@bulrush/runtime";

/** The part of a logger that this package uses. */
export type DatastoreLogger = Pick<Logger, "debug" | "info" | "warn" | "error">;
