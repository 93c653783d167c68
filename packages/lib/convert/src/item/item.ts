import type { DatastoreKind, Issue, Resource, Update } from "@bulrush/model";

/** Identifies a datastore item. `namespace` is empty for cluster-scoped kinds. */
export interface ItemKey extends ItemSubject {
  readonly kind: DatastoreKind;
}

/** Identifies the resource from which an item was converted, such as the Pod of a WorkloadEndpoint. */
export interface ItemSubject {
  readonly kind: string;
  readonly namespace: string;
  readonly name: string;
}

/** A stored resource after validation, in its v3 form. */
export interface ConvertedItem extends ItemKey {
  /**
   * The v3 resource. After a blocking validation error, this is the fail-closed fallback, or undefined if there is
   * none.
   */
  readonly value: Resource | undefined;
  readonly issues?: readonly Issue[];
  /** Set if `value` is an earlier, valid version from the same file. `issues` are those of the current version. */
  readonly isLastGood?: true;
  /** Facts that the item's updates carry. They are not in `value`, so that their changes wake no agent. */
  readonly facts?: Pick<Update, "finalAddresses" | "isUnreachable" | "readyNodes">;
  /** The source resource to name in problem reports. Defaults to the item's own key. */
  readonly subject?: ItemSubject;
}

/** The code of the error for an object that does not fit its namespace's budget, or exceeds a limit on one object. */
export const OVER_BUDGET = "over-budget";

export function isOverBudget({ code }: Issue): boolean {
  return code === OVER_BUDGET;
}

/** Returns a string that identifies an item within its kind. */
export function itemId({ namespace, name }: ItemKey): string {
  // join() copies its inputs into one flat string. A template literal would keep the input strings in memory.
  return namespace === "" ? name : [namespace, name].join("/");
}
