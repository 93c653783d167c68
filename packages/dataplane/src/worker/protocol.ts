import type { InspectableDataplane } from "../api/handle.ts";

export type WorkerMethod = keyof InspectableDataplane;

/** A call of one of the dataplane's methods. With a `requestId`, the worker sends the result back. */
export interface ToWorker {
  readonly method: WorkerMethod;
  readonly args: readonly unknown[];
  readonly requestId?: number;
}

/** The events that the main thread passes on unchanged. */
export type RelayedEvent = "onStatus" | "onMessage" | "onFlows" | "onLog";

/** Messages from the worker to the main thread, in event order. Each post is a list of them. */
export type FromWorker =
  | { readonly kind: "started" }
  | { readonly kind: "stopped" }
  | { readonly kind: "result"; readonly requestId: number; readonly result: unknown }
  | { readonly kind: "event"; readonly name: RelayedEvent; readonly args: readonly unknown[] }
  | { readonly kind: "applied"; readonly sequence: number }
  | { readonly kind: "fatal"; readonly message: string; readonly code: string | undefined };
