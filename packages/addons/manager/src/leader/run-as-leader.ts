import { messageOf, putRecent } from "@bulrush/base";
import { openServerTransport } from "@bulrush/kube/client-node";
import { kubernetesConfig } from "@bulrush/server-runtime";
import type { Context } from "../context.ts";
import { type ClusterAccess, whileElected } from "./lease.ts";
import type { TaskHealth } from "./task-health.ts";

const LEASE = "bulrush-leader";
/** Above the status writer's own limit, so that its writes never delay the renewal of the Lease. */
const REQUESTS_PER_SECOND = 200;
const LOG_INTERVAL_MS = 60_000;

/**
 * Runs `task` while this replica holds the Lease. Resolves once the manager has stopped and released it.
 *
 * @param health Learns whether the election works.
 * @param task Starts with each term, ends when the signal aborts, and never rejects.
 */
export async function runAsLeader(
  context: Context,
  health: TaskHealth,
  task: (term: ClusterAccess) => Promise<unknown>,
): Promise<void> {
  const { config, env, datastore, clock, logger, signal } = context;
  const loggedAtMs = new Map<string, number>();
  const warn = (error: unknown): void => {
    const problem = messageOf(error);
    if (clock.monotonicMs() - (loggedAtMs.get(problem) ?? -LOG_INTERVAL_MS) < LOG_INTERVAL_MS) return;
    putRecent(loggedAtMs, problem, clock.monotonicMs(), 1000);
    logger.warn("Request failed; retrying", { problem });
  };
  try {
    const transport = await openServerTransport(
      { ...kubernetesConfig(env, datastore), qps: REQUESTS_PER_SECOND },
      clock,
    );
    const lease = { namespace: config.K8sNamespace, name: LEASE };
    const lead = (term: AbortSignal): void => {
      logger.info("Acquired the Lease", { lease });
      term.addEventListener("abort", () => logger.info("No longer holding the Lease", { lease }));
      void task({ transport, clock, signal: term, warn });
    };
    const onAttempt = (error: unknown): void => health.report(error === undefined ? undefined : messageOf(error));
    await whileElected({ transport, clock, signal, warn }, lease, lead, onAttempt);
    transport.close();
  } catch (error) {
    health.report(messageOf(error));
    logger.error("Cannot configure the Kubernetes client; not writing status or restoring policies", { error });
  }
}
