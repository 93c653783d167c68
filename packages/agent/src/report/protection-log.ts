import type { CancelTimer, Clock } from "@bulrush/base";
import type { ProtectionProblem } from "@bulrush/dataplane";
import type { Logger } from "@bulrush/service";

/**
 * How long a policy enforcement problem must last before it is logged. Brief problems are normal: a new node waits for
 * its tunnel address, and a rebooted node has stale pod addresses. Readiness and metrics are not delayed.
 */
const GRACE_MS: Partial<Record<ProtectionProblem["kind"], number>> = {
  UnprotectedPod: 15_000,
  TunnelUnavailable: 15_000,
  StaleNodeAddress: 15_000,
};

interface Entry {
  problem: ProtectionProblem;
  logged: boolean;
  readonly cancel: CancelTimer;
}

/** Logs each policy enforcement problem once when it appears and once when it clears. */
export class ProtectionLog {
  readonly #logger: Logger;
  readonly #clock: Clock;
  readonly #entries = new Map<string, Entry>();

  constructor(logger: Logger, clock: Clock) {
    this.#logger = logger;
    this.#clock = clock;
  }

  update(problems: readonly ProtectionProblem[]): void {
    const current = new Map(problems.map((problem) => [`${problem.kind} ${problem.subject}`, problem]));
    for (const [key, { problem, logged, cancel }] of this.#entries) {
      if (current.has(key)) continue;
      cancel();
      this.#entries.delete(key);
      if (logged) this.#logger.info("Protection problem resolved", { kind: problem.kind, subject: problem.subject });
    }
    for (const [key, problem] of current) {
      const entry = this.#entries.get(key);
      if (entry === undefined) this.#entries.set(key, this.#track(problem));
      else entry.problem = problem;
    }
  }

  stop(): void {
    for (const { cancel } of this.#entries.values()) cancel();
  }

  #track(problem: ProtectionProblem): Entry {
    const cancel = this.#clock.after(GRACE_MS[problem.kind] ?? 0, () => {
      const { kind, subject, message, remedy } = entry.problem;
      this.#logger.warn("Protection problem detected", { kind, subject, problem: message, remedy });
      entry.logged = true;
    });
    const entry: Entry = { problem, logged: false, cancel };
    return entry;
  }
}
