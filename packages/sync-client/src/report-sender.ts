import { isDeepStrictEqual } from "node:util";
import type { CancelTimer, Clock } from "@bulrush/base";
import type { NodeReport } from "@bulrush/proto";

const INTERVAL_MS = 1000;

/** A connection to a server. */
export interface ReportLink {
  /** Whether an earlier message is still waiting for the socket. */
  readonly isWriting: boolean;
  send(message: NodeReport): void;
}

/**
 * Sends the latest node report, at most once per second. It waits while the socket is
 * busy, so reports cannot pile up ahead of an ack. {@link ReportSender.sendNodeReport} bypasses both limits.
 *
 * Invariant: a timer is pending for one interval after each flush.
 */
export class ReportSender {
  readonly #clock: Clock;
  #link: ReportLink | undefined;
  #node: NodeReport | undefined;
  #sentNode: NodeReport | undefined;
  #cancel: CancelTimer | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  connect(link: ReportLink): void {
    this.disconnect();
    this.#link = link;
    this.#flush();
  }

  disconnect(): void {
    this.#link = this.#sentNode = undefined;
    this.#cancel?.();
    this.#cancel = undefined;
  }

  reportNode(report: NodeReport): void {
    if (isDeepStrictEqual(report, this.#node)) return;
    this.#node = report;
    this.#flush();
  }

  /** Sends the node report now if the server does not have it. */
  sendNodeReport(): void {
    if (this.#link === undefined || this.#node === undefined || this.#node === this.#sentNode) return;
    this.#sentNode = this.#node;
    this.#link.send(this.#node);
  }

  #flush(): void {
    const link = this.#link;
    if (link === undefined || this.#cancel !== undefined || this.#node === this.#sentNode) return;
    this.#cancel = this.#clock.after(INTERVAL_MS, () => {
      this.#cancel = undefined;
      this.#flush();
    });
    if (!link.isWriting) this.sendNodeReport();
  }
}
