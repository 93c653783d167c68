import { type CancelTimer, messageOf, sleep } from "@bulrush/base";
import { SyncClientError } from "./errors.ts";
import type { SyncClientOptions } from "./options.ts";
import type { ServerAddress } from "./server-address.ts";
import { type ServerSource, toServerSource } from "./server-source.ts";

/** The maximum random delay before a waiting client reacts to a server list change, which spreads out reconnects. */
const WAKE_JITTER_MS = 1000;
/** A refresh may be a DNS query. */
const BACKGROUND_REFRESH_MS = 5000;

export interface ServerListOptions extends Pick<SyncClientOptions, "servers" | "clock" | "random"> {
  readonly signal: AbortSignal;
  readonly onError: (error: SyncClientError) => void;
}

/** Caches the last discovered server list and wakes the client when the list changes. */
export class ServerList {
  readonly #options: ServerListOptions;
  readonly #source: ServerSource;
  #known: readonly ServerAddress[] = [];
  /** The monotonic time at which the list becomes due for a background refresh. Infinite during a refresh. */
  #refreshAtMs = 0;
  #onChange: (() => void) | undefined;

  constructor(options: ServerListOptions) {
    this.#options = options;
    this.#source = toServerSource(options.servers);
  }

  get known(): readonly ServerAddress[] {
    return this.#known;
  }

  /** Subscribes to server list changes. Returns a function that unsubscribes. */
  subscribe(): () => void {
    return this.#source.subscribe?.(() => this.#onChange?.()) ?? (() => undefined);
  }

  /** Reloads the server list. On failure, reports the error and keeps the previous list. */
  async refresh(): Promise<void> {
    this.#refreshAtMs = Infinity;
    try {
      this.#known = await this.#source.list();
    } catch (cause) {
      const message = `Cannot list servers: ${messageOf(cause)}`;
      this.#options.onError(new SyncClientError("SYNC_CLIENT_DISCOVERY", message, { cause }));
    }
    this.#refreshAtMs = this.#options.clock.monotonicMs() + BACKGROUND_REFRESH_MS;
  }

  /** Starts a refresh, unless one is in progress or has ended in the last 5 s. */
  refreshInBackground(): void {
    if (this.#options.clock.monotonicMs() >= this.#refreshAtMs) void this.refresh();
  }

  /** Sleeps for `delayMs`. Returns early on abort, or within a second after the server list changes. */
  async wait(delayMs: number): Promise<void> {
    const { clock, random, signal } = this.#options;
    const wake = new AbortController();
    let cancelWake: CancelTimer | undefined;
    this.#onChange = () => {
      this.#onChange = undefined;
      cancelWake = clock.after(WAKE_JITTER_MS * random(), () => wake.abort(new Error("The server list changed")));
    };
    await sleep(clock, delayMs, AbortSignal.any([signal, wake.signal])).catch(() => undefined);
    this.#onChange = undefined;
    cancelWake?.();
  }
}
