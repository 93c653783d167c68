import { type CancelTimer, type Clock, printable } from "@bulrush/base";
import type { BalanceEvent, ReplicaReport } from "@bulrush/proto/admin";

export type LoadSample = ReplicaReport["history"][number];

const SAMPLE_INTERVAL_MS = 5000;
/** Half an hour of samples. */
const MAX_SAMPLES = 360;
/** Limit per kind of event, so that a burst of shed connections cannot displace the limit change that caused it. */
const MAX_EVENTS = 100;

/** A replica's recent load samples, limit changes and shed connections, each oldest first. */
export class History {
  readonly #clock: Clock;
  readonly #samples: LoadSample[] = [];
  readonly #events: BalanceEvent[] = [];
  #cancel: CancelTimer | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Calls `measure` now and every five seconds until `stop`. */
  start(measure: () => Omit<LoadSample, "at">): void {
    this.#samples.push({ at: this.#now(), ...measure() });
    if (this.#samples.length > MAX_SAMPLES) this.#samples.shift();
    this.#cancel = this.#clock.after(SAMPLE_INTERVAL_MS, () => this.start(measure));
  }

  stop(): void {
    this.#cancel?.();
  }

  /** Appends an event, evicting the oldest of its kind beyond the limit. `message` may contain untrusted text. */
  record(kind: BalanceEvent["kind"], reason: string, message: string): void {
    this.#events.push({ at: this.#now(), kind, reason, message: printable(message) });
    const isSameKind = (event: BalanceEvent): boolean => event.kind === kind;
    if (this.#events.filter(isSameKind).length > MAX_EVENTS) this.#events.splice(this.#events.findIndex(isSameKind), 1);
  }

  view(): Pick<ReplicaReport, "history" | "events"> {
    return { history: [...this.#samples], events: [...this.#events] };
  }

  #now(): string {
    return new Date(this.#clock.nowMs()).toISOString();
  }
}
