/**
 * Reads two copies of a repository, and does only the work that their difference needs:
 *
 *     list the parts of both → render those that a changed file reaches → does a resource differ?
 *                                        no: done ─┘   yes: render the others once, and choose the deployments
 */
import { dirname, join } from "node:path";
import { compareCodePoints } from "@bulrush/base";
import { isDirectory } from "@bulrush/datastore/manifests";
import pMap from "p-map";
import { listRuns, type RenderCommand } from "./command.ts";
import { renderContext } from "./context.ts";
import { deploymentsOf, isPolicy, redefinitions, type Unit } from "./deployments.ts";
import { haveSameInputs, type Listing, listParts, NO_INPUTS, type Part } from "./parts.ts";
import { combineInputs, RENDERING, repositoryOf } from "./read.ts";
import { type Rendered, unrendered } from "./render.ts";
import { formatNames, keyOf, type Repository, type RepositoryOptions, type RepositoryResource } from "./repository.ts";
import { holdsPolicy, nameOf, reasonOf } from "./skipped.ts";
import { isWithin, Tree } from "./tree.ts";

/** The baseline's version of something, and the proposed one. */
type Both<T> = readonly [T, T];

export interface ChangeOptions extends RepositoryOptions {
  /** Replaces the reading of files, kustomizations and charts. The paths must then be pairs of directories. */
  readonly render?: RenderCommand | undefined;
  /** Returns whether two versions of a part can lead to different verdicts. */
  differs(...versions: Both<readonly RepositoryResource[]>): boolean;
  /** Whether to return a deployment even if nothing differs. */
  readonly needsState: boolean;
  /** Whether to render every part if a resource differs, however large the repository is. */
  readonly isExhaustive: boolean;
  onProgress(done: number, total: number): void;
}

export interface RepositoryChange {
  /** The parts that a changed file reaches. */
  readonly touched: Both<Repository>;
  /** Whether neither copy has anything that could be compared. */
  readonly isEmpty: boolean;
  /** The error of the render command, if it failed in every run in both copies. */
  readonly commandFailure: string | undefined;
  /** The reasons why the change cannot be evaluated, apart from the skipped inputs in `touched`. */
  readonly incomplete: readonly string[];
  /** Notes on other changed inputs that were not rendered. */
  readonly notRendered: readonly string[];
  /** The parts that have policies and could not be rendered, and the policies of other projects that were seen. */
  readonly unrendered: readonly string[];
  readonly foreignPolicies: readonly string[];
  readonly changesPolicy: boolean;
  /** The number of parts that were left out, because a search of their text found nothing that the change affects. */
  readonly left: number;
  /** The states to compare. Empty if no resource differs. See `Deployment` for `isOptional`. */
  readonly deployments: Iterable<{ readonly name: string; readonly isOptional: boolean; read(): Both<Repository> }>;
}

/** The two versions of a part. `part` is the proposed one, unless the change deletes it. */
interface Pair {
  readonly input: number;
  readonly part: Part;
  readonly parts: Both<Part | undefined>;
}

/**
 * Reads a change, given the paths of the baseline and of the proposed state, which are paired by position.
 *
 * @throws DatastoreError DATASTORE_NOT_FOUND if a path does not exist, or DATASTORE_FAILED if it cannot be accessed.
 */
