import type { CancelTimer, Clock } from "@bulrush/base";
import type { FelixConfig } from "@bulrush/config";
import type { DataplaneHandle, DataplaneStatus, ProtectionProblem } from "@bulrush/dataplane";
import { problemText, protectionReport } from "@bulrush/proto";
import type { HealthAggregator, HealthReporter } from "@bulrush/runtime";

const DATAPLANE_REPORTER = "InternalDataplaneMainLoop";
const REPORT_INTERVAL_MS = 10_000;
/** The calculation graph counts as unhealthy after this long without a health report. */
const GRAPH_TIMEOUT_MS = 30_000;
/** Liveness timeout of the dataplane until the DataplaneWatchdogTimeout setting overrides it. */
const WATCHDOG_MS = 90_000;
const MIN_WATCHDOG_MS = 20_000;
/** The CPU time per report interval that tells a working thread from one that only answers the measurement. */
const MIN_PROGRESS_CPU_MS = 10;

/**
 * The problems that leave a new pod policed. They must not hold the startup taint, because their remedy can need a pod,
 * such as a resolver or a host's setup job. A kind that is not listed holds it.
 */
const POLICED_DESPITE: ReadonlySet<ProtectionProblem["kind"]> = new Set([
  "TunnelUnavailable",
  "StaleNodeAddress",
  "ForwardingBlocked",
  "LeftoverRules",
  "DomainNamesUnavailable",
  "UnmatchedHostEndpoint",
]);

interface Probe {
  firstCpuMs?: number;
  lastCpuMs?: number;
  isMeasuring?: boolean;
}

export interface AgentHealthOptions {
  readonly health: HealthAggregator;
  readonly clock: Clock;
  /** Returns the calculation graph's readiness. Called for each health report. */
  readonly graph: () => { readonly ready: boolean; readonly detail: string };
}

/**
 * Reports the health of the calculation graph and the dataplane every 10 seconds and on each change.
 *
 * The dataplane is probed with an empty send. At most one probe is outstanding, and the periodic report waits for it,
 * so a hung dataplane causes a health timeout.
 *
 * While a probe is overdue, the dataplane stays live if its thread keeps using CPU time, because it may only be short of
 * CPU. That extension ends once the thread has used as much CPU time as the timeout, so an endless loop is detected too.
 */
export class AgentHealth {
  readonly #options: AgentHealthOptions;
  readonly #graph: HealthReporter;
  readonly #dataplane: HealthReporter;
  #handle: DataplaneHandle | undefined;
  #status: DataplaneStatus | undefined;
  #cancel: CancelTimer = () => {};
  #watchdogMs = WATCHDOG_MS;
  /** The outstanding probe, with the first and the latest CPU time of the dataplane since it became overdue. */
  #probe: Probe | undefined;

  constructor(options: AgentHealthOptions) {
    this.#options = options;
    const { health } = options;
    this.#graph = health.register("CalculationGraph", GRAPH_TIMEOUT_MS);
    this.#dataplane = health.register(DATAPLANE_REPORTER, WATCHDOG_MS);
    this.#tick();
  }

  /** The most recent status of the dataplane. */
  get dataplaneStatus(): DataplaneStatus | undefined {
    return this.#status;
  }

  /** True if the dataplane's watchdog has expired. */
  get isDataplaneHung(): boolean {
    return this.#options.health.rows().some(({ live, name }) => name === DATAPLANE_REPORTER && !live);
  }

  /**
   * Returns the reason why a new pod might not be policed, or undefined if it would be. It considers the dataplane and
   * every other component that reports its health, such as the CNI gate.
   */
  enforcementProblem(): string | undefined {
    const status = this.#status;
    if (status?.ready !== true) return "the first ruleset is not in the kernel";
    if (this.isDataplaneHung) return "the dataplane does not respond";
    const problem = status.protection.problems.find(({ kind }) => !POLICED_DESPITE.has(kind));
    if (problem !== undefined) return problem.message;
    const unready = this.#options.health.rows().find(({ name, ready }) => !ready && name !== DATAPLANE_REPORTER);
    return unready && `${unready.name} is not ready (${unready.detail})`;
  }

  onSettings({ DataplaneWatchdogTimeout, HealthTimeoutOverrides }: FelixConfig): void {
    const timeouts = new Map([[DATAPLANE_REPORTER, Math.max(MIN_WATCHDOG_MS, DataplaneWatchdogTimeout * 1000)]]);
    for (const { name, timeoutMs } of HealthTimeoutOverrides) if (timeoutMs >= 0) timeouts.set(name, timeoutMs);
    this.#watchdogMs = timeouts.get(DATAPLANE_REPORTER) ?? WATCHDOG_MS;
    this.#options.health.overrideTimeouts(timeouts);
  }

  /** Starts periodic liveness probes of the dataplane. */
  watch(handle: DataplaneHandle): void {
    this.#handle = handle;
  }

  onDataplaneStatus(status: DataplaneStatus): void {
    this.#status = status;
    // A probe can wait for two passes. The status shows that one has ended, so the next gets its own CPU time.
    delete this.#probe?.firstCpuMs;
    this.#reportDataplane();
  }

  onGraphChange(): void {
    this.#graph.report(this.#options.graph());
  }

  stop(): void {
    this.#cancel();
    this.#graph.remove();
    this.#dataplane.remove();
  }

  #tick(): void {
    this.onGraphChange();
    this.#probeDataplane();
    this.#cancel = this.#options.clock.after(REPORT_INTERVAL_MS, () => this.#tick());
  }

  #probeDataplane(): void {
    if (this.#handle === undefined) {
      this.#reportDataplane();
      return;
    }
    if (this.#probe !== undefined) {
      void this.#checkProgress(this.#handle, this.#probe);
      return;
    }
    this.#probe = {};
    void this.#handle.send([]).then(
      () => {
        this.#probe = undefined;
        this.#reportDataplane();
      },
      // The probe's promise rejects only if the dataplane has failed permanently. Report nothing, so that the
      // dataplane's health check times out.
      () => {},
    );
  }

  async #checkProgress(handle: DataplaneHandle, probe: Probe): Promise<void> {
    if (probe.isMeasuring) return;
    probe.isMeasuring = true;
    const cpuMs = await handle.cpuTimeMs?.().catch(() => undefined);
    probe.isMeasuring = false;
    if (cpuMs === undefined) return;
    const isRunning = cpuMs - (probe.lastCpuMs ?? cpuMs) >= MIN_PROGRESS_CPU_MS;
    probe.firstCpuMs ??= cpuMs;
    probe.lastCpuMs = cpuMs;
    if (isRunning && cpuMs - probe.firstCpuMs < this.#watchdogMs) this.#reportDataplane();
  }

  #reportDataplane(): void {
    const status = this.#status;
    this.#dataplane.report({
      ready: status?.ready === true && status.protection.problems.length === 0,
      detail: status === undefined ? "not started: waiting for the datastore" : readinessText(status),
    });
  }
}

function readinessText({ reason, protection }: DataplaneStatus): string {
  const { problems, omitted } = protectionReport(protection);
  if (problems.length === 0) return reason;
  const more = omitted === 0 ? "" : ` Run bulrushctl debug endpoints to see ${omitted} more.`;
  return `${reason}. ${problems.map(problemText).join(" ")}${more}`;
}
