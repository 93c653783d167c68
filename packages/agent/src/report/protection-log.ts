import type { CancelTimer, Clock } from "@bulrush/base";
import type { PodNotice, ProtectionProblem } from "@bulrush/dataplane";
import { degradedIdentitySummary } from "@bulrush/proto";
import type { Logger } from "@bulrush/runtime";

type Problem = ProtectionProblem | PodNotice;

/**
 * How long a policy enforcement problem must last before it is logged. Brief problems are normal: a new node waits for
 * its tunnel address, and a rebooted node has stale pod addresses. Readiness and metrics are not delayed.
 */
const GRACE_MS: Partial<Record<Problem["kind"], number>> = {
  UnprotectedPod: 15_000,
  TunnelUnavailable: 15_000,
  StaleNodeAddress: 15_000,
};

const PROBLEM_LINES = {
  level: "warn",
  detected: "Protection problem detected",
  resolved: "Protection problem resolved",
} as const;
const NOTICE_LINES: Partial<Record<Problem["kind"], { level: "info" | "warn"; detected: string; resolved: string }>> = {
  BlockedPod: { level: "warn", detected: "Pod is blocked", resolved: "Pod is no longer blocked" },
  UnknownPod: { level: "warn", detected: "Cannot identify a pod", resolved: "Pod is no longer unknown" },
  AddressRefused: { level: "warn", detected: "Refused a protected address", resolved: "Address is no longer refused" },
  MissingKernelFeature: {
    level: "warn",
    detected: "The kernel lacks optional features",
    resolved: "The missing kernel features have changed",
  },
  MarkOverlap: { level: "warn", detected: "Packet marks overlap", resolved: "Packet marks no longer overlap" },
  DomainNamesIgnored: {
    level: "warn",
    detected: "Domain names are ignored",
    resolved: "Domain names are no longer ignored",
  },
  PacketsDropped: {
    level: "warn",
    detected: "A built-in rule keeps dropping packets",
    resolved: "The drops have ended",
  },
  PacketsWouldDrop: {
    level: "warn",
    detected: "The cluster's first policy would make a built-in rule drop packets",
    resolved: "The built-in rule no longer counts such packets",
  },
  DegradedIdentity: {
    level: "info",
    detected: "Pod identity is degraded",
    resolved: "Pod identity is no longer degraded",
  },
};

interface Entry {
  problem: Problem;
  logged: boolean;
  readonly cancel: CancelTimer;
}

/** Logs each protection problem and pod notice once when it appears and once when it clears. */
export class ProtectionLog {
  readonly #logger: Logger;
  readonly #clock: Clock;
  readonly #entries = new Map<string, Entry>();

  constructor(logger: Logger, clock: Clock) {
    this.#logger = logger;
    this.#clock = clock;
  }

  update(problems: readonly ProtectionProblem[], notices: readonly PodNotice[]): void {
    const current = new Map<string, Problem>();
    // The dataplane logs the connections that it keeps.
    for (const problem of [
      ...problems,
      ...notices.filter(({ kind }) => kind !== "ConnectionsKept" && kind !== "DegradedIdentity"),
    ])
      current.set(`${problem.kind} ${problem.subject}`, problem);
    // The key has no subject, so that the node logs this once however its pods change.
    for (const summary of degradedIdentitySummary(notices)) current.set(summary.kind, summary);
    for (const [key, { problem, logged, cancel }] of this.#entries) {
      if (current.has(key)) continue;
      cancel();
      this.#entries.delete(key);
      const { resolved } = NOTICE_LINES[problem.kind] ?? PROBLEM_LINES;
      if (logged) this.#logger.info(resolved, { kind: problem.kind, subject: problem.subject });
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

  #track(problem: Problem): Entry {
    const cancel = this.#clock.after(GRACE_MS[problem.kind] ?? 0, () => {
      const { kind, subject, message, remedy } = entry.problem;
      const { level, detected } = NOTICE_LINES[kind] ?? PROBLEM_LINES;
      this.#logger[level](detected, { kind, subject, problem: message, remedy });
      entry.logged = true;
    });
    const entry: Entry = { problem, logged: false, cancel };
    return entry;
  }
}
