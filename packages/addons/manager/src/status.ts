import { randomUUID, X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { hostname } from "node:os";
import { docsLink } from "@bulrush/base/docs";
import type { FleetProblem, ManagerStatus } from "@bulrush/proto/admin";
import { programVersion } from "@bulrush/runtime";
import type { ClusterStore } from "./cluster-state.ts";
import { usesTypha } from "./config/load-manager-config.ts";
import type { Context } from "./context.ts";
import type { TaskHealth } from "./leader/task-health.ts";
import type { RecordProblem } from "./record/create-record.ts";

/** A reconnection to Typha takes less than this. */
const RESYNC_MS = 15_000;

/**
 * @problem EphemeralStorage The flow record is lost with the manager's pod. Remedy: Give the manager a volume or
 * PostgreSQL. See docs/how-to/storage.md.
 */
const EPHEMERAL: RecordProblem = {
  kind: "EphemeralStorage",
  message: "The manager has no volume, so the flow record is lost whenever its pod is replaced",
  remedy: `Give it a volume or PostgreSQL: see ${docsLink("how-to/storage.md")}`,
};

/**
 * @problem ManagerTaskFailing The manager runs, but cannot write policy status or restore expired changes. Agents still
 * revert such changes. Remedy: Correct the cause in the message, which is usually RBAC or a blocked webhook port.
 */
function taskFailing(task: string, cause: string | undefined): FleetProblem[] {
  if (cause === undefined) return [];
  const message = `The manager cannot ${task}: ${cause}`;
  const remedy = "Read the manager's log. Check its RBAC, and that the API server can reach Typha's webhook port";
  return [{ severity: "error", kind: "ManagerTaskFailing", subject: "manager", message, remedy }];
}

/** Returns the certificate in a file, or undefined if there is none. The server reports a file that it cannot load. */
function readCertificate(file: string): ManagerStatus["certificate"] {
  try {
    const certificate = new X509Certificate(readFileSync(file));
    // Node.js gives no subject for a certificate that has only alternative names, although its type says otherwise.
    const subjectLines = certificate.subject as string | undefined;
    const subject = subjectLines?.replaceAll("\n", ", ") ?? "";
    return { role: "server", subject, notAfter: certificate.validToDate.toISOString() };
  } catch {
    return undefined;
  }
}

/**
 * Returns a function that describes the manager, and reports readiness. The manager is ready once it has been in sync,
 * because it still takes uploads and answers queries while Typha is away. Call it before the state starts to load.
 *
 * @problem ManagerNotInSync The manager cannot name peers, so agents keep their flows. Remedy: Check Typha or the
 * datastore, whose last error is in the message.
 */
export function trackStatus(
  { config, clock, health, metrics, isInCluster }: Context,
  state: ClusterStore,
  components: {
    readonly election: TaskHealth;
    readonly statusWrites: TaskHealth;
    readonly restores: TaskHealth;
    readonly lastError: () => string | undefined;
    readonly problems: () => readonly RecordProblem[];
    /** These need no action, so no metric counts them. */
    readonly losses: () => readonly RecordProblem[];
  },
): () => ManagerStatus {
  const name = hostname();
  const version = programVersion();
  const epoch = randomUUID();
  const hasTypha = usesTypha(config);
  const source = hasTypha ? "Typha" : "the datastore";
  const readiness = health.register("ClusterState");
  readiness.report({ ready: false, detail: `waiting for ${source}` });
  let lostAtMs: number | undefined = clock.monotonicMs();
  metrics.gaugeFrom(
    { name: "bulrush_manager_problems", help: "Problems with recording flows, and a lack of sync" },
    () => components.problems().length + (lostAtMs === undefined ? 0 : 1),
  );
  state.subscribe({
    onStatusUpdated(status) {
      lostAtMs = status === "in-sync" ? undefined : (lostAtMs ?? clock.monotonicMs());
      if (status === "in-sync") readiness.report({ ready: true, detail: "has been in sync" });
    },
  });
  const notInSync = (): RecordProblem => ({
    kind: "ManagerNotInSync",
    message: `The manager is not in sync with ${source}, so it cannot name peers: ${components.lastError() ?? state.status}`,
    remedy: `Check ${source}, and read the manager's log`,
  });
  return () => {
    const isOutOfSync = lostAtMs !== undefined && clock.monotonicMs() - lostAtMs > RESYNC_MS;
    const warnings = [
      ...(isOutOfSync ? [notInSync()] : []),
      ...components.problems(),
      ...components.losses(),
      ...(config.StateDirIsEphemeral && config.DatabaseURL === "" ? [EPHEMERAL] : []),
    ].map((problem) => ({ ...problem, severity: "warning" as const, subject: "manager" }));
    const lacksState = isOutOfSync && isInCluster && (config.PolicyStatus !== "off" || config.RestoreExpired);
    const blocker = components.election.lastingFailure ?? (lacksState ? `it is not in sync with ${source}` : undefined);
    const problems = [
      ...taskFailing("write policy status or restore expired changes", blocker),
      ...taskFailing("write policy status", components.statusWrites.lastingFailure),
      // Outside a cluster, the datastore may be read-only on purpose.
      ...taskFailing("restore an expired change", isInCluster ? components.restores.lastingFailure : undefined),
      ...warnings,
    ];
    const storage = config.DatabaseURL === "" ? "SQLite" : "PostgreSQL";
    const certificate = readCertificate(config.ServerCertFile);
    const { sequence, size: keys } = state;
    const optional = { ...(certificate && { certificate }), ...(config.StateDirNode && { node: config.StateDirNode }) };
    return { name, version, storage, hasTypha, epoch, sequence, keys, ...optional, problems };
  };
}
