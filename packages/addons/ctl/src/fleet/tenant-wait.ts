/** A tenant may not see the fleet. Its `wait` asks the manager for the status of the stored revisions of its policies. */
import { formatList, messageOf, printable, sleep, systemClock } from "@bulrush/base";
import { convertResources, resourceIdOf, withRollback } from "@bulrush/convert";
import type { DatastoreWriter } from "@bulrush/datastore";
import { formatKey, objectName, policyKeyOf, type PolicyKey, type Resource, sameValue } from "@bulrush/model";
import type { PolicyStatus } from "@bulrush/fleet";
import { ROUTES } from "@bulrush/proto/admin";
import type { Arguments } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { withProgress } from "../cli/progress.ts";
import { reportWarnings } from "../cli/report.ts";
import { apiStatusOf } from "../cluster/access.ts";
import { kubernetesSettings } from "../cluster/connection.ts";
import { inputError, usageError } from "../errors.ts";
import { withWriterOf } from "../store/with-writer.ts";
import { type TenantClient, tenantClient } from "./tenant-client.ts";

const POLL_MS = 1000;

interface Manifest {
  readonly key: PolicyKey;
  readonly resource: Resource;
}

interface Result extends PolicyStatus {
  readonly key: PolicyKey;
}

/**
 * Waits until every node enforces the policies among `resources`, and returns the exit code.
 *
 * @throws A coded error at once if a request is refused, or if there is no policy or a cluster-wide one.
 */
export async function waitAsTenant(
  resources: readonly Resource[],
  timeoutMs: number,
  args: Arguments,
  io: CommandIo,
): Promise<number> {
  if (args.has("nodes")) throw usageError("--nodes requires the admin API");
  const manifests = resources.flatMap((resource) => {
    const key = policyKeyOf(resource);
    return key === undefined ? [] : { key, resource };
  });
  if (manifests.length === 0 || manifests.some(({ key }) => key.namespace === ""))
    throw inputError("A tenant can wait only for the policies of its namespaces");
  const others = resources.filter((resource) => !policyKeyOf(resource)).map((each) => objectName(resourceIdOf(each)));
  if (others.length > 0)
    await reportWarnings(
      [`A tenant can wait only for policies, so the rollout of ${formatList(others)} is unknown`],
      io,
    );

  const clock = systemClock({ keepAlive: true });
  const deadlineMs = clock.monotonicMs() + timeoutMs;
  let results: readonly Result[] = [];
  const poll = async (manager: TenantClient, own: readonly Manifest[]): Promise<void> => {
    for (;;) {
      results = await withWriterOf(kubernetesSettings(io), (writer, signal) => observe(own, manager, writer, signal));
      if (!results.some(isWaiting) || clock.monotonicMs() >= deadlineMs) return;
      await sleep(clock, POLL_MS);
    }
  };
  const describe = (): string => `Waiting: ${results.filter(isWaiting).map(resultText)[0] ?? "no status yet"}`;
  for (const [namespace, own] of Map.groupBy(manifests, ({ key }) => key.namespace)) {
    const manager = await tenantClient(namespace, args, io);
    await withProgress(io.err, clock, describe, poll(manager, own));
    const waiting = results.filter(isWaiting);
    if (waiting.length > 0) {
      await io.err.write(`${io.err.style("red", "error:")} The manifests were not seen in effect on every node\n`);
      for (const result of waiting) await io.err.write(`${resultText(result)}\n`);
      return 1;
    }
    for (const result of results) await io.out.write(`${resultText(result)}\n`);
  }
  return 0;
}

/** Returns the status of each policy, or only of those that are not stored as written, if there are any. */
async function observe(
  manifests: readonly Manifest[],
  manager: TenantClient,
  writer: DatastoreWriter,
  signal: AbortSignal,
): Promise<Result[]> {
  const differing: Result[] = [];
  const policies: { path: string; revision: string }[] = [];
  for (const { key, resource } of manifests) {
    const stored = await writer.get(resourceIdOf(resource), signal);
    if (stored === undefined) differing.push({ key, reason: "Pending", message: "It does not exist" });
    else if (sameValue(enforcedForm(stored.resource), enforcedForm(resource)))
      policies.push({ path: formatKey(key), revision: stored.revision });
    else differing.push({ key, reason: "Pending", message: "The stored policy differs from the manifest" });
  }
  if (differing.length > 0) return differing;
  try {
    const statuses = await manager.fetch<PolicyStatus[]>(ROUTES.tenantRollout.url, { policies });
    return manifests.map(({ key }, index) => ({ key, reason: "Unknown", message: "Unknown", ...statuses[index] }));
  } catch (error) {
    // The manager may be busy or restarting.
    const status = apiStatusOf(error) ?? 500;
    if (status !== 429 && status < 500) throw error;
    return manifests.map(({ key }) => ({ key, reason: "Unknown", message: messageOf(error) }));
  }
}

/** Returns a policy as agents receive it, without its deadline. The API server's defaults make no difference to this form. */
function enforcedForm(policy: Resource): unknown {
  const { updates } = convertResources([withRollback(policy, undefined)]);
  return updates.find(({ key }) => key.type === "Policy")?.value;
}

function isWaiting({ reason }: Result): boolean {
  return reason !== "Enforced";
}

function resultText({ key, message }: Result): string {
  return printable(`${objectName(key)}: ${message}`);
}
