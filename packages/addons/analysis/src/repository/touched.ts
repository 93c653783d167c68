/**
 * A change to an input that is not evaluated, such as a disabled template, can still affect a policy. This module
 * collects the skipped inputs of the parts that a change touches, so that their two versions can be compared.
 */
import { join } from "node:path";
import { isPolicy } from "./deployments.ts";
import { type Both, both, type Pair, type RenderedPair, resourcesOf, type ComparedSide, unitOf } from "./pairs.ts";
import { type PartListing, NO_INPUTS } from "./parts.ts";
import { combineInputs, repositoryOf, type ScopedPart } from "./read.ts";
import type { Repository, RepositoryResource } from "./repository.ts";
import type { Tree } from "./tree.ts";

/** Returns whether two versions of a part can lead to different verdicts. */
export type Differs = (...versions: Both<readonly RepositoryResource[]>) => boolean;

interface ChangeContext {
  readonly listings: readonly Both<PartListing | undefined>[];
  readonly touched: readonly RenderedPair[];
  readonly differs: Differs;
  /** The IDs of all units, touched or not. */
  readonly unitIds: Both<ReadonlySet<string>>;
  /** The policies of the touched parts, by the name of their source file. */
  readonly policiesByFile: Both<ReadonlyMap<string, readonly RepositoryResource[]>>;
}

/** Returns both versions of a repository that consists of only the `touched` subset of `pairs`. */
export function touchedRepositories(
  listings: readonly Both<PartListing | undefined>[],
  pairs: readonly Pair[],
  touched: readonly RenderedPair[],
  differs: Differs,
): Both<Repository> {
  const unitIds = both((side) => {
    const present = pairs.filter(({ parts }) => parts[side]);
    return new Set(present.map(unitOf));
  });
  const policiesByFile = both((side) => {
    const policies = resourcesOf(touched, side).filter(isPolicy);
    return Map.groupBy(policies, ({ source }) => source.file);
  });
  const context = { listings, touched, differs, unitIds, policiesByFile };
  const inputsOfCopies = listings.map((copies) => copies.map((listing) => listing?.inputs ?? NO_INPUTS));
  const inputs = combineInputs(inputsOfCopies);
  return both((side) => {
    const parts = touched.map((pair) => [scopedPartOf(context, pair, side)]);
    return repositoryOf(parts, inputs);
  });
}

function scopedPartOf(context: ChangeContext, pair: RenderedPair, side: ComparedSide): ScopedPart {
  const rendered = pair.results[side];
  const skipped = (rendered.skipped ?? []).filter(
    ({ reason, id }) => reason !== "disabled" || mayHideChange(context, pair, id, side),
  );
  const paths = pair.parts.flatMap((part) => part?.files.map((file) => part.tree.id(file)) ?? []);
  const editedPaths = paths.filter((path) => isEdited(context, pair, path));
  const edited = editedPaths.map((path) => fileNameOf(context, pair, path, side));
  const scope = unitOf(pair);
  const isOnBothSides = context.unitIds.every((ids) => ids.has(scope));
  // A new build may be one that nothing deploys, so only the removal of the old one shows that its objects were moved.
  const mayHaveMoved = !isOnBothSides && (side === 0 || pair.part.type === "file");
  return { ...rendered, skipped, scope, mayHaveMoved, edited };
}

/** Returns whether a change may affect the disabled text of a template without showing in its rendered policies. */
function mayHideChange(context: ChangeContext, pair: RenderedPair, template: string, side: ComparedSide): boolean {
  if (!isDisabled(context.touched, pair.input, template, side)) return false;
  const outputs = both((copy) => {
    const file = fileNameOf(context, pair, template, copy);
    return context.policiesByFile[copy].get(file) ?? [];
  });
  const isOnBothSides = pair.parts.every(Boolean);
  if (isOnBothSides) return !context.differs(...outputs);
  // A new environment that leaves an unchanged template disabled hides nothing.
  return isEdited(context, pair, template) && outputs[side].length === 0;
}

/** Returns whether the file at a relative path differs between the two copies. */
function isEdited(context: ChangeContext, pair: Pair, path: string): boolean {
  const [before, after] = both((side) => {
    const tree = treeOf(context, pair, side);
    return tree?.digest(join(tree.root, path));
  });
  return before !== after;
}

/** Returns a relative path in one copy as the user would type it. */
function fileNameOf(context: ChangeContext, pair: Pair, path: string, side: ComparedSide): string {
  const tree = treeOf(context, pair, side) ?? pair.part.tree;
  return tree.name(join(tree.root, path));
}

function treeOf({ listings }: ChangeContext, { input }: Pair, side: ComparedSide): Tree | undefined {
  const listing = listings[input]?.[side];
  return listing?.parts[0]?.tree;
}

/** Returns whether no part renders a template in full, given the template's path relative to an input. */
export function isDisabled(
  pairs: readonly RenderedPair[],
  input: number,
  template: string,
  side: ComparedSide,
): boolean {
  const tree = pairs.find((pair) => pair.input === input && pair.parts[side])?.parts[side]?.tree;
  if (tree === undefined) return true;
  const file = join(tree.root, template);
  return !pairs.some(({ parts, results }) => {
    const part = parts[side];
    const { built, skipped = [] } = results[side];
    if (part === undefined || built === undefined) return false;
    return part.files.includes(file) && !skipped.some(({ id }) => id === part.tree.id(file));
  });
}
