import type { LoopbackSender } from "@bulrush/netlink";
import type { Host } from "../../core/reconciler.ts";
import { enabledFamilies } from "../../kernel/kernel-support.ts";
import { LEASE_MESSAGE, LEASE_PORT, leaseMark } from "../policy/render/recheck/lease.ts";

/** The grace period that the manual promises. */
const GRACE_MS = 30_000;

/** Lets the rules reset denied connections. If a message is lost, they only go on dropping. */
export class ResetLease {
  readonly #host: Host;
  readonly #sender: LoopbackSender | undefined;
  #wasCurrent = false;
  #suspendedUntilMs = -Infinity;

  constructor(host: Host) {
    this.#host = host;
    this.#sender = host.kernel.openLoopbackSender?.(leaseMark(host.config.marks), LEASE_PORT);
  }

  /** Call it every few seconds. The input must be current twice in a row, so that the missed updates have been applied. */
  update(isInputCurrent: boolean): void {
    const isSuspended = this.#host.clock.monotonicMs() < this.#suspendedUntilMs;
    this.#send(isInputCurrent && this.#wasCurrent && !isSuspended ? LEASE_MESSAGE.renew : LEASE_MESSAGE.revoke);
    this.#wasCurrent = isInputCurrent;
  }

  /**
   * Revokes the lease for a grace period. Call it before an edit takes effect. The rules learn of a denial's end only from
   * a packet, so they take a second denial of a silent connection for the rest of the first.
   */
  suspend(): void {
    this.#suspendedUntilMs = this.#host.clock.monotonicMs() + GRACE_MS;
    this.#send(LEASE_MESSAGE.revoke);
  }

  close(): void {
    this.#sender?.close();
  }

  #send(message: number): void {
    for (const family of enabledFamilies(this.#host.config)) this.#sender?.send(family, Uint8Array.of(message));
  }
}
