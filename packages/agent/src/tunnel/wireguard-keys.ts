import { Backoff, type CancelTimer } from "@bulrush/base";
import type { FromDataplane } from "@bulrush/dataplane";
import type { Runtime } from "@bulrush/runtime";

export interface WireguardKeysOptions extends Runtime {
  /** Writes the public key to the local Node; "" removes it. Returns true if the Node changed; rejects on failure. */
  readonly publish: (family: 4 | 6, publicKey: string) => Promise<boolean>;
}

const RETRY = { initialMs: 2000, maxMs: 60_000 } as const;

/**
 * Publishes the WireGuard public keys that the dataplane reports to the datastore. Only the newest key of each IP
 * family is written, and failures are retried with backoff.
 *
 * Invariant: `#pending` holds the unwritten keys. At most one write and one timer are active at a time.
 */
export class WireguardKeys {
  readonly #options: WireguardKeysOptions;
  readonly #backoff: Backoff;
  readonly #pending = new Map<4 | 6, string>();
  #isRunning = false;
  #cancel: CancelTimer | undefined;
  #stopped = false;

  constructor(options: WireguardKeysOptions) {
    this.#options = options;
    this.#backoff = new Backoff(RETRY, options.random);
  }

  onDataplane(message: FromDataplane): void {
    if (message.msg !== "WireguardStatusUpdate" || this.#stopped) return;
    this.#pending.set(message.ip_version, message.public_key);
    void this.#run();
  }

  stop(): void {
    this.#stopped = true;
    this.#cancel?.();
  }

  async #run(): Promise<void> {
    if (this.#isRunning) return;
    this.#isRunning = true;
    this.#cancel?.();
    this.#cancel = undefined;
    const { clock, logger, publish } = this.#options;
    let isFailed = false;
    for (const [family, publicKey] of this.#pending) {
      try {
        const isWritten = await publish(family, publicKey);
        // A newer WireGuard public key may have arrived while this one was being published. If so, leave it pending.
        if (this.#pending.get(family) === publicKey) this.#pending.delete(family);
        if (isWritten) logger.info("Updated the Node's WireGuard public key", { family, publicKey });
      } catch (error) {
        isFailed = true;
        logger.warn("Failed to publish the WireGuard public key; retrying", { family, error });
      }
    }
    this.#isRunning = false;
    if (!isFailed) this.#backoff.reset();
    if (this.#stopped || this.#pending.size === 0) return;
    if (isFailed) this.#cancel = clock.after(this.#backoff.nextMs(), () => void this.#run());
    else void this.#run();
  }
}
