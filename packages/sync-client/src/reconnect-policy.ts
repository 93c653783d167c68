import { Backoff } from "@bulrush/base";
import { SyncClientError } from "./errors.ts";
import type { SyncClientOptions } from "./options.ts";
import { parseServerAddress, type ServerAddress } from "./server-address.ts";
import { type PickResult, ServerPicker } from "./server-picker.ts";

/** The maximum delay before dialing a server that has not been tried yet. */
const NEXT_SERVER_DELAY_MS = 100;
/** Fast retries stop after `TRIES_PER_SERVER * max(MIN_SERVERS, server count)` consecutive failures. */
const TRIES_PER_SERVER = 2;
const MIN_SERVERS = 3;
/** Caps the retry delay that a server can request. */
const MAX_RETRY_AFTER_MS = 10 * 60_000;
/** Rejects by a server that may admit the client at any moment. Its retry delay paces the client, not the backoff. */
const TRANSIENT_REJECTS: ReadonlySet<unknown> = new Set(["not-in-sync", "too-many-connections"]);

export interface ReconnectPolicyOptions extends Pick<SyncClientOptions, "clock" | "random" | "nodeName"> {
  /** The initial and maximum backoff after all known servers have failed. */
  readonly backoffInitialMs: number;
  readonly backoffMaxMs: number;
  /** Returns the currently discovered servers. */
  readonly knownServers: () => readonly ServerAddress[];
}

/**
 * Decides which server to dial next and how long to wait after a failure. It honors the servers' retry hints, tries all
 * servers in quick succession, and then backs off exponentially.
 *
 * Invariant: `#consecutiveFailures` counts the failures since the last stable stream.
 */
export class ReconnectPolicy {
  readonly #options: ReconnectPolicyOptions;
  readonly #picker: ServerPicker;
  readonly #backoff: Backoff;
  #consecutiveFailures = 0;

  constructor(options: ReconnectPolicyOptions) {
    const { random, nodeName, backoffInitialMs, backoffMaxMs } = options;
    this.#options = options;
    this.#picker = new ServerPicker({ random, nodeName });
    this.#backoff = new Backoff({ initialMs: backoffInitialMs, maxMs: backoffMaxMs }, random);
  }

  /** Selects the next server to dial, excluding the servers in `except`. */
  next(except: readonly ServerAddress[] = []): PickResult {
    return this.#picker.next(this.#options.knownServers(), this.#options.clock.monotonicMs(), except);
  }

  /** Records that the connection to a server was stable, which makes all other servers eligible for dialing again. */
  recordSuccess(address: ServerAddress): void {
    this.#picker.recordSuccess(address, this.#options.clock.monotonicMs());
  }

  /** Applies the retry delay and the alternative servers given in a server's reject or goodbye message. */
  applyHints(address: ServerAddress, error: Error): void {
    if (!(error instanceof SyncClientError)) return;
    const nowMs = this.#options.clock.monotonicMs();
    const { retryAfterMs, peers } = error.data;
    if (typeof retryAfterMs === "number" && retryAfterMs > 0)
      this.#picker.pause(address, nowMs + Math.min(retryAfterMs, MAX_RETRY_AFTER_MS), nowMs);
    const hints = Array.isArray(peers) ? peers.flatMap(parsePeer) : [];
    if (hints.length > 0) this.#picker.hint(hints);
  }

  /** Records a failure and returns the delay in ms before the next dial. `wasStable` resets the backoff. */
  delayAfter(address: ServerAddress, error: Error, wasStable: boolean): number {
    const { clock, random, knownServers } = this.#options;
    if (wasStable) {
      this.#backoff.reset();
      this.#consecutiveFailures = 0;
      this.recordSuccess(address);
    } else this.#consecutiveFailures++;
    if (error instanceof SyncClientError && TRANSIENT_REJECTS.has(error.data["reject"])) this.#backoff.reset();
    this.applyHints(address, error);
    const triesInRound = TRIES_PER_SERVER * Math.max(MIN_SERVERS, knownServers().length);
    if (this.#picker.hasUntried(knownServers(), clock.monotonicMs()) && this.#consecutiveFailures < triesInRound)
      return NEXT_SERVER_DELAY_MS * (0.5 + random() / 2);
    return this.#backoff.nextMs();
  }

  /** Returns the backoff delay in ms to use when discovery finds no server. */
  delayWithoutServers(): number {
    return this.#backoff.nextMs();
  }
}

function parsePeer(text: unknown): ServerAddress[] {
  try {
    return [parseServerAddress(String(text))];
  } catch {
    // Skip a malformed peer address so that the other peers remain usable.
    return [];
  }
}
