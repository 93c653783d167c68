import { canRollBack, checkRollback, confirmedVersion, toItem, withRollback } from "@bulrush/convert";
import { isEquivalent, needsUpdate, type StoredResource, withOthersMetadata } from "@bulrush/datastore";
import { formatIssue, isBlocking, isObject, policyKeyOf, type Resource } from "@bulrush/model";
import { inputError } from "../errors.ts";

/**
 * Returns what `apply` writes in place of `stored`. With a deadline (Unix milliseconds), a policy whose spec differs
 * from its last confirmed version returns to that version at the deadline.
 *
 * @throws CtlError CTL_INPUT if the change could not be reverted, or if the manifest's own annotations are not
 * admissible. The etcd and file datastores have no other admission control.
 */
export function withDeadline(
  resource: Resource,
  stored: StoredResource | undefined,
  deadlineMs: number | undefined,
): Resource {
  if (deadlineMs === undefined) {
    const issue = checkRollback(stored?.resource, resource, Date.now()).find(isBlocking);
    if (issue) throw inputError(formatIssue(issue));
    return resource;
  }
  if (!canRollBack(resource)) {
    // Staged policies are not enforced, and a new tier has no effect of its own.
    if (
      policyKeyOf(resource) ||
      (stored ? !needsUpdate(stored, withOthersMetadata(resource, stored)) : resource.kind === "Tier")
    )
      return resource;
    throw inputError("Only changes to policies can revert themselves; apply this one without --confirm-within");
  }
  const confirmed = stored && confirmedVersion(stored.resource);
  if (confirmed && isEquivalent({ ...resource, spec: confirmed.spec }, resource))
    return withRollback(resource, undefined);
  const previous = confirmed && (isObject(confirmed.spec) ? confirmed.spec : {});
  const written = withRollback(resource, { deadlineMs, ...(previous && { previous }) });
  const issue = toItem(written)?.issues?.find(
    ({ severity, path }) => severity === "error" && path[1] === "annotations",
  );
  if (issue) throw inputError(`Cannot keep the stored version for --confirm-within: ${issue.message}`);
  return written;
}