export async function readChange(paths: Both<readonly string[]>, options: ChangeOptions): Promise<RepositoryChange> {
  const cache = new Map<string, unknown>();
  const count = Math.max(paths[0].length, paths[1].length);
  const listings: (readonly (Listing | undefined)[])[] = [];
  const incomplete: string[] = [];
  for (let i = 0; i < count; i++) {
    const both = [paths[0][i], paths[1][i]];
    const treeOf = (side: 0 | 1): Tree => Tree.of(both[side] ?? "", i, options, cache);
    const areDirectories = await pMap(both, async (path = "-") => path !== "-" && isDirectory(path));
    const mayStop = areDirectories.every(Boolean) && count === 1 && !options.needsState;
    const link = areDirectories.every(Boolean) && findLinkBetween(treeOf(0), treeOf(1));
    if (link) incomplete.push(`the baseline's ${link} is a link into the proposed files`);
    if (options.render) listings.push(listRuns([treeOf(0), treeOf(1)], options.render));
    else if (!mayStop || !haveSameInputs(treeOf(0), treeOf(1)))
      listings.push(await pMap(both, (path) => (path === undefined ? path : listParts(path, i, options, cache))));
  }
  const pairs = listings.flatMap(([before, after], input) =>
    pairParts(input, [before?.parts ?? [], after?.parts ?? []], incomplete),
  );

  const results = new Map<Pair, Both<Rendered>>();
  const isSame = ({ parts: [before, after] }: Pair): boolean =>
    before?.digest !== undefined && before.digest === after?.digest;
  const render = (some: readonly Pair[]): Promise<unknown> => {
    const total = results.size + some.length;
    const renderPair = async (pair: Pair): Promise<void> => {
      options.onProgress(results.size, total);
      const after = await pair.parts[1]?.render();
      results.set(
        pair,
        isSame(pair) ? [after ?? {}, after ?? {}] : reconcile(pair, await pair.parts[0]?.render(), after, incomplete),
      );
    };
    return pMap(some, renderPair, RENDERING);
  };
  const resultOf = (pair: Pair): Both<Rendered> => results.get(pair) ?? [{}, {}];
  const resourcesOf = (some: readonly Pair[], side: 0 | 1) => some.flatMap((it) => resultOf(it)[side].resources ?? []);
  const both = <T>(of: (side: 0 | 1) => T): Both<T> => [of(0), of(1)];

  const reached = pairs.filter((pair) => !isSame(pair));
  await render(reached);
  const inputs = combineInputs(listings.map((sides) => sides.map((it) => it?.inputs ?? NO_INPUTS)));
  /** Returns whether no part that has been rendered so far yields all of a template. */
  const isDisabled = (id: string, side: 0 | 1): boolean =>
    [...results].every(
      ([{ parts }, { [side]: it }]) =>
        it.built === undefined ||
        it.skipped?.some((skip) => skip.id === id) ||
        !parts[side]?.files.some((file) => parts[side]?.tree.id(file) === id),
    );
  const unitsOn = both((side) => new Set(pairs.filter(({ parts }) => parts[side]).map(unitOf)));
  const touchedPart = (pair: Pair, side: 0 | 1) => {
    const rendered = resultOf(pair)[side];
    const [old, next] = both((it) => listings[pair.input]?.[it]?.parts[0]?.tree);
    const isEdited = (id: string): boolean =>
      !old || !next || old.digest(join(old.root, id)) !== next.digest(join(next.root, id));
    const outputOf = (id: string, at: 0 | 1) => {
      const tree = at === 0 ? old : next;
      return resourcesOf(reached, at).filter(
        (it) => isPolicy(it) && it.source.file === tree?.name(join(tree.root, id)),
      );
    };
    // A change that shows in a template's policies is evaluated. So is a new environment that leaves them disabled.
    const counts = (id: string): boolean =>
      pair.parts.every(Boolean)
        ? isDisabled(id, side) && !options.differs(outputOf(id, 0), outputOf(id, 1))
        : isDisabled(id, side) && isEdited(id) && outputOf(id, side).length === 0;
    const skipped = rendered.skipped?.filter(({ reason, id }) => reason !== "disabled" || counts(id)) ?? [];
    const ids = pair.parts.flatMap((part) => part?.files.map((file) => part.tree.id(file)) ?? []);
    const { tree } = pair.parts[side] ?? pair.part;
    const edited = ids.filter(isEdited).map((id) => tree.name(join(tree.root, id)));
    // A new build may be one that nothing deploys, so only the end of the old one shows that its objects were moved.
    const mayHaveMoved = !unitsOn[side ? 0 : 1].has(unitOf(pair)) && (side === 0 || pair.part.type === "file");
    return [{ ...rendered, skipped, scope: unitOf(pair), mayHaveMoved, edited }];
  };
  const touched = both((side) =>
    repositoryOf(
      reached.map((pair) => touchedPart(pair, side)),
      inputs,
    ),
  );
  const changed = reached.filter((pair) => options.differs(...both((side) => resourcesOf([pair], side))));
  const needsAll = changed.length > 0 || options.needsState;
  const unchanged = pairs.filter((pair) => needsAll && isSame(pair) && pair.part.type !== "unused");
  const renderParts = async (parts: readonly Part[]): Promise<readonly RepositoryResource[]> => {
    const chosen = new Set(parts);
    await render(unchanged.filter((pair) => chosen.has(pair.part) && !results.has(pair)));
    return [...resourcesOf(pairs, 0), ...resourcesOf(reached, 1)];
  };
  const others = unchanged.map(({ part }) => part);
  const changes = changed.map((pair) => both((side) => resourcesOf([pair], side)));
  // With several inputs, an object that is added to one can modify that of another.
  const isKept =
    options.needsState || options.isExhaustive || count > 1
      ? await renderParts(others).then(() => () => true)
      : await renderContext(others, changes, (...versions) => options.differs(...versions), renderParts);

  const units = Array.from(Map.groupBy(pairs, unitOf), ([id, members]): Unit => {
    const { input, part } = members[0] as Pair;
    const { tree, environment } = part;
    const directory = part.type === "command" ? part.entry : dirname(part.entry);
    const [before, after] = both((side) => resourcesOf(members, side).filter(isKept));
    const name = tree.name(join(directory, environment ?? ""));
    const isChanged = members.some((pair) => changed.includes(pair));
    return { id, name, input, path: tree.id(directory).split("/"), environment, before, after, isChanged };
  }).filter(({ before, after }) => before.length + after.length > 0);
  const foreign = [...results.values()].flatMap(([, it]) => it.foreign ?? []).filter((it) => reasonOf(it) === "policy");
  const changesPolicy = options.differs(...both((side) => resourcesOf(changed, side).filter(isPolicy)));
  const unshown = changesPolicy ? [] : listings.flatMap(([before]) => before?.editedPolicies ?? []);
  const disabled = (changed.length > 0 ? [...results.values()] : [])
    .flatMap(([, it]) => it.skipped ?? [])
    .filter(({ reason, id }) => reason === "disabled" && isDisabled(id, 0) && isDisabled(id, 1));
  const notRendered = [
    ["the render command's output shows no change to the policies in", unshown],
    ["the change may affect policies or rules that no values file enables, in", disabled.map(({ path }) => path)],
  ] as const;
  const moves = movedPolicies(pairs, changed, (pair, side) => resourcesOf([pair], side).filter(isPolicy));
  const runs = reached.flatMap((pair) => (pair.part.type === "command" ? resultOf(pair) : []));
  const hasRun = runs.some(({ built }) => built !== undefined);
  return {
    touched,
    commandFailure: hasRun ? undefined : runs.find(({ failure }) => failure)?.failure,
    isEmpty: listings.length > 0 && !pairs.some((pair) => mayHaveObjects(pair, results.get(pair))),
    incomplete: [...incomplete.sort(), ...redefinitions(units), ...moves.incomplete],
    unrendered: [...results.keys()].flatMap((pair) => resultOf(pair)[1].skippedPolicies ?? []),
    notRendered: [
      ...moves.notes,
      ...(hasRun && !runs.some(hasObjects) ? ["the render command printed no objects"] : []),
      ...notRendered.flatMap(([text, names]) => (names.length > 0 ? `${text} ${formatNames(names)}` : [])),
    ],
    left: unchanged.filter((pair) => !results.has(pair)).length,
    foreignPolicies: foreign.map(({ value }) => nameOf(value)),
    changesPolicy,
    deployments: Iterator.from(needsAll ? deploymentsOf(units) : []).map((it) => ({
      name: formatNames(it.changed.map(({ name }) => name)),
      isOptional: it.isOptional,
      read: () =>
        both((side) => repositoryOf(it.units.map(({ before, after }) => [{ resources: side ? after : before }]))),
    })),
  };
}

