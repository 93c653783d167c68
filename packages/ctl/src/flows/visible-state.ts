/** Reads as much of a cluster as the user may, so that a namespace's tenant can use the flow record too. */
import { readRepository, readWorkload, type RepositoryResource } from "@bulrush/analysis/repository";
import type { KnownState, Registration } from "@bulrush/analysis/suggest";
import { formatList, hasCode, pushAll } from "@bulrush/base";
import { applyDefaults, KINDS } from "@bulrush/model";
import type { Arguments } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { reportNotes } from "../cli/report.ts";
import { usageError } from "../errors.ts";
import { affectsEnforcement, failUnlessUsable, reportProblems, NO_FILE } from "../input/manifests.ts";
import { convertRepository, NO_REPOSITORY, repositoryOptions, requireContent } from "../input/repository.ts";
import { listCollection } from "../preflight/read-cluster.ts";
import { findDatastore } from "../standalone/find-host.ts";
import { listResources } from "../store/list-resources.ts";
import { withWriter } from "../store/with-writer.ts";

/** The kinds on which a verdict depends. */
const RELEVANT =
  /Policy$|NetworkSet$|Endpoint|^(?:Tier|Profile|Namespace|Node|Pod|IPPool|FelixConfiguration)$|^Service/;
/** Kubernetes has these only as another view of Namespaces and Pods. */
const DERIVED = ["Profile", "WorkloadEndpoint"];
const CONTROLLERS = { Deployment: "apps", StatefulSet: "apps", DaemonSet: "apps", CronJob: "batch", Job: "batch" };

export interface VisibleState extends KnownState {
  /** Whether the user may not list some kinds. */
  readonly isPartial: boolean;
  /** Set if the state comes from manifests. */
  readonly registrations?: readonly Registration[] | undefined;
  /** Messages about the resources that could not be read. The caller prints them. */
  readonly warnings: readonly string[];
}

/**
 * Reads -f, or else the datastore.
 *
 * @param namespace A kind that cannot be listed in all namespaces is listed in this one.
 * @throws A coded error if the input is unusable, or the user may not list Kubernetes NetworkPolicies.
 */
export async function readVisibleState(args: Arguments, io: CommandIo, namespace?: string): Promise<VisibleState> {
  const isLive = !args.has("file");
  if (!isLive && args.has("live")) throw usageError("-f and --live are mutually exclusive");
  const forbidden = new Set<string>();
  const malformed = new Set<string>();
  const repository = isLive
    ? { ...NO_REPOSITORY, resources: await listVisible(io, namespace, forbidden, malformed) }
    : await readRepository(args.all("file"), repositoryOptions(args, io));
  if (!isLive) requireContent(repository, "the input");
  const { standIns = [], others = [] } = Object.groupBy(repository.resources, ({ workload }) =>
    workload ? "standIns" : "others",
  );
  const { resources, updates, problems, notes } = convertRepository({ ...repository, resources: others }, io);
  await reportNotes(notes, io);
  // A Namespace that the user may not list is not missing.
  const real = problems.filter(({ path }) => !forbidden.has("Namespace") || path?.join(".") !== "metadata.namespace");
  await (isLive ? reportProblems(real.filter(affectsEnforcement), io) : failUnlessUsable(problems, io));
  const ignored = `The result ignores the kinds that you may not list: ${formatList([...forbidden].sort(), Infinity)}. Ask an administrator to check it`;
  return {
    resources: [...resources, ...standIns],
    updates,
    registrations: repository.registrations,
    unread: forbidden.has("Calico NetworkPolicy") ? ["calico"] : [],
    isPartial: forbidden.size > 0,
    warnings: [...(forbidden.size > 0 ? [ignored] : []), ...malformed],
  };
}

/** Adds the kinds that the user may not list to `forbidden`, and messages about unreadable objects to `malformed`. */
async function listVisible(
  io: CommandIo,
  namespace: string | undefined,
  forbidden: Set<string>,
  malformed: Set<string>,
): Promise<RepositoryResource[]> {
  const config = await findDatastore(io);
  const found: RepositoryResource[] = [];
  const tryList = async <T>(kind: string, list: (scope?: string) => Promise<readonly T[]>, isRequired = false) => {
    for (const scope of new Set([undefined, namespace])) {
      try {
        return await list(scope);
      } catch (error) {
        const isForbidden = hasCode(error, "DATASTORE_UNAUTHORIZED") || hasCode(error, "KUBE_UNAUTHORIZED");
        if (!isForbidden || (isRequired && scope === namespace)) throw error;
      }
    }
    forbidden.add(kind);
    return [];
  };
  await withWriter(io, async (writer, signal) => {
    for (const type of KINDS) {
      const isDerived = DERIVED.includes(type.kind) || (type.kind === "Node" && type.apiVersion !== "v1");
      if (!RELEVANT.test(type.kind) || (config.type === "kubernetes" && isDerived)) continue;
      const list = (scope?: string) => listResources(writer, [type], scope, signal, true, malformed);
      const kind = type.listedAs === "NetworkPolicy" ? "Calico NetworkPolicy" : type.kind;
      for (const resource of await tryList(kind, list, type.listedAs === "KubernetesNetworkPolicy"))
        found.push({ resource: applyDefaults(resource), source: NO_FILE });
    }
    if (config.type !== "kubernetes") return;
    for (const [kind, group] of Object.entries(CONTROLLERS)) {
      const collection = { apiVersion: `${group}/v1`, plural: `${kind.toLowerCase()}s` };
      const list = (scope?: string) =>
        listCollection<object>(config, { ...collection, ...(scope && { namespace: scope }) });
      for (const item of await tryList(kind, list))
        pushAll(
          found,
          readWorkload({ value: { ...item, kind }, position: NO_FILE, lineOf: () => 0 }, undefined).resources,
        );
    }
  });
  return found;
}
