/** Collects what the parts that a change touches have skipped, so that the two copies can be checked for a difference. */
import { join } from "node:path";
import { isPolicy } from "./deployments.ts";
import { type Both, both, type Pair, type RenderedPair, resourcesOf, type Side, unitOf } from "./pairs.ts";
import { type Listing, NO_INPUTS } from "./parts.ts";
import { combineInputs, repositoryOf, type ScopedPart } from "./read.ts";
import type { Repository, RepositoryResource } from "./repository.ts";

/** Returns whether two versions of a part can lead to different verdicts. */
export type Differs = (...versions: Both<readonly RepositoryResource[]>) => boolean;

/** Returns the two versions of a repository that has only the `touched` ones of `pairs`. */
export function touchedRepositories(
  listings: readonly Both<Listing | undefined>[],
  pairs: readonly Pair[],
  touched: readonly RenderedPair[],
  differs: Differs,
): Both<Repository> {
  const units = both((side) => new Set(pairs.filter(({ parts }) => parts[side]).map(unitOf)));
  const policies = both((side) => Map.groupBy(resourcesOf(touched, side).filter(isPolicy), (it) => it.source.file));

  const describe = (pair: RenderedPair, side: Side): ScopedPart => {
    const trees = both((it) => listings[pair.input]?.[it]?.parts[0]?.tree);
    const isEdited = (id: string): boolean => {
      const [before, after] = trees.map((tree) => tree?.digest(join(tree.root, id)));
      return before !== after;
    };
    const nameOf = (id: string, at: Side): string => {
      const tree = trees[at] ?? pair.part.tree;
      return tree.name(join(tree.root, id));
    };
    // A change that shows in a template's policies is evaluated. So is a new environment that leaves them disabled.
    const mayHideChange = (template: string): boolean => {
      if (!isDisabled(touched, template, side)) return false;
      const outputs = both((at) => policies[at].get(nameOf(template, at)) ?? []);
      return pair.parts.every(Boolean) ? !differs(...outputs) : isEdited(template) && outputs[side].length === 0;
    };
    const rendered = pair.results[side];
    const skipped = rendered.skipped?.filter(({ reason, id }) => reason !== "disabled" || mayHideChange(id)) ?? [];
    const files = pair.parts.flatMap((part) => part?.files.map((file) => part.tree.id(file)) ?? []);
    const edited = files.filter(isEdited).map((id) => nameOf(id, side));
    const scope = unitOf(pair);
    const isOnBothSides = units[0].has(scope) && units[1].has(scope);
    // A new build may be one that nothing deploys, so only the end of the old one shows that its objects were moved.
    const mayHaveMoved = !isOnBothSides && (side === 0 || pair.part.type === "file");
    return { ...rendered, skipped, scope, mayHaveMoved, edited };
  };

  const inputs = combineInputs(listings.map((sides) => sides.map((it) => it?.inputs ?? NO_INPUTS)));
  return both((side) => {
    const parts = touched.map((pair) => [describe(pair, side)]);
    return repositoryOf(parts, inputs);
  });
}

/** Returns whether none of the parts yields all of a template, given its relative path. */
export function isDisabled(pairs: readonly RenderedPair[], template: string, side: Side): boolean {
  return !pairs.some(({ parts, results }) => {
    const part = parts[side];
    const { built, skipped = [] } = results[side];
    if (part === undefined || built === undefined) return false;
    return part.files.includes(join(part.tree.root, template)) && !skipped.some(({ id }) => id === template);
  });
}
