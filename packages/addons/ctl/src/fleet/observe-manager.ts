/**
 * Collects the state of the manager for `status`. Enforcement does not depend on the manager, so its problems are
 * warnings, unless policy status or restores cannot run.
 */
import { abortable, messageOf, sleep, systemClock } from "@bulrush/base";
import { docsLink } from "@bulrush/base/docs";
import { certificateProblems } from "@bulrush/fleet";
import { type FleetProblem, type ManagerStatus, ROUTES } from "@bulrush/proto/admin";
import type { V1PersistentVolumeClaim, V1Pod } from "@kubernetes/client-node";
import type { Arguments } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { type Installation, isManagerDisabled } from "../cluster/installation.ts";
import { isReady, podName, unreadyReason, unreadyRemedy } from "../cluster/pods.ts";
import { managersOf } from "./admin-client.ts";
import type { AdminClient } from "./admin-http.ts";
import { reviewFailureOf } from "./review-failure.ts";

/** A manager that hangs must not delay the answer about enforcement. */
const TIMEOUT_MS = 8000;
const POLL_INTERVAL_MS = 1000;
const NAME = "bulrush-manager";

export interface ManagerView {
  readonly summary: string;
  /** True if the release has no manager on purpose. */
  readonly isDisabled?: boolean;
  /** True if no manager responds outside a cluster, where a manager is optional. */
  readonly isAbsent?: boolean;
  /** The replicas that respond. */
  readonly replicas: readonly ManagerStatus[];
  /** The client of the first replica that responds. */
  readonly client: AdminClient | undefined;
  readonly problems: readonly FleetProblem[];
}

/**
 * @problem ManagerDown No manager runs, so policies get no status and expired changes stay in the API. Agents still
 * revert such changes. Remedy: Follow the remedy of the manager's warning.
 */
const DOWN: FleetProblem = {
  severity: "error",
  kind: "ManagerDown",
  subject: "manager",
  message: "No manager is ready, so policies get no status and expired changes stay in the API",
  remedy: "Follow the remedy of the manager's warning",
};

/** Whether the manager's problems leave the installation healthy. */
export function isManagerHealthy({ problems }: ManagerView): boolean {
  return problems.every(({ severity }) => severity !== "error");
}

/** Whether a problem only states that the manager was installed without a volume. Its summary says that too. */
export function isEphemeralStorage({ kind }: FleetProblem): boolean {
  return kind === "EphemeralStorage";
}

/** Observes the managers until they are healthy or `timeoutMs` has passed, and at least once. Never rejects. */
export async function awaitManager(
  installation: Installation | undefined,
  args: Arguments,
  io: CommandIo,
  timeoutMs: number,
): Promise<ManagerView> {
  const clock = systemClock({ keepAlive: true });
  const deadlineMs = clock.monotonicMs() + timeoutMs;
  for (;;) {
    const view = await observeManager(installation, args, io);
    if (isManagerHealthy(view) || clock.monotonicMs() >= deadlineMs) return view;
    await sleep(clock, POLL_INTERVAL_MS);
  }
}

/** False if the pod is set up neither to write policy status nor to restore changes, as during a migration. */
function hasTasks({ spec }: V1Pod): boolean {
  const env = new Map(spec?.containers[0]?.env?.map(({ name, value }) => [name, value]));
  return (env.get("MANAGER_POLICYSTATUS") ?? "off") !== "off" || env.get("MANAGER_RESTOREEXPIRED") !== "false";
}

/**
 * Observes the managers of an installation, or else the one at --admin or on this host. Never rejects.
 *
 * @problem ManagerUnreachable The manager cannot be queried. Remedy: Read its log, and check your permissions. See
 * docs/reference/rbac.md.
 */
