/**
 * Calico's resources can be stored in two API groups, and a cluster may have the CRDs of both. Reading the wrong group
 * would remove every Calico policy, so all programs choose with this rule. See docs/reference/api-groups.md.
 */
import { CALICO_CRD_V1, CALICO_V3 } from "@bulrush/model";
import { DatastoreError } from "../../../api/errors.ts";
import type { CalicoGroupVersion } from "../kubernetes-config.ts";

/** What the API server says about one group, in a cluster that has both. */
export interface GroupFacts {
  /** The state of the group's ClusterInformation. */
  readonly state: "ready" | "locked" | "absent" | "unreadable";
  /** When the ClusterInformation was created, in Unix milliseconds. */
  readonly createdMs?: number;
  /** When the group was last recorded as the one in use, in Unix milliseconds. Infinity after Calico's migration. */
  readonly inUseSinceMs?: number;
  /** Known only if neither group has a ClusterInformation, or if there is a {@link lockedGroupInUse}. */
  readonly hasPolicies?: boolean;
  /** Why the state is `unreadable`. */
  readonly error?: DatastoreError;
}

export type BothGroups = Readonly<Record<CalicoGroupVersion, GroupFacts>>;

const GROUPS: readonly CalicoGroupVersion[] = [CALICO_CRD_V1, CALICO_V3];
export const SET_GROUP_REMEDY =
  "Set the chart value crds.apiGroup (CALICO_API_GROUP) to the group that holds the policies to enforce";

export function otherGroup(group: CalicoGroupVersion): CalicoGroupVersion {
  return group === CALICO_V3 ? CALICO_CRD_V1 : CALICO_V3;
}

/**
 * Chooses the group whose ClusterInformation is ready. Calico's migration locks the old group, copies its objects to the
 * locked new one, and unlocks only that.
 *
 * @param previous The group that this process has used so far.
 * @throws DatastoreError if the facts do not show which group is in use.
 */
export function chooseGroup(facts: BothGroups, previous: CalicoGroupVersion | undefined): CalicoGroupVersion {
  // A lock alone is no migration: the other group may have been initialized long ago, and never filled.
  const inUse = lockedGroupInUse(facts, previous);
  if (inUse !== undefined && facts[inUse].hasPolicies && facts[otherGroup(inUse)].hasPolicies === false) return inUse;
  if (previous !== undefined) {
    const isRetired = facts[previous].state === "locked" || facts[previous].state === "absent";
    const other = otherGroup(previous);
    return isRetired && facts[other].state === "ready" ? other : previous;
  }
  const ready = GROUPS.filter((group) => facts[group].state === "ready");
  if (ready.length > 1) return recordedGroup(facts);
  if (ready[0] !== undefined) return ready[0];

  const cause = facts[CALICO_CRD_V1].error ?? facts[CALICO_V3].error;
  if (cause !== undefined) {
    const message = `Cannot tell which of Calico's two API groups is in use: ${cause.message}. Allow that request, or set CALICO_API_GROUP`;
    throw new DatastoreError(message, { code: cause.code, cause });
  }
  // If both are locked, a migration is still copying from the first.
  const locked = GROUPS.find((group) => facts[group].state === "locked");
  if (locked !== undefined) return locked;

  const withPolicies = GROUPS.filter((group) => facts[group].hasPolicies);
  if (withPolicies.length > 1) {
    const message = `Both of Calico's API groups store policies, and neither is initialized. ${SET_GROUP_REMEDY}`;
    throw new DatastoreError(message, { code: "DATASTORE_BAD_CONFIG" });
  }
  return withPolicies[0] ?? CALICO_CRD_V1;
}

/** Returns the group in use if it is locked while the other is ready, and no move to the other has been recorded. */
export function lockedGroupInUse(
  facts: BothGroups,
  previous: CalicoGroupVersion | undefined,
): CalicoGroupVersion | undefined {
  const recorded = recordedGroup(facts);
  if (previous !== undefined && previous !== recorded) return undefined;
  const isLockedAlone = facts[recorded].state === "locked" && facts[otherGroup(recorded)].state === "ready";
  return isLockedAlone ? recorded : undefined;
}

/** Returns the group that was in use last. Without a record, it is the one that Calico reads. */
export function recordedGroup({ [CALICO_CRD_V1]: v1, [CALICO_V3]: v3 }: BothGroups): CalicoGroupVersion {
  if (v3.inUseSinceMs === undefined) return CALICO_CRD_V1;
  // Equal records mean that one ClusterInformation was copied from the other. The older one is the original.
  const isCopy = v1.inUseSinceMs === v3.inUseSinceMs;
  if (isCopy) return (v3.createdMs ?? 0) <= (v1.createdMs ?? 0) ? CALICO_V3 : CALICO_CRD_V1;
  return v3.inUseSinceMs > (v1.inUseSinceMs ?? 0) ? CALICO_V3 : CALICO_CRD_V1;
}
