import { isDeepStrictEqual } from "node:util";
import type { CancelTimer, Clock } from "@bulrush/base";
import type { Ack, ProtectionReport } from "@bulrush/proto";
import type { AckTracker } from "./ack-tracker.ts";

/**
 * Sends rate-limited acks to the server: immediately when idle, otherwise only the latest ack once per interval.
 *
 * Invariant: the timer runs only while an ack is pending.
 */
export class AckSender {
  readonly #tracker: AckTracker;
  readonly #clock: Clock;
  readonly #intervalMs: number;
  #send: ((ack: Ack) => void) | undefined;
  #sentAtMs: number | undefined;
  #cancel: CancelTimer | undefined;

  constructor(tracker: AckTracker, clock: Clock, intervalMs: number) {
    this.#tracker = tracker;
    this.#clock = clock;
    this.#intervalMs = intervalMs;
  }

  connect(send: (ack: Ack) => void): void {
    this.#send = send;
  }

  disconnect(): void {
    this.#send = undefined;
    this.#cancel?.();
    this.#cancel = undefined;
  }

  ack(mark: number, isClean?: boolean): void {
    if (this.#tracker.ack(mark, isClean)) this.#schedule();
  }

  reportProtection(report: ProtectionReport): void {
    if (isDeepStrictEqual(report, this.#tracker.protection)) return;
    this.#tracker.protection = report;
    this.#schedule();
  }

  #schedule(): void {
    if (this.#send === undefined || this.#cancel !== undefined) return;
    const sinceMs = this.#sentAtMs === undefined ? this.#intervalMs : this.#clock.monotonicMs() - this.#sentAtMs;
    if (sinceMs >= this.#intervalMs) this.#flush();
    else this.#cancel = this.#clock.after(this.#intervalMs - sinceMs, () => this.#flush());
  }

  #flush(): void {
    this.#cancel = undefined;
    const ack = this.#tracker.message();
    if (ack === undefined) return;
    this.#sentAtMs = this.#clock.monotonicMs();
    this.#send?.(ack);
  }
}