export async function observeManager(
  installation: Installation | undefined,
  args: Arguments,
  io: CommandIo,
): Promise<ManagerView> {
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  const errors: unknown[] = [];
  const attempt = <T>(work: Promise<T>) => abortable(work, signal).catch((error: unknown) => void errors.push(error));
  const found = await attempt(managersOf(installation, args, io));
  const { admins = [], pods = [] } = found ?? {};
  const answers = await Promise.all(admins.map((admin) => attempt(admin.get<ManagerStatus>(ROUTES.managerStatus.url))));
  const replicas = answers.filter((answer) => answer !== undefined);
  const client = admins.find((_, i) => answers[i] !== undefined);
  // Replicas share a database, and so most of their problems.
  const problems = [...new Map(replicas.flatMap((each) => each.problems).map((each) => [each.message, each])).values()];
  const certificates = replicas.flatMap(({ certificate }) => certificate ?? []);
  for (const problem of certificateProblems(certificates, Date.now()))
    problems.push({ ...problem, severity: "warning" });
  const place = replicas[0]?.node === undefined ? "" : ` on ${replicas[0].node} (no volume)`;
  const durability = problems.some(isEphemeralStorage) ? " (ephemeral)" : place;
  const details = replicas[0] ? `, ${replicas[0].storage}${durability}, version ${replicas[0].version}` : "";
  // Outside a cluster, nothing says that a manager should run. An agent that expects one reports its failed uploads.
  if (installation === undefined)
    return {
      summary: replicas[0] ? `running${details}` : `no response at ${admins[0]?.url ?? "--admin"}`,
      isAbsent: replicas.length === 0,
      replicas,
      client,
      problems,
    };

  const staying = pods.filter(({ metadata }) => metadata?.deletionTimestamp === undefined);
  if (staying.length === 0 && (await isManagerDisabled(installation)))
    return { summary: "disabled", isDisabled: true, replicas: [], client: undefined, problems: [] };
  const unready = found && staying.length === 0 ? [undefined] : staying.filter((pod) => !isReady(pod));
  const isDown = found !== undefined && !staying.some(isReady);
  if (isDown && (staying.length === 0 || staying.some(hasTasks))) problems.push(DOWN);
  for (const pod of unready) problems.push(await whyUnready(installation, pod));
  if (errors.length > 0 && unready.length === 0)
    problems.push(
      warning(
        "ManagerUnreachable",
        `Cannot query the manager: ${messageOf(errors[0])}`,
        reviewFailureOf(errors[0])
          ? "Restore the manager's access to the API server"
          : `Read its log, and see ${docsLink("reference/rbac.md#bulrushctl")}`,
      ),
    );
  return {
    summary: `${staying.filter(isReady).length} of ${staying.length} ready${details}`,
    replicas,
    client,
    problems,
  };
}

/**
 * Explains a pod that is not ready, or the lack of any pod.
 *
 * @problem ManagerVolumePending The manager waits for its volume. Remedy: Repair the provisioner of the claim's
 * StorageClass, or change the storage. See docs/how-to/storage.md.
 * @problem ManagerNotReady The manager is not running. Remedy: Describe its pod. A pending pod needs a node with free
 * host ports.
 */
async function whyUnready({ transport, namespace }: Installation, pod: V1Pod | undefined): Promise<FleetProblem> {
  const path = `/api/v1/namespaces/${namespace}/persistentvolumeclaims/${NAME}`;
  const response = transport.fetch({ op: "Get claim", path, timeoutMs: TIMEOUT_MS }).catch(() => undefined);
  const usesClaim = pod === undefined || pod.spec?.volumes?.some((each) => each.persistentVolumeClaim !== undefined);
  const isUnbound = usesClaim && ((await response) as V1PersistentVolumeClaim | undefined)?.status?.phase === "Pending";
  // A claim that waits for its first consumer is also pending while the pod fits no node.
  const unscheduled = pod?.status?.conditions?.find(
    ({ type, status }) => type === "PodScheduled" && status === "False",
  );
  const reason = pod === undefined ? "it has no pod" : unreadyReason(pod);
  if (unscheduled?.message === undefined ? isUnbound : /volume/i.test(unscheduled.message))
    return warning(
      "ManagerVolumePending",
      `The manager waits for the volume of PersistentVolumeClaim ${NAME}: ${reason}`,
      `Run kubectl -n ${namespace} describe pvc ${NAME}, and repair the provisioner of its StorageClass. If the volume is lost with its node, or to run with manager.storage.type=node, see ${docsLink("how-to/storage.md#change-the-storage")}`,
    );
  const subject = pod === undefined ? `deployment ${NAME}` : `pod ${podName(pod)}`;
  return warning(
    "ManagerNotReady",
    `The manager is not running: ${reason}`,
    (pod && unreadyRemedy(pod, "manager")) ?? `Run kubectl -n ${namespace} describe ${subject}, and read its log`,
  );
}

function warning(kind: string, message: string, remedy: string): FleetProblem {
  return { severity: "warning", kind, subject: "manager", message, remedy };
}
