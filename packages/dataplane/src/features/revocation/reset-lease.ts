import type { LoopbackSender } from "@bulrush/netlink";
import type { Host } from "../../core/reconciler.ts";
import { enabledFamilies } from "../../kernel/kernel-support.ts";
import { LEASE_MESSAGE, LEASE_PORT, leaseMark } from "../policy/render/recheck/lease.ts";

/** Lets the rules reset denied connections. If a message is lost, they only go on dropping. */
export class ResetLease {
  readonly #host: Host;
  readonly #sender: LoopbackSender | undefined;
  #wasCurrent = false;

  constructor(host: Host) {
    this.#host = host;
    this.#sender = host.kernel.openLoopbackSender?.(leaseMark(host.config.marks), LEASE_PORT);
  }

  /** Call it every few seconds. The input must be current twice in a row, so that the missed updates have been applied. */
  update(isInputCurrent: boolean): void {
    const message = isInputCurrent && this.#wasCurrent ? LEASE_MESSAGE.renew : LEASE_MESSAGE.revoke;
    this.#wasCurrent = isInputCurrent;
    for (const family of enabledFamilies(this.#host.config)) this.#sender?.send(family, Uint8Array.of(message));
  }

  close(): void {
    this.#sender?.close();
  }
}
