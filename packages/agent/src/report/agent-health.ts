import type { CancelTimer, Clock } from "@bulrush/base";
import type { FelixConfig } from "@bulrush/config";
import type { DataplaneHandle, DataplaneStatus } from "@bulrush/dataplane";
import { problemText, protectionReport } from "@bulrush/proto";
import type { HealthAggregator, HealthReporter } from "@bulrush/service";

const REPORT_INTERVAL_MS = 10_000;
const GRAPH_TIMEOUT_MS = 30_000;
/** Until the settings say otherwise: DataplaneWatchdogTimeout comes as an override. */
const WATCHDOG_MS = 90_000;
const MIN_WATCHDOG_MS = 20_000;

export interface AgentHealthOptions {
  readonly health: HealthAggregator;
  readonly clock: Clock;
  /** How the graph stands, read at each report. */
  readonly graph: () => { readonly ready: boolean; readonly detail: string };
}

/**
 * Reports for the graph and the dataplane, every 10 seconds and when something changes. A sign of life of the dataplane
 * is an empty send that it has taken: while one is outstanding nothing is reported, so that the report grows old.
 *
 * Invariant: at most one sign of life is outstanding.
 */
export class AgentHealth {
  readonly #options: AgentHealthOptions;
  readonly #graph: HealthReporter;
  readonly #dataplane: HealthReporter;
  #handle: DataplaneHandle | undefined;
  #status: DataplaneStatus | undefined;
  #cancel: CancelTimer;
  #asking = false;

  constructor(options: AgentHealthOptions) {
    this.#options = options;
    const { health } = options;
    this.#graph = health.register("CalculationGraph", { timeoutMs: GRAPH_TIMEOUT_MS });
    this.#dataplane = health.register("InternalDataplaneMainLoop", { timeoutMs: WATCHDOG_MS });
    this.#cancel = () => {};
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
    for (const { name, timeoutMs } of HealthTimeoutOverrides) if (timeoutMs > 0) timeouts.set(name, timeoutMs);
    this.#options.health.overrideTimeouts(timeouts);
  }

  /** From now on the dataplane is asked for signs of life. */
  watch(handle: DataplaneHandle): void {
    this.#handle = handle;
  }

  onDataplaneStatus(status: DataplaneStatus): void {
    this.#status = status;
    this.#reportDataplane();
  }

  onGraphChange(): void {
    this.#graph.report({ live: true, ...this.#options.graph() });
  }

  stop(): void {
    this.#cancel();
    this.#graph.remove();
    this.#dataplane.remove();
  }

  #tick(): void {
    this.onGraphChange();
    this.#askDataplane();
    this.#cancel = this.#options.clock.after(REPORT_INTERVAL_MS, () => this.#tick());
  }

  #askDataplane(): void {
    if (this.#handle === undefined) {
      this.#reportDataplane();
      return;
    }
    if (this.#asking) return;
    this.#asking = true;
    void this.#handle.send([]).then(
      () => {
        this.#asking = false;
        this.#reportDataplane();
      },
      // It never takes anything again: the report grows old.
      () => {},
    );
  }

  #reportDataplane(): void {
    const status = this.#status;
    this.#dataplane.report({
      live: true,
      ready: status?.ready === true && status.protection.problems.length === 0,
      detail: status === undefined ? "not started: waiting for the datastore" : readinessText(status),
    });
  }
}

function readinessText({ reason, protection }: DataplaneStatus): string {
  const { problems, omitted } = protectionReport(protection);
  if (problems.length === 0) return reason;
  const more = omitted === 0 ? "" : ` Run bulrushctl endpoints to see ${omitted} more.`;
  return `${reason}. ${problems.map(problemText).join(" ")}${more}`;
}
