import { workloadIdText } from "@bulrush/calc";
import type {
  DataplaneCounters,
  DataplaneEvents,
  DataplaneStatus,
  FromDataplane,
  HostReport,
  PodNotice,
  Protection,
  ProtectionProblem,
} from "@bulrush/dataplane";
import type { ReportedStatus } from "../report/endpoint-report.ts";

/** Returns the problems to report in place of the dataplane's own. */
export type ReviewProblems = (problems: readonly ProtectionProblem[]) => readonly ProtectionProblem[];

/**
 * Makes a series of dataplane instances report like one. A new instance starts without counters, readiness or endpoint
 * statuses, although it inherits the kernel's rules.
 *
 * Invariants: counters never decrease, and `DataplaneInSync` is passed on once. `#endpointStatuses` has the endpoint
 * statuses that were passed on and not yet removed.
 */
export class StatusMerger {
  readonly #events: Pick<DataplaneEvents, "onStatus" | "onMessage">;
  readonly #review: ReviewProblems;
  readonly #endpointStatuses = new Map<string, FromDataplane>();
  /**
   * Endpoints whose status a restarted dataplane has reported. Tracked from the time that it replaces the old instance
   * until it is first in sync.
   */
  #reconfirmed: Set<string> | undefined;
  #hasReportedInSync = false;
  #status: DataplaneStatus | undefined;
  #previousCounters: DataplaneCounters | undefined;
  #wasReady = false;
  /**
   * The pod protection status from the last dataplane instance that was ready. A newly started instance's status is
   * ignored until it has programmed the kernel.
   */
  #protection: Protection | undefined;
  /** The notices from the last dataplane instance that was ready. */
  #notices: readonly PodNotice[] = [];

  constructor(events: Pick<DataplaneEvents, "onStatus" | "onMessage">, review: ReviewProblems) {
    this.#events = events;
    this.#review = review;
  }

  /** Call it when another instance takes over. Only that instance's events may follow. */
  onInstanceReplaced(): void {
    this.#previousCounters = this.#countersWith(this.#status);
    this.#status = undefined;
    this.#reconfirmed = new Set();
  }

  onStatus(status: DataplaneStatus): void {
    this.#status = status;
    if (status.ready || status.phase === "unsupported") this.#protection = status.protection;
    this.#notices = status.notices ?? this.#notices;
    this.republish();
  }

  onMessage(message: FromDataplane): void {
    switch (message.msg) {
      case "DataplaneInSync":
        this.#removeStaleStatuses();
        if (this.#hasReportedInSync) return;
        this.#hasReportedInSync = true;
        break;
      case "WorkloadEndpointStatusUpdate":
      case "HostEndpointStatusUpdate":
        this.#endpointStatuses.set(endpointOf(message), message);
        this.#reconfirmed?.add(endpointOf(message));
        break;
      case "WorkloadEndpointStatusRemove":
      case "HostEndpointStatusRemove":
        this.#endpointStatuses.delete(endpointOf(message));
        break;
      default:
    }
    this.#events.onMessage?.(message);
  }

  /** Reports the current status again, because the review of its problems may have changed. */
  republish(): void {
    if (this.#status !== undefined) this.#events.onStatus?.(this.#statusOf(this.#status));
  }

  /** Returns the dataplane's phase, with its protection problems and notices. */
  summary(): Omit<HostReport, "endpoints"> {
    const { phase = "starting", reason = "the dataplane has not reported a status yet" } = this.#status ?? {};
    const problems = this.#review(this.#protection?.problems ?? []);
    const notices = this.#notices;
    return { phase, reason, problems, ...(notices.length > 0 && { notices }) };
  }

  /** Returns the last status of `host/ID` or `workload/ID`. */
  endpointStatus(endpoint: string): ReportedStatus | undefined {
    const message = this.#endpointStatuses.get(endpoint);
    return message !== undefined && "status" in message ? message : undefined;
  }

  /**
   * Returns the dataplane status to report to the agent. A new dataplane instance inherits the previous instance's
   * kernel rules, and therefore its readiness.
   */
  #statusOf(status: DataplaneStatus): DataplaneStatus {
    this.#wasReady ||= status.ready;
    const ready = status.ready || (this.#wasReady && status.phase !== "stopped");
    const protection = this.#protection ?? status.protection;
    return {
      ...status,
      ready,
      protection: { ...protection, problems: this.#review(protection.problems) },
      notices: this.#notices,
      counters: this.#countersWith(status) ?? status.counters,
    };
  }

  /** Returns the dataplane's counters, including totals from instances that it replaced. Gauges are not summed. */
  #countersWith(status: DataplaneStatus | undefined): DataplaneCounters | undefined {
    const before = this.#previousCounters;
    const current = status?.counters;
    if (before === undefined || current === undefined) return current ?? before;
    return {
      ...current,
      drift: addCounts(before.drift, current.drift),
      dnsReplies: addCounts(before.dnsReplies, current.dnsReplies),
      drops: addCounts(before.drops, current.drops),
      messages: before.messages + current.messages,
      applies: before.applies + current.applies,
      applyFailures: before.applyFailures + current.applyFailures,
      nftTransactions: before.nftTransactions + current.nftTransactions,
      nftReads: before.nftReads + current.nftReads,
      routeWrites: before.routeWrites + current.routeWrites,
      dnsBypassed: before.dnsBypassed + current.dnsBypassed,
      uncertainFlows: before.uncertainFlows + current.uncertainFlows,
      conntrackScans: before.conntrackScans + current.conntrackScans,
      firstApplyMs: before.firstApplyMs,
    };
  }

  /**
   * Reports the removal of endpoints that were deleted while the agent switched dataplane instances. The new instance
   * never saw those endpoints.
   */
  #removeStaleStatuses(): void {
    const reconfirmed = this.#reconfirmed;
    this.#reconfirmed = undefined;
    if (reconfirmed === undefined) return;
    for (const [endpoint, message] of this.#endpointStatuses) {
      if (reconfirmed.has(endpoint)) continue;
      this.#endpointStatuses.delete(endpoint);
      if (message.msg === "WorkloadEndpointStatusUpdate")
        this.#events.onMessage?.({ msg: "WorkloadEndpointStatusRemove", id: message.id });
      if (message.msg === "HostEndpointStatusUpdate")
        this.#events.onMessage?.({ msg: "HostEndpointStatusRemove", id: message.id });
    }
  }
}

function addCounts<Counts extends Record<string, number>>(a: Counts, b: Counts): Counts {
  return { ...a, ...Object.fromEntries(Object.entries(b).map(([name, count]) => [name, count + (a[name] ?? 0)])) };
}

function endpointOf(
  message: Exclude<FromDataplane, { readonly msg: "DataplaneInSync" | "WireguardStatusUpdate" }>,
): string {
  return typeof message.id === "string" ? `host/${message.id}` : `workload/${workloadIdText(message.id)}`;
}
