import { assert, type Clock, compareStrings } from "@bulrush/base";
import { type HealthRow, renderHealthTable } from "./table.ts";

/** The health of one component. A report is valid until it is replaced or times out. */
export interface HealthReport {
  readonly ready: boolean;
  /** Explanation for operators, such as "waiting for the first snapshot from typha-2 (10.0.0.7:5473)". */
  readonly detail?: string;
}

/** The handle through which a single component reports its health. */
export interface HealthReporter {
  /** Replaces the last health report and resets its timeout. Has no effect after `remove`. */
  report(report: HealthReport): void;
  /** Unregisters the health reporter and frees its name. */
  remove(): void;
}

/** The combined health of all components, as served by the probe endpoints. */
export interface HealthSummary {
  readonly live: boolean;
  readonly ready: boolean;
  /** A text table of all health reporters, sorted by name, or "" if there are none. */
  readonly text: string;
}

interface Entry {
  readonly name: string;
  /** The timeout that the health reporter registered with. It applies unless the configuration overrides it. */
  readonly timeoutMs: number;
  reportedAtMs: number;
  report: HealthReport;
}

/**
 * Combines the health reports of a process's components. A probe passes if every reporter passes it, or if there are
 * no reporters. A reporter is live until its report times out, and is not ready until its first report.
 */
export class HealthAggregator {
  readonly #clock: Clock;
  readonly #entries = new Map<string, Entry>();
  #overridesMs: ReadonlyMap<string, number> = new Map();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Registers a health reporter. Throws an assertion error if the name is already in use.
   *
   * @param timeoutMs The age of the last report at which both probes fail, or 0 for none.
   */
  register(name: string, timeoutMs = 0): HealthReporter {
    assert(!this.#entries.has(name), () => `Health reporter ${name} is registered twice`);
    const entry: Entry = {
      name,
      timeoutMs,
      reportedAtMs: this.#clock.monotonicMs(),
      report: { ready: false, detail: "no report yet" },
    };
    this.#entries.set(name, entry);
    return {
      report: (report) => {
        entry.report = report;
        entry.reportedAtMs = this.#clock.monotonicMs();
      },
      remove: () => {
        if (this.#entries.get(name) === entry) this.#entries.delete(name);
      },
    };
  }

  /** Overrides the timeouts of current and future reporters by name, replacing all previous overrides. */
  overrideTimeouts(timeoutsMs: ReadonlyMap<string, number>): void {
    this.#overridesMs = timeoutsMs;
  }

  summary(): HealthSummary {
    const rows = this.rows();
    return {
      live: rows.every((row) => row.live),
      ready: rows.every((row) => row.ready),
      text: renderHealthTable(rows),
    };
  }

  /** Returns the current status of each reporter, sorted by name. */
  rows(): readonly HealthRow[] {
    const nowMs = this.#clock.monotonicMs();
    return [...this.#entries.values()]
      .sort((a, b) => compareStrings(a.name, b.name))
      .map((entry) => {
        const ageMs = nowMs - entry.reportedAtMs;
        const timeoutMs = this.#overridesMs.get(entry.name) ?? entry.timeoutMs;
        const overdue = timeoutMs > 0 && ageMs > timeoutMs;
        return {
          name: entry.name,
          timeoutMs,
          live: !overdue,
          ready: entry.report.ready && !overdue,
          overdueMs: overdue ? ageMs : undefined,
          detail: entry.report.detail ?? "",
        };
      });
  }
}
