import { type CancelTimer, type Clock, messageOf } from "@bulrush/base";
import type { Logger } from "@bulrush/runtime";
import { checkTlsFiles, readTlsFiles, sameTlsFiles, type SyncTlsSettings, type TlsMaterial } from "./tls-material.ts";

export interface TlsReloaderOptions {
  readonly settings: SyncTlsSettings;
  /** The key and certificates in use at startup. */
  readonly material: TlsMaterial;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Installs a validated key and certificates. Throws if OpenSSL refuses them, as it does a corrupt chain. */
  readonly onReloaded: (material: TlsMaterial) => void;
  /** Called each time that changed TLS files are loaded or refused. */
  readonly onResult: (result: "reloaded" | "refused") => void;
}

/** Polling interval for the TLS files. Kubernetes updates them by swapping symlinks, which file watches can miss. */
const POLL_INTERVAL_MS = 10_000;

/**
 * Polls the key, certificate and CA files for certificate rotation. Valid files replace the current certificates.
 * Invalid files are ignored, and reported only if the next poll finds the same error, because a rotation may be half
 * written.
 *
 * Invariant: a timer is pending until `close`.
 */
export class TlsReloader {
  readonly #options: TlsReloaderOptions;
  #material: TlsMaterial;
  /** The error from the last attempt to reload the TLS files, and whether it has been reported. */
  #failure: { readonly reason: string; isReported: boolean } | undefined = undefined;
  #cancelTimer: CancelTimer = () => {};

  constructor(options: TlsReloaderOptions) {
    this.#options = options;
    this.#material = options.material;
    this.#schedule();
  }

  /** The certificates in use. */
  get material(): TlsMaterial {
    return this.#material;
  }

  /** Returns why the certificate files on disk were not loaded, or undefined if they were. */
  problem(): string | undefined {
    return this.#failure?.isReported === true ? this.#failure.reason : undefined;
  }

  close(): void {
    this.#cancelTimer();
  }

  #schedule(): void {
    this.#cancelTimer = this.#options.clock.after(POLL_INTERVAL_MS, () => {
      this.#poll();
      this.#schedule();
    });
  }

  #poll(): void {
    const { settings, clock, logger, onReloaded, onResult } = this.#options;
    try {
      const files = readTlsFiles(settings);
      if (sameTlsFiles(files, this.#material)) {
        this.#failure = undefined;
        return;
      }
      const material = checkTlsFiles(settings, files, clock.nowMs());
      onReloaded(material);
      this.#failure = undefined;
      this.#material = material;
      onResult("reloaded");
      logger.info("Reloaded TLS certificates", { expiresAt: new Date(material.expiresAtMs).toISOString() });
    } catch (error) {
      const reason = messageOf(error);
      if (this.#failure?.reason !== reason) {
        this.#failure = { reason, isReported: false };
        return;
      }
      if (this.#failure.isReported) return;
      this.#failure.isReported = true;
      onResult("refused");
      logger.error("Failed to reload TLS certificates; keeping the current certificates", { reason });
    }
  }
}
