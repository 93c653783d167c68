import type { LoadPlan } from "./load-plan.ts";
import type { LoadReport } from "./load-record.ts";

/** IPC message from the parent to a worker process. */
export type ToWorker =
  | { readonly type: "start"; readonly plan: LoadPlan }
  | { readonly type: "report" }
  /** Stops reconnect storms and misbehaving clients. */
  | { readonly type: "stop-faults" }
  | { readonly type: "stop" };

/** IPC message from a worker process: the response to a `report` request, or a startup error. */
export type FromWorker =
  | { readonly type: "report"; readonly report: LoadReport }
  | { readonly type: "failed"; readonly message: string };

/** Command-line flag that runs the load generator as a worker process. */
export const WORKER_ARGUMENT = "--worker";
