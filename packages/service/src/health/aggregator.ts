import { assert, type Clock, compareStrings } from "@bulrush/base";
import { type HealthRow, renderHealthTable } from "./table.ts";

/** The probes that a health reporter affects, and its timeout. */
export interface ReporterOptions {
  /** Whether the reporter affects /liveness. Defaults to true. */
  readonly live?: boolean;
  /** Whether the reporter affects /readiness. Defaults to true. */
  readonly ready?: boolean;
  /**
   * Maximum age of a component's last health report. After that, the liveness and readiness probes that depend on the
   * component fail. The default, 0, disables the timeout.
   */
  readonly timeoutMs?: number;
}

/** The health of one component. A report is valid until it is replaced or times out. */
export interface HealthReport {
  /** Whether the component is live. `live` and `ready` are ignored unless the reporter affects that probe. */
  readonly live: boolean;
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
  readonly affectsLiveness: boolean;
  readonly affectsReadiness: boolean;
  /** The timeout that the health reporter registered with. It applies unless the configuration overrides it. */
  readonly defaultTimeoutMs: number;
  timeoutMs: number;
  reportedAtMs: number;
  report: HealthReport;
}

/**
 * Combines the health reports of a process's components. A probe passes if every reporter that affects it passes, or if
 * there are no reporters. A reporter is live but not ready until its first report.
 */
export class HealthAggregator {
  readonly #clock: Clock;
  readonly #entries = new Map<string, Entry>();
  #overridesMs: ReadonlyMap<string, number> = new Map();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Registers a health reporter. Throws an assertion error if the name is already in use. */
  register(name: string, options: ReporterOptions = {}): HealthReporter {
    assert(!this.#entries.has(name), () => `Health reporter ${name} is registered twice`);
    const entry: Entry = {
      name,
      affectsLiveness: options.live ?? true,
      affectsReadiness: options.ready ?? true,
      defaultTimeoutMs: options.timeoutMs ?? 0,
      timeoutMs: this.#overridesMs.get(name) ?? options.timeoutMs ?? 0,
      reportedAtMs: this.#clock.monotonicMs(),
      report: { live: true, ready: false, detail: "no report yet" },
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
    for (const entry of this.#entries.values()) entry.timeoutMs = timeoutsMs.get(entry.name) ?? entry.defaultTimeoutMs;
  }

  summary(): HealthSummary {
    const rows = this.rows();
    return {
      live: rows.every((row) => row.live !== false),
      ready: rows.every((row) => row.ready !== false),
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
        const overdue = entry.timeoutMs > 0 && ageMs > entry.timeoutMs;
        return {
          name: entry.name,
          timeoutMs: entry.timeoutMs,
          live: entry.affectsLiveness ? entry.report.live && !overdue : undefined,
          ready: entry.affectsReadiness ? entry.report.ready && !overdue : undefined,
          overdueMs: overdue ? ageMs : undefined,
          detail: entry.report.detail ?? "",
        };
      });
  }
}
