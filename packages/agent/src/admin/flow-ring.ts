import { pushAll } from "@bulrush/base";
import type { FlowBatch, FlowRecord } from "@bulrush/dataplane";

const MAX_RECORDS = 1000;

/** A line of the flow stream: either a flow record or a count of dropped records. */
export type FlowLine = FlowRecord | { readonly lost: number };

/** Buffers the last 1,000 denied or logged flows on this host and forwards new flows to subscribers. */
export class FlowRing {
  readonly #records: FlowRecord[] = [];
  readonly #subscribers = new Set<(lines: readonly FlowLine[]) => void>();

  add({ flows, lost }: FlowBatch): void {
    pushAll(this.#records, flows);
    this.#records.splice(0, Math.max(0, this.#records.length - MAX_RECORDS));
    const lines: FlowLine[] = lost > 0 ? [...flows, { lost }] : [...flows];
    for (const subscriber of this.#subscribers) subscriber(lines);
  }

  /** Returns the buffered flows, oldest first. */
  recent(): readonly FlowRecord[] {
    return [...this.#records];
  }

  /** Subscribes to future batches of flows. Returns a function that unsubscribes. */
  subscribe(subscriber: (lines: readonly FlowLine[]) => void): () => void {
    this.#subscribers.add(subscriber);
    return () => void this.#subscribers.delete(subscriber);
  }
}
