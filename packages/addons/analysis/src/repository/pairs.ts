/** Matches the parts of two copies of a repository, and renders both versions of each. */
import { dirname, join } from "node:path";
import { compareCodePoints } from "@bulrush/base";
import type { Part } from "./parts.ts";
import { type RenderedPart, unrendered } from "./render.ts";
import type { RepositoryResource } from "./repository.ts";
import { holdsPolicy } from "./skipped.ts";
import type { Tree } from "./tree.ts";

/** 0 is the baseline, and 1 the proposed state. */
export type ComparedSide = 0 | 1;
/** The baseline's version of something, and the proposed one. */
export type Both<T> = readonly [T, T];

/** The two versions of a part. */
export interface Pair {
  /** The position of its path among the inputs. */
  readonly input: number;
  /** The proposed version, unless the change deletes the part. */
  readonly part: Part;
  readonly parts: Both<Part | undefined>;
}

export interface RenderedPair extends Pair {
  readonly results: Both<RenderedPart>;
}

export function both<T>(of: (side: ComparedSide) => T): Both<T> {
  return [of(0), of(1)];
}

/** Returns whether a changed file may reach a part. */
export function isTouched({ parts: [before, after] }: Pair): boolean {
  return before?.digest === undefined || before.digest !== after?.digest;
}

export function resourcesOf(pairs: readonly RenderedPair[], side: ComparedSide): readonly RepositoryResource[] {
  return pairs.flatMap(({ results }) => results[side].resources ?? []);
}

/** Returns the ID of the `Unit` that a part belongs to. */
export function unitOf({ input, part: { type, tree, entry, id, target } }: Pair): string {
  const isInDirectory = type === "file" && id !== "-";
  return isInDirectory ? `${input} ${tree.id(dirname(entry))} ${target}` : `${input} ${id}`;
}

export function hasObjects({ resources, foreign, skipped }: RenderedPart): boolean {
  return Boolean(resources?.length || foreign?.length || skipped?.length);
}

/** Renders both versions, or one if they are the same. Adds to `incomplete` if the change breaks the part. */
export async function renderPair(pair: Pair, incomplete: string[]): Promise<RenderedPair> {
  const after = await pair.parts[1]?.render();
  if (!isTouched(pair)) return { ...pair, results: both(() => after ?? {}) };
  const before = await pair.parts[0]?.render();
  return { ...pair, results: reconcile(pair, before, after, incomplete) };
}

/** Pairs the parts of two copies. Adds to `incomplete` if it cannot tell whether a changed part is deployed. */
export function pairParts(input: number, sides: Both<readonly Part[]>, incomplete: string[]): readonly Pair[] {
  const [before, after] = both((side) => new Map(sides[side].map((part) => [part.id, part])));
  const includers = both((side) => partsByIncludedFile(sides[side]));
  const latestVersions = new Map([...before, ...after]);
  // Later definitions win, so a file that only the baseline has must keep its place.
  const sortKey = ({ type, tree, entry }: Part): string => (type === "file" ? tree.id(entry) : "");
  const sorted = [...latestVersions.values()].sort((a, b) => compareCodePoints(sortKey(a), sortKey(b)));
  return sorted.flatMap((part) => {
    const { id, tree, entry, type } = part;
    const pair: Pair = { input, part, parts: [before.get(id), after.get(id)] };
    if (before.has(id) && after.has(id)) return pair;

    // The copy that lacks this part may still have its file, as an input of another part.
    const otherSide = before.has(id) ? 1 : 0;
    const includer = includers[otherSide].get(tree.id(entry));
    if (includer === undefined) return pair;
    if (type === "unused") return [];
    const hasSameEntry = includer.tree.id(includer.entry) === tree.id(entry);
    if (hasSameEntry || part.isNamed) return pair;
    if (hasEditedPolicies(part, includer.tree)) {
      const includerName = includer.tree.name(includer.entry);
      incomplete.push(`the policies of ${tree.name(entry)} changed, and so did whether ${includerName} includes them`);
    }
    // A base that an overlay drops must not stay deployed by itself.
    const isIncluderOnBothSides = before.has(includer.id) && after.has(includer.id);
    return isIncluderOnBothSides ? [] : pair;
  });
}

/** Returns the last deployed part that includes each file, by the file's relative path. */
function partsByIncludedFile(parts: readonly Part[]): ReadonlyMap<string, Part> {
  const includers = new Map<string, Part>();
  for (const part of parts) {
    if (part.type === "unused" || part.type === "command") continue;
    for (const file of part.files) includers.set(part.tree.id(file), part);
  }
  return includers;
}

/** Returns whether one of a part's files has a policy and differs in the other copy. */
function hasEditedPolicies({ tree, files }: Part, otherTree: Tree): boolean {
  return files.some((file) => {
    if (!holdsPolicy(tree.text(file))) return false;
    const otherFile = join(otherTree.root, tree.id(file));
    return tree.digest(file) !== otherTree.digest(otherFile);
  });
}

/** If only one version of a part renders, uses its resources for both, so that they do not appear as added or deleted. */
function reconcile(
  { part }: Pair,
  before: RenderedPart | undefined,
  after: RenderedPart | undefined,
  incomplete: string[],
): Both<RenderedPart> {
  // The defaults of a chart need not be complete if it has environments.
  const isDefaults = part.environment === "";
  if (isDefaults && [before, after].every((it) => it === undefined || it.failure)) return [{}, {}];
  if (before === undefined || after === undefined) return [before ?? {}, after ?? {}];
  const newlyMissingValue = isDefaults || before.missing ? undefined : after.missing;
  // A shell pipeline has the exit status of its last command, so empty output may be the only sign of a failure.
  const hasLostOutput = part.type === "command" && hasObjects(before) && !hasObjects(after);
  const outputFailure = hasLostOutput ? "it printed no objects" : undefined;
  const failure = after.failure ?? newlyMissingValue ?? outputFailure;
  if (failure && !before.failure && !before.isOther) {
    const name = after.built ?? after.skipped?.[0]?.path ?? part.tree.name(part.entry);
    incomplete.push(`${name} no longer renders: ${failure}`);
    const { built: _, ...kept } = before;
    return [before, { ...kept, problems: after.problems ?? [] }];
  }
  if (!before.failure || after.built === undefined) return [before, after];
  // The change repairs the part, so the resources of its baseline are unknown.
  const { resources = [] } = after;
  const path = join(part.tree.root, before.skipped?.[0]?.id ?? "");
  const skipped = unrendered(part.tree, path, part.files, "failed", `in the baseline, ${before.failure}`);
  return [
    { ...before, resources },
    { ...skipped, resources },
  ];
}
