import {
  type Budget,
  convertResources,
  excessIssues,
  isCharged,
  type ManifestResource,
  type Problem,
  problemOf,
  resourceIdOf,
} from "@bulrush/convert";
import type { DatastoreWriter } from "@bulrush/datastore";
import {
  BUILT_IN_TIERS,
  CALICO_V3,
  errorAt,
  isCalicoKind,
  isObject,
  KIND_BY_KEY,
  KINDS,
  lookupKind,
  policyKeyOf,
  type Resource,
  sameValue,
} from "@bulrush/model";
import { overlapMessage, overlappingPools, poolCidr } from "@bulrush/analysis/lint";
import { listResources } from "./list-resources.ts";

/**
 * Returns an error for each pool that would overlap another, each policy whose tier would not exist, and each namespace
 * that would exceed `budget`, once the valid `manifests` are written. As in calicoctl, a conflict that is already stored
 * does not block an update. The check is not atomic with the writes.
 */
export async function findPoolConflicts(
  writer: DatastoreWriter,
  manifests: readonly ManifestResource[],
  budget: Budget | undefined,
  signal: AbortSignal,
): Promise<Problem[]> {
  return [
    ...(await poolConflicts(writer, manifests, signal)),
    ...(await tierConflicts(writer, manifests, signal)),
    // On Kubernetes, the webhook checks the budget, and the user may have no permission to list every kind.
    ...(writer.type === "kubernetes" ? [] : await budgetConflicts(writer, manifests, budget, signal)),
  ];
}

async function budgetConflicts(
  writer: DatastoreWriter,
  manifests: readonly ManifestResource[],
  budget: Budget | undefined,
  signal: AbortSignal,
): Promise<Problem[]> {
  const types = KINDS.filter(({ listedAs }) => isCharged(listedAs));
  const charged = manifests.filter(({ resource }) =>
    types.some((t) => t === lookupKind(resource.apiVersion, resource.kind)),
  );
  if (charged.length === 0) return [];
  const written = new Map(charged.map((entry) => [entry.resource.metadata.namespace ?? "", entry]));
  const all = await listResources(writer, types, undefined, signal, true, new Set());
  const stored = all.filter(({ metadata }) => written.has(metadata.namespace ?? ""));
  const before = convertResources(stored, { budget }).ledger;
  // Of two resources with the same key, the first counts.
  const after = convertResources([...charged, ...stored], { budget }).ledger;
  return [...written].flatMap(([namespace, { resource, source }]) =>
    excessIssues(namespace, before.usageOf(namespace), after.usageOf(namespace), after.budget).map((issue) =>
      problemOf(resourceIdOf(resource), issue, source),
    ),
  );
}

function conflict({ resource, source }: ManifestResource, field: string, message: string): Problem {
  return problemOf(resourceIdOf(resource), errorAt(["spec", field], message), source);
}

async function poolConflicts(
  writer: DatastoreWriter,
  manifests: readonly ManifestResource[],
  signal: AbortSignal,
): Promise<Problem[]> {
  const written = manifests.filter(({ resource }) => resource.kind === "IPPool");
  if (written.length === 0) return [];
  const stored = await listResources(writer, [KIND_BY_KEY.IPPool], undefined, signal, false, new Set());
  const pools = new Map<string, { readonly resource: Resource; readonly changed?: ManifestResource }>(
    stored.map((resource) => [resource.metadata.name, { resource }]),
  );
  for (const entry of written) {
    const { resource } = entry;
    const before = pools.get(resource.metadata.name);
    if (before === undefined || !sameValue(poolCidr(before.resource), poolCidr(resource)))
      pools.set(resource.metadata.name, { resource, changed: entry });
  }
  return [...overlappingPools([...pools.values()])].flatMap(([inner, outer]) => {
    if (inner.entry.changed) return [conflict(inner.entry.changed, "cidr", overlapMessage(outer))];
    return outer.entry.changed ? [conflict(outer.entry.changed, "cidr", overlapMessage(inner))] : [];
  });
}

/** Returns the tier of a Calico policy. Other resources count as members of the default tier, which always exists. */
function tierOf(resource: Resource): string {
  const key = policyKeyOf(resource);
  const tier = key && isCalicoKind(key.kind) && isObject(resource.spec) ? resource.spec["tier"] : undefined;
  return typeof tier === "string" && tier !== "" ? tier : "default";
}

async function tierConflicts(
  writer: DatastoreWriter,
  manifests: readonly ManifestResource[],
  signal: AbortSignal,
): Promise<Problem[]> {
  const written = manifests.flatMap(({ resource }) => (resource.kind === "Tier" ? [resource.metadata.name] : []));
  const known = new Set([...Object.keys(BUILT_IN_TIERS), ...written]);
  const problems: Problem[] = [];
  for (const [name, policies] of Map.groupBy(manifests, ({ resource }) => tierOf(resource))) {
    const id = { apiVersion: CALICO_V3, kind: "Tier", namespace: "", name };
    if (known.has(name) || (await writer.get(id, signal)) !== undefined) continue;
    for (const policy of policies) {
      const stored = await writer.get(resourceIdOf(policy.resource), signal);
      if (stored === undefined || tierOf(stored.resource) !== name)
        problems.push(conflict(policy, "tier", `Tier "${name}" does not exist; create it or add it to the manifests`));
    }
  }
  return problems;
}
