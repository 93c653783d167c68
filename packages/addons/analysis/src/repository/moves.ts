/**
 * If a policy moves to another directory, a comparison that merges both directories shows no change. But the new
 * directory need not be deployed with the old one, or at all. This module finds the discovered builds and directories
 * that lose a policy while another gains one, under any name, in the same namespace.
 */
import { dirname } from "node:path";
import { isPolicy } from "./deployments.ts";
import { both, type Pair, type RenderedPair, resourcesOf, type ComparedSide } from "./pairs.ts";
import type { Part } from "./parts.ts";
import { definitionKey } from "./repository.ts";

interface PlacedPolicy {
  /** Identifies the policy and its owner. */
  readonly id: string;
  readonly namespace: string | undefined;
  readonly owner: string | undefined;
  readonly part: Part;
  readonly isInNewPart: boolean;
}

/** Describes the moves among the `changed` ones of `pairs`. */
export function movedPolicies(
  pairs: readonly Pair[],
  changed: readonly RenderedPair[],
): { readonly incomplete: readonly string[]; readonly notes: readonly string[] } {
  const discovered = changed.filter(({ part }) => part.root === undefined);
  const [before, after] = both((side) => discovered.flatMap((pair) => policiesOf(pair, side)));
  const gained = Map.groupBy(without(after, before), ({ namespace }) => namespace);
  const remainingOwners = new Set(pairs.map(({ parts: [, part] }) => part && ownerOf(part)));
  const incomplete = new Set<string>();
  const notes = new Set<string>();
  for (const { owner, part, namespace } of without(before, after)) {
    const targets = gained.get(namespace)?.filter((it) => it.owner !== owner) ?? [];
    const target = targets.find((it) => it.part.deployedIn) ?? targets[0];
    if (owner === undefined || target === undefined) continue;
    const from = part.tree.name(part.entry);
    const to = target.part.tree.name(target.part.entry);
    const message = `a policy left ${from} and one appeared in ${to}`;
    if (part.deployedIn && !target.part.deployedIn) {
      incomplete.add(`${message}, which Flux or Argo CD does not deploy`);
    } else if (remainingOwners.has(owner)) {
      const messages = target.isInNewPart && !target.part.deployedIn ? incomplete : notes;
      messages.add(`${message}, which may not be deployed with it`);
    }
  }
  return { incomplete: [...incomplete], notes: [...notes] };
}

function policiesOf(pair: RenderedPair, side: ComparedSide): readonly PlacedPolicy[] {
  const part = pair.parts[side] ?? pair.part;
  const owner = ownerOf(part);
  const isInNewPart = pair.parts[0] === undefined;
  return resourcesOf([pair], side)
    .filter(isPolicy)
    .map((it) => ({
      id: `${owner} ${definitionKey(it)}`,
      namespace: it.resource.metadata.namespace,
      owner,
      part,
      isInNewPart,
    }));
}

/** Plain files that no deployer names have no owner, because kubectl applies them wherever they are. */
function ownerOf({ type, tree, entry, deployedIn }: Part): string | undefined {
  if (type === "file") return deployedIn && tree.id(deployedIn);
  return tree.id(type === "command" ? entry : dirname(entry));
}

function without(policies: readonly PlacedPolicy[], others: readonly PlacedPolicy[]): readonly PlacedPolicy[] {
  const ids = new Set(others.map(({ id }) => id));
  return policies.filter(({ id }) => !ids.has(id));
}
