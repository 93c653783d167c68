import type { Clock } from "@bulrush/base";
import type { DatastoreKind } from "@bulrush/model";
import type { DatastoreDriver } from "../api/driver.ts";
import { datastoreCodeOf } from "../api/errors.ts";
import { PROBE_AFTER_MS, PROBE_TIMEOUT_MS } from "./timing.ts";

/**
 * Tracks the time since the server last responded for a kind. Probes the server after an idle period, to distinguish a
 * kind without changes from an unreachable server.
 */
export class Freshness {
  readonly #clock: Clock;
  readonly #driver: DatastoreDriver;
  readonly #kind: DatastoreKind;
  #lastResponseMs: number | undefined;
  #cancel: (() => void) | undefined;
  #probe: AbortController | undefined;
  #isStopped = false;

  constructor(clock: Clock, driver: DatastoreDriver, kind: DatastoreKind) {
    this.#clock = clock;
    this.#driver = driver;
    this.#kind = kind;
  }

  /** Returns the milliseconds since the last server response, or undefined before the first response. */
  ageMs(): number | undefined {
    return this.#lastResponseMs === undefined ? undefined : this.#clock.monotonicMs() - this.#lastResponseMs;
  }

  /** Records that the server has just responded. */
  recordResponse(): void {
    this.#lastResponseMs = this.#clock.monotonicMs();
    if (this.#cancel === undefined && this.#probe === undefined) this.#schedule(PROBE_AFTER_MS);
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancel?.();
    this.#probe?.abort(new Error("Stopped"));
  }

  #schedule(delayMs: number): void {
    if (this.#isStopped) return;
    this.#cancel = this.#clock.after(delayMs, () => {
      this.#cancel = undefined;
      const idleMs = this.ageMs() ?? 0;
      if (idleMs < PROBE_AFTER_MS) this.#schedule(PROBE_AFTER_MS - idleMs);
      else void this.#sendProbe();
    });
  }

  async #sendProbe(): Promise<void> {
    const probe = new AbortController();
    this.#probe = probe;
    const cancel = this.#clock.after(PROBE_TIMEOUT_MS, () => probe.abort(new Error("Datastore probe timed out")));
    let responded = true;
    try {
      await this.#driver.probe(this.#kind, probe.signal);
    } catch (error) {
      responded = datastoreCodeOf(error) === "DATASTORE_NOT_FOUND";
    }
    cancel();
    this.#probe = undefined;
    if (responded) this.#lastResponseMs = this.#clock.monotonicMs();
    this.#schedule(responded ? PROBE_AFTER_MS : PROBE_TIMEOUT_MS);
  }
}
