/** The API server stores a policy in either group, but only one is enforced. This module says so, and finds such policies. */
import { hasCode } from "@bulrush/base";
import { docsLink } from "@bulrush/base/docs";
import type { Problem } from "@bulrush/convert";
import { type KubeTransport, listPages } from "@bulrush/kube";
import { KIND_BY_KEY, type Resource } from "@bulrush/model";
import type { CalicoGroupVersion } from "../kubernetes-config.ts";
import { otherGroup } from "./choose-group.ts";
import type { GroupChoice } from "./detect-group.ts";

/** The kinds that would allow traffic if they were silently ignored. */
export const ENFORCED_KINDS = [
  "GlobalNetworkPolicy",
  "NetworkPolicy",
  "GlobalNetworkSet",
  "NetworkSet",
  "HostEndpoint",
] as const;
/** Objects of one kind that are reported in the unused API group. The scan of that kind then stops. */
const MAX_PROBLEMS_PER_KIND = 100;

/** Returns the group whose objects will never be enforced. While the group in use is locked, the other may be next. */
export function unusedGroup({ group, both }: GroupChoice): CalicoGroupVersion | undefined {
  if (group === undefined || both?.[group].state !== "ready") return undefined;
  const other = otherGroup(group);
  return both[other].state === "unreadable" ? undefined : other;
}

/** Explains why an object in the unused group is not enforced, with the remedy. */
export function notEnforcedMessage(unused: CalicoGroupVersion): string {
  const used = otherGroup(unused);
  return (
    `Objects in ${unused} are not enforced, because this cluster uses ${used}. Change apiVersion to ${used}, ` +
    `or move the cluster with the chart value crds.apiGroup: see ${docsLink("reference/api-groups.md")}`
  );
}

/**
 * Returns the problems of the unused group, and the number of objects that were read to find them.
 *
 * @throws KubeError if a list fails.
 */
export async function scanUnusedGroup(
  transport: KubeTransport,
  choice: GroupChoice,
  signal: AbortSignal,
): Promise<{ readonly problems: readonly Problem[]; readonly scanned: number }> {
  const unused = unusedGroup(choice);
  if (unused === undefined || choice.both === undefined) return { problems: [], scanned: 0 };
  const { state } = choice.both[unused];
  const problems = state === "ready" ? [ambiguity(unused)] : [];
  // A migration leaves the originals of its copies in the locked group.
  const copiedUntilMs = state === "locked" ? (choice.both[otherGroup(unused)].createdMs ?? 0) : 0;
  const message = notEnforcedMessage(unused);
  let scanned = 0;
  for (const kind of ENFORCED_KINDS) {
    const collection = { apiVersion: unused, plural: KIND_BY_KEY[kind].plural, isMetadataOnly: true };
    // With its group, the object is not mistaken for an enforced one of the same name.
    const qualifiedKind = `${kind}.${unused.split("/")[0]}`;
    const limit = problems.length + MAX_PROBLEMS_PER_KIND;
    try {
      for await (const { objects } of listPages(transport, collection, { signal })) {
        scanned += objects.length;
        for (const { metadata } of objects as Resource[]) {
          const { name, namespace = "", creationTimestamp } = metadata;
          if (problems.length < limit && Date.parse(creationTimestamp ?? "") > copiedUntilMs)
            problems.push({ severity: "error", kind: qualifiedKind, namespace, name, message });
        }
        if (problems.length >= limit) break;
      }
    } catch (error) {
      if (!hasCode(error, "KUBE_NOT_FOUND")) throw error;
    }
  }
  return { problems, scanned };
}

function ambiguity(unused: CalicoGroupVersion): Problem {
  const name = unused.split("/")[0];
  const message =
    `The API group is ambiguous, because both have a ready ClusterInformation. Bulrush keeps using ${otherGroup(unused)}. ` +
    `If that is right, run kubectl delete clusterinformations.${name} default`;
  return { severity: "warning", kind: `ClusterInformation.${name}`, name: "default", message };
}