/**
 * Returns the relative path of a link that leaves the baseline for the proposed copy, as one through `/proc/self/cwd`
 * does. Both copies would then show the proposed content.
 */
function findLinkBetween(before: Tree, after: Tree): string | undefined {
  const { files, links } = before.walk(before.root);
  const link = [...files, ...links].find((path) => {
    const target = before.realPath(path) ?? path;
    return !isWithin(before.top ?? before.root, target) && isWithin(after.top ?? after.root, target);
  });
  return link && before.id(link);
}

function unitOf({ input, part: { type, tree, entry, id, target } }: Pair): string {
  return `${input} ${type === "file" && id !== "-" ? `${tree.id(dirname(entry))} ${target}` : id}`;
}

/**
 * Finds the builds and deployed directories that lose a policy while another gains one in that namespace, under any name.
 * The comparison may merge the two and show nothing, although the second need not be deployed with the first, or at all.
 */
function movedPolicies(
  pairs: readonly Pair[],
  changed: readonly Pair[],
  policiesOf: (pair: Pair, side: 0 | 1) => readonly RepositoryResource[],
): { readonly incomplete: readonly string[]; readonly notes: readonly string[] } {
  // Plain files that no deployer names have no owner, because kubectl applies them wherever they are.
  const ownerOf = ({ type, tree, entry, deployedIn }: Part): string | undefined =>
    type === "file" ? deployedIn && tree.id(deployedIn) : tree.id(type === "command" ? entry : dirname(entry));
  const [before = [], after = []] = ([0, 1] as const).map((side) =>
    changed.flatMap((pair) => {
      const part = pair.parts[side] ?? pair.part;
      const owner = ownerOf(part);
      return policiesOf(pair, side).map((it) => ({ ...it, pair, part, owner, id: `${owner} ${keyOf(it)}` }));
    }),
  );
  const [old, next] = [before, after].map((all) => new Set(all.map(({ id }) => id)));
  const gained = Map.groupBy(
    after.filter(({ id }) => !old?.has(id)),
    ({ resource }) => resource.metadata.namespace,
  );
  const owners = new Set(pairs.map(({ parts: [, part] }) => part && ownerOf(part)));
  const [incomplete, notes] = [new Set<string>(), new Set<string>()];
  for (const { id, owner, part, resource } of before) {
    if (owner === undefined || next?.has(id)) continue;
    const targets = gained.get(resource.metadata.namespace)?.filter((it) => it.owner !== owner) ?? [];
    const target = targets.find((it) => it.part.deployedIn) ?? targets[0];
    if (target === undefined) continue;
    const [from, to] = [part, target.part].map(({ tree, entry }) => tree.name(entry));
    const message = `a policy left ${from} and one appeared in ${to}`;
    if (part.deployedIn && !target.part.deployedIn) incomplete.add(`${message}, which Flux or Argo CD does not deploy`);
    else if (owners.has(owner))
      (target.part.deployedIn || target.pair.parts[0] ? notes : incomplete).add(
        `${message}, which may not be deployed with it`,
      );
  }
  return { incomplete: [...incomplete], notes: [...notes] };
}

function hasObjects({ resources, foreign, skipped }: Rendered): boolean {
  return Boolean(resources?.length || foreign?.length || skipped?.length);
}

function mayHaveObjects({ part: { type, tree, entry } }: Pair, results: Both<Rendered> | undefined): boolean {
  if (results) return results.some((it) => it.built !== undefined || hasObjects(it));
  return (type !== "file" && type !== "unused") || tree.text(entry).includes("apiVersion");
}

/** Pairs the parts of two copies. Adds to `incomplete` if it cannot tell whether a changed part is deployed. */
function pairParts(input: number, sides: Both<readonly Part[]>, incomplete: string[]): readonly Pair[] {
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
