/** Matches the parts of two copies of a repository, and renders both versions of each. */
import { dirname, join } from "node:path";
import { compareCodePoints } from "@bulrush/base";
import type { Part } from "./parts.ts";
import { type Rendered, unrendered } from "./render.ts";
import type { RepositoryResource } from "./repository.ts";
import { holdsPolicy } from "./skipped.ts";

/** 0 is the baseline, and 1 the proposed state. */
export type Side = 0 | 1;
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
  readonly results: Both<Rendered>;
}

export function both<T>(of: (side: Side) => T): Both<T> {
  return [of(0), of(1)];
}

/** Returns whether a changed file may reach a part. */
export function isTouched({ parts: [before, after] }: Pair): boolean {
  return before?.digest === undefined || before.digest !== after?.digest;
}

export function resourcesOf(pairs: readonly RenderedPair[], side: Side): readonly RepositoryResource[] {
  return pairs.flatMap(({ results }) => results[side].resources ?? []);
}

/** Returns the ID of the `Unit` that a part belongs to. */
export function unitOf({ input, part: { type, tree, entry, id, target } }: Pair): string {
  const isInDirectory = type === "file" && id !== "-";
  return isInDirectory ? `${input} ${tree.id(dirname(entry))} ${target}` : `${input} ${id}`;
}

export function hasObjects({ resources, foreign, skipped }: Rendered): boolean {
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
  const [before, after] = sides.map((parts) => new Map(parts.map((part) => [part.id, part])));
  const users = sides.map((parts) => {
    const used = parts.filter(({ type }) => type !== "unused" && type !== "command");
    return new Map(used.flatMap((part) => part.files.map((it) => [part.tree.id(it), part] as const)));
  });
  // Later definitions win, so a file that only the baseline has must keep its place.
  const order = ({ type, tree, entry }: Part): string => (type === "file" ? tree.id(entry) : "");
  const all = [...new Map([...(before ?? []), ...(after ?? [])]).values()].sort((a, b) =>
    compareCodePoints(order(a), order(b)),
  );
  return all.flatMap((part) => {
    const parts = [before?.get(part.id), after?.get(part.id)] as const;
    const { tree, entry, type } = part;
    const user = parts[0] && parts[1] ? undefined : users[parts[0] ? 1 : 0]?.get(tree.id(entry));
    if (user === undefined) return { input, part, parts };
    // On the other side, a part includes this one. A base that an overlay drops must not stay deployed by itself.
    if (type === "unused") return [];
    if (user.tree.id(user.entry) === tree.id(entry) || part.isNamed) return { input, part, parts };
    const isEdited = part.files.some(
      (file) =>
        holdsPolicy(tree.text(file)) && tree.digest(file) !== user.tree.digest(join(user.tree.root, tree.id(file))),
    );
    if (isEdited)
      incomplete.push(
        `the policies of ${tree.name(entry)} changed, and so did whether ${user.tree.name(user.entry)} includes them`,
      );
    return before?.has(user.id) && after?.has(user.id) ? [] : { input, part, parts };
  });
}

/** If only one version of a part renders, uses its resources for both, so that they do not appear as added or deleted. */
function reconcile(
  { part }: Pair,
  before: Rendered | undefined,
  after: Rendered | undefined,
  incomplete: string[],
): Both<Rendered> {
  // The defaults of a chart need not be complete if it has environments.
  const isDefaults = part.environment === "";
  if (isDefaults && [before, after].every((it) => it === undefined || it.failure)) return [{}, {}];
  if (before === undefined || after === undefined) return [before ?? {}, after ?? {}];
  // A pipeline has the exit status of its last command.
  const silence = part.type === "command" && hasObjects(before) && !hasObjects(after) && "it printed no objects";
  const failure = after.failure ?? (isDefaults || before.missing ? undefined : after.missing) ?? silence;
  if (failure && !before.failure && !before.isOther) {
    const name = after.built ?? after.skipped?.[0]?.path ?? part.tree.name(part.entry);
    incomplete.push(`${name} no longer renders: ${failure}`);
    const { built: _, ...kept } = before;
    return [before, { ...kept, problems: after.problems ?? [] }];
  }
  if (!before.failure || after.built === undefined) return [before, after];
  const { resources = [] } = after;
  const path = join(part.tree.root, before.skipped?.[0]?.id ?? "");
  const skipped = unrendered(part.tree, path, part.files, "failed", `in the baseline, ${before.failure}`);
  return [
    { ...before, resources },
    { ...skipped, resources },
  ];
}
