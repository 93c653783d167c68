import { isDeepStrictEqual } from "node:util";
import type { CancelTimer, Clock } from "@bulrush/base";
import {
  CLIENT_MESSAGE_LIMITS,
  FLOW_REPORT_LIMITS,
  flowKey,
  type FlowReport,
  type NodeReport,
  type ReportedFlow,
} from "@bulrush/proto";
import { FairPool } from "@bulrush/service";

/** Maximum number of flows that wait for a report. They are shared fairly between source addresses. */
const MAX_PENDING_FLOWS = 512;
/** Upper bound on the bytes by which an encoded flow exceeds its key, which has the text of all its fields. */
const FLOW_OVERHEAD_BYTES = 32;

/** A connection to a server that accepts reports. */
export interface ReportLink {
  /** Whether an earlier message is still waiting for the socket. */
  readonly isWriting: boolean;
  send(message: NodeReport | FlowReport): void;
}

/**
 * Sends the latest node report and the aggregated flows, each at most once per second. It waits while the socket is
 * busy, so reports cannot pile up ahead of an ack. {@link ReportSender.sendNodeReport} bypasses both limits.
 *
 * Invariant: `#flows` and `#pool` have the same keys. A timer is pending for one interval after each flush.
 */
export class ReportSender {
  readonly #clock: Clock;
  readonly #flows = new Map<string, ReportedFlow>();
  readonly #pool = new FairPool<string>(MAX_PENDING_FLOWS);
  #link: ReportLink | undefined;
  #node: NodeReport | undefined;
  #sentNode: NodeReport | undefined;
  #lost = 0;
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

  reportFlows(flows: readonly ReportedFlow[], lost: number): void {
    this.#lost += lost;
    for (const flow of flows) {
      const key = flowKey(flow);
      const known = this.#flows.get(key);
      this.#flows.set(key, {
        ...flow,
        packets: Math.min(FLOW_REPORT_LIMITS.packets, flow.packets + (known?.packets ?? 0)),
      });
      const evicted = known === undefined ? this.#pool.offer(flow.source, key) : undefined;
      if (evicted === undefined) continue;
      this.#lost += this.#flows.get(evicted)?.packets ?? 0;
      this.#flows.delete(evicted);
    }
    this.#flush();
  }

  #flush(): void {
    const link = this.#link;
    const hasFlows = this.#flows.size > 0 || this.#lost > 0;
    if (link === undefined || this.#cancel !== undefined || (!hasFlows && this.#node === this.#sentNode)) return;
    this.#cancel = this.#clock.after(FLOW_REPORT_LIMITS.intervalMs, () => {
      this.#cancel = undefined;
      this.#flush();
    });
    if (link.isWriting) return;
    this.sendNodeReport();
    if (hasFlows) link.send(this.#takeFlows());
  }

  #takeFlows(): FlowReport {
    let bytes = 0;
    const taken = this.#flows
      .entries()
      .take(FLOW_REPORT_LIMITS.flows)
      .filter(([key]) => (bytes += key.length + FLOW_OVERHEAD_BYTES) < CLIENT_MESSAGE_LIMITS.maxBodyBytes)
      .toArray();
    for (const [key] of taken) {
      this.#flows.delete(key);
      this.#pool.delete(key);
    }
    const lost = Math.min(this.#lost, FLOW_REPORT_LIMITS.packets);
    this.#lost -= lost;
    return { type: "flow-report", flows: taken.map(([, flow]) => flow), lost };
  }
}
