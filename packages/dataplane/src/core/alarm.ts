import type { CancelTimer, Clock } from "@bulrush/base";

/** A timer that fires once, at the earliest of the times requested since it last fired or was canceled. */
export class Alarm {
  readonly #clock: Clock;
  readonly #onDue: () => void;
  #timer: { readonly atMs: number; readonly cancel: CancelTimer } | undefined;

  constructor(clock: Clock, onDue: () => void) {
    this.#clock = clock;
    this.#onDue = onDue;
  }

  /** Requests a call at a monotonic time. `Infinity` requests none. */
  setFor(atMs: number): void {
    if (atMs >= (this.#timer?.atMs ?? Infinity)) return;
    this.cancel();
    const cancel = this.#clock.after(Math.max(0, atMs - this.#clock.monotonicMs()), () => {
      this.#timer = undefined;
      this.#onDue();
    });
    this.#timer = { atMs, cancel };
  }

  cancel(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }
}
