import { Backoff, type Clock, sleep } from "@bulrush/base";
import type { FromDataplane } from "@bulrush/dataplane";
import type { Logger } from "@bulrush/service";

/** Maximum number of attempts, including the first, to transfer a migrated VM's address to its new pod in IPAM. */
const MAX_ATTEMPTS = 5;
const RETRY = { initialMs: 1000, maxMs: 30_000 } as const;

/** Orchestrator ID of Kubernetes workloads, the only workloads whose IPAM records name a pod. */
const KUBERNETES = "k8s";

export interface LiveMigrationControllerOptions {
  readonly clock: Clock;
  /** Returns a random number in [0, 1), for jitter. */
  readonly random: () => number;
  readonly logger: Logger;
  /** Makes `pod` the owner of `address` in IPAM. Returns true if the owner changed; rejects on failure. */
  readonly takeOver: (address: string, pod: { readonly namespace: string; readonly name: string }) => Promise<boolean>;
}

/**
 * Transfers the IPAM ownership of a live-migrated VM's addresses to its pod on this node, so that other nodes route to
 * the new location. Addresses are transferred in order, with up to five attempts each.
 */
export class LiveMigrationController {
  readonly #options: LiveMigrationControllerOptions;
  readonly #abort = new AbortController();

  constructor(options: LiveMigrationControllerOptions) {
    this.#options = options;
  }

  onDataplane(message: FromDataplane): void {
    if (message.msg !== "LiveMigrationArrival" || message.id.orchestrator !== KUBERNETES) return;
    const slash = message.id.workload.indexOf("/");
    const pod = {
      namespace: message.id.workload.slice(0, Math.max(slash, 0)),
      name: message.id.workload.slice(slash + 1),
    };
    void this.#transferAll(message.addresses, pod);
  }

  stop(): void {
    this.#abort.abort();
  }

  async #transferAll(addresses: readonly string[], pod: { namespace: string; name: string }): Promise<void> {
    for (const address of addresses) await this.#transfer(address, pod);
  }

  async #transfer(address: string, pod: { namespace: string; name: string }): Promise<void> {
    const { clock, logger, random, takeOver } = this.#options;
    const backoff = new Backoff(RETRY, random);
    for (let attempt = 1; !this.#abort.signal.aborted; attempt++) {
      try {
        if (await takeOver(address, pod))
          logger.info("Transferred the address of a migrated VM to its local pod", { address, ...pod });
        return;
      } catch (error) {
        const outcome = attempt < MAX_ATTEMPTS ? "retrying" : "giving up, so traffic may still go to its previous node";
        logger.warn(`Failed to transfer the address of a migrated VM; ${outcome}`, { address, ...pod, error });
        if (attempt >= MAX_ATTEMPTS) return;
      }
      await sleep(clock, backoff.nextMs(), this.#abort.signal).catch(() => undefined);
    }
  }
}
