/** Finds the parts of a change to a repository that the comparison of its two states does not cover. */
import type { Repository, RepositoryResource } from "@bulrush/analysis/repository";
import { policyKeyOf } from "@bulrush/model";

const RENDER_ADVICE = "pass the output of helm template or kustomize build instead";

/**
 * Returns one message for each reason why a change may affect connections that the comparison does not show.
 *
 * @param prune Whether `applied` replaces `baseline`, so that what it lacks is deleted.
 */
export function omissions(baseline: Repository, applied: Repository, removed: Repository, prune: boolean): string[] {
  /** Returns the items that the change adds, edits or deletes. An item without a key always counts. */
  const changed = <T>(itemsOf: (input: Repository) => readonly T[], keyOf: (item: T) => string | undefined): T[] => [
    ...without(itemsOf(applied), itemsOf(baseline), keyOf),
    ...(prune ? without(itemsOf(baseline), itemsOf(applied), keyOf) : []),
    ...itemsOf(removed),
  ];
  const skipped = changed(
    (input) => input.skipped,
    ({ digest }) => digest,
  );
  const definitions = changed(definitionsOf, contentOf);
  const messages = skipped
    .slice(0, 1)
    .map(({ path }) => `a change in ${path} may be missing, because it was skipped: ${RENDER_ADVICE}`);
  // A resource that the baseline already has can still be new to one of the deployments in it.
  if (definitions.length === 0 && definitionsOf(baseline).length === definitionsOf(applied).length) return messages;

  const inputs = [baseline, applied];
  const [unread] = inputs.flatMap(({ skippedPolicies }) => skippedPolicies);
  if (unread !== undefined && skipped.length === 0)
    messages.push(`the policies in ${unread} were skipped: ${RENDER_ADVICE}`);
  // Overlays that deploy the same objects are merged, so that a policy of one can hide a change to another.
  const alternatives = new Set(inputs.flatMap((input) => input.alternatives));
  const isCopy = ({ resource }: RepositoryResource): boolean =>
    resource.kind === "Pod" || policyKeyOf(resource) !== undefined;
  const unused = definitions.find((entry) => alternatives.has(entry)) ?? [...alternatives].find(isCopy);
  if (unused !== undefined) {
    const { resource, workload, source } = unused;
    messages.push(
      `${workload?.kind ?? resource.kind} ${resource.metadata.name} is defined again in ${source.file}, so several deployments were merged: pass one directory`,
    );
  }
  return messages;
}

function definitionsOf({ resources, alternatives }: Repository): readonly RepositoryResource[] {
  return [...resources, ...alternatives];
}

function contentOf({ resource }: RepositoryResource): string {
  return JSON.stringify(resource);
}

/** Returns the items that remain after each of `others` has cancelled one item with the same key. */
function without<T>(items: readonly T[], others: readonly T[], keyOf: (item: T) => string | undefined): T[] {
  const unmatched = Map.groupBy(others, keyOf);
  unmatched.delete(undefined);
  return items.filter((item) => unmatched.get(keyOf(item))?.pop() === undefined);
}
