import type { ToDataplane } from "@bulrush/proto";
import type { ControlAddress } from "../api/control-address.ts";
import type { FlowBatch } from "../api/flow-record.ts";
import type { DataplaneWorkerOptions } from "../api/handle.ts";
import type { DataplaneStatus, FromDataplane } from "../api/status.ts";

/** The method of the dataplane that answers an `inspect` message. */
export type Query = "inspect" | "resolutions";

/** Messages from the main thread to the worker. `batch` and `requestId` match responses to requests. */
export type ToWorker =
  | { readonly kind: "send"; readonly batch: number; readonly messages: readonly ToDataplane[] }
  | { readonly kind: "mark"; readonly sequence: number }
  | { readonly kind: "input-stale"; readonly isStale: boolean }
  | { readonly kind: "control-addresses"; readonly addresses: readonly ControlAddress[] }
  | { readonly kind: "replaced-by-staged"; readonly ids: ReadonlySet<string> }
  | { readonly kind: "inspect"; readonly requestId: number; readonly query: Query }
  | { readonly kind: "stop" };

/** Messages from the worker to the main thread, in event order. */
export type FromWorker =
  | { readonly kind: "started" }
  | { readonly kind: "dequeued"; readonly batch: number }
  | { readonly kind: "status"; readonly status: DataplaneStatus }
  | { readonly kind: "applied"; readonly sequence: number }
  | { readonly kind: "message"; readonly message: FromDataplane }
  | { readonly kind: "flows"; readonly batch: FlowBatch }
  | { readonly kind: "report"; readonly requestId: number; readonly report: unknown }
  | {
      readonly kind: "log";
      readonly level: "debug" | "info" | "warn" | "error";
      readonly message: string;
      readonly fields: Readonly<Record<string, unknown>>;
    }
  | { readonly kind: "fatal"; readonly message: string; readonly code: string | undefined }
  | { readonly kind: "stopped" };

export interface WorkerData {
  readonly options: DataplaneWorkerOptions;
}
