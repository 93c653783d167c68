import type { CancelTimer, Clock } from "@bulrush/base";
import type { FelixConfig } from "@bulrush/config";
import type { DataplaneHandle, DataplaneStatus } from "@bulrush/dataplane";
import { problemText, protectionReport } from "@bulrush/proto";
import type { HealthAggregator, HealthReporter } from "@bulrush/service";

const REPORT_INTERVAL_MS = 10_000;
const GRAPH_TIMEOUT_MS = 30_000;
/** Liveness timeout of the dataplane until the DataplaneWatchdogTimeout setting overrides it. */
const WATCHDOG_MS = 90_000;
const MIN_WATCHDOG_MS = 20_000;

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
 */
export class AgentHealth {
  readonly #options: AgentHealthOptions;
  readonly #graph: HealthReporter;
  readonly #dataplane: HealthReporter;
  #handle: DataplaneHandle | undefined;
  #status: DataplaneStatus | undefined;
  #cancel: CancelTimer = () => {};
  #isProbing = false;

  constructor(options: AgentHealthOptions) {
    this.#options = options;
    const { health } = options;
    this.#graph = health.register("CalculationGraph", GRAPH_TIMEOUT_MS);
    this.#dataplane = health.register("InternalDataplaneMainLoop", WATCHDOG_MS);
    this.#tick();
  }

  /** The most recent status of the dataplane. */
  get dataplaneStatus(): DataplaneStatus | undefined {
    return this.#status;
  }

  onSettings({ DataplaneWatchdogTimeout, HealthTimeoutOverrides }: FelixConfig): void {
    const timeouts = new Map([
      ["InternalDataplaneMainLoop", Math.max(MIN_WATCHDOG_MS, DataplaneWatchdogTimeout * 1000)],
    ]);
    for (const { name, timeoutMs } of HealthTimeoutOverrides) if (timeoutMs >= 0) timeouts.set(name, timeoutMs);
    this.#options.health.overrideTimeouts(timeouts);
  }

  /** Starts periodic liveness probes of the dataplane. */
  watch(handle: DataplaneHandle): void {
    this.#handle = handle;
  }

  onDataplaneStatus(status: DataplaneStatus): void {
    this.#status = status;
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
    if (this.#isProbing) return;
    this.#isProbing = true;
    void this.#handle.send([]).then(
      () => {
        this.#isProbing = false;
        this.#reportDataplane();
      },
      // The probe's promise rejects only if the dataplane has failed permanently. Report nothing, so that the
      // dataplane's health check times out.
      () => {},
    );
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
