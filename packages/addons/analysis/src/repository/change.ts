/**
 * Reads two copies of a repository, and does only the work that their difference needs:
 *
 *     list the parts of both → render those that a changed file reaches → does a resource differ?
 *                                        no: done ─┘   yes: render the others once, and choose the deployments
 *
 * Only a part's output shows which pods and policies it has, so no part is left out once a resource differs.
 */
import { dirname, join } from "node:path";
import { isDirectory } from "@bulrush/datastore/manifests";
import pMap from "p-map";
import { listRuns, type RenderCommand } from "./command.ts";
import { DECLARATION_FILE, type Declaration, type Root } from "./declaration.ts";
import { type Deployment, deploymentsOf, isPolicy, redefinitions, type Unit } from "./deployments.ts";
import { movedPolicies } from "./moves.ts";
import {
  type Both,
  both,
  hasObjects,
  isTouched,
  type Pair,
  pairParts,
  type RenderedPair,
  renderPair,
  resourcesOf,
  unitOf,
} from "./pairs.ts";
import { haveSameInputs, type PartListing, listParts, type Part } from "./parts.ts";
import { RENDERING, repositoryOf } from "./read.ts";
import { NOT_INSTALLED } from "./render.ts";
import { formatNames, type Repository, type RepositoryOptions } from "./repository.ts";
import { inferRoots, listRoots } from "./roots.ts";
import { formatObject, reasonOf } from "./skipped.ts";
import { type Differs, isDisabled, touchedRepositories } from "./touched.ts";
import { isInDirectory, Tree } from "./tree.ts";
import { differsOnlyInUnreadLabels } from "./unread-labels.ts";

export interface ChangeOptions extends RepositoryOptions {
  /** Replaces the reading of files, kustomizations and charts. The paths must then be pairs of directories. */
  readonly render?: RenderCommand | undefined;
  /** For each pair of directories, what replaces discovery in both copies. It must not come from the proposed one. */
  readonly declarations: readonly (Declaration | undefined)[];
  readonly differs: Differs;
  /** Whether to return a deployment even if nothing differs. */
  readonly needsState: boolean;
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
  /** Notes on other inputs that were not rendered. */
  readonly notRendered: readonly string[];
  /** The policies of other projects that were seen. */
  readonly foreignPolicies: readonly string[];
  /** For each proposed path, the roots that discovery found. */
  readonly inferredRoots: readonly (readonly Root[])[];
  /** The states to compare. Empty if no resource differs. */
  readonly deployments: Iterable<Omit<Deployment, "units"> & { read(): Both<Repository> }>;
}

/**
 * Reads a change, given the paths of the baseline and of the proposed state, which are paired by position.
 *
 * @throws DatastoreError DATASTORE_NOT_FOUND if a path does not exist, or DATASTORE_FAILED if it cannot be accessed.
 */
export async function readChange(paths: Both<readonly string[]>, options: ChangeOptions): Promise<RepositoryChange> {
  const incomplete: string[] = [];
  const listings = await listInputs(paths, options, incomplete);
  const pairs = listings.flatMap(([before, after], input) =>
    pairParts(input, [before?.parts ?? [], after?.parts ?? []], incomplete),
  );
  const results = new Map<Pair, RenderedPair>();
  const render = (some: readonly Pair[]): Promise<RenderedPair[]> => {
    const renderOnce = async (pair: Pair): Promise<RenderedPair> => {
      options.onProgress(results.size, some.length);
      const result = results.get(pair) ?? (await renderPair(pair, incomplete));
      results.set(pair, result);
      return result;
    };
    return pMap(some, renderOnce, RENDERING);
  };

  const touched = await render(pairs.filter(isTouched));
  const changed = touched.filter((pair) => options.differs(resourcesOf([pair], 0), resourcesOf([pair], 1)));
  const needsAll = changed.length > 0 || options.needsState;
  const isRelevant = (pair: Pair): boolean => isTouched(pair) || pair.part.type !== "unused";
  const rendered = needsAll ? await render(pairs.filter(isRelevant)) : touched;

  const units = unitsOf(rendered, new Set(changed));
  const needsComparison = options.needsState || !differsOnlyInUnreadLabels(units, options.differs);
  const moves = movedPolicies(pairs, changed);
  const [oldPolicies, newPolicies] = both((side) => resourcesOf(changed, side).filter(isPolicy));
  const changesPolicy = options.differs(oldPolicies, newPolicies);
  const editsWithoutEffect = changesPolicy ? [] : listings.flatMap(([before]) => before?.editedPolicies ?? []);
  const missing = listings.flatMap(missingInBothCopies);
  const runs = touched.flatMap((pair) => (pair.part.type === "command" ? pair.results : []));
  const hasRun = runs.some(({ built }) => built !== undefined);
  const foreign = rendered.flatMap((pair) => pair.results[1].foreign ?? []);
  const hasContent = (pair: Pair): boolean => {
    const versions = results.get(pair)?.results;
    if (versions === undefined) return mayHaveObjects(pair.part);
    return versions.some((version) => version.built !== undefined || hasObjects(version));
  };
  const deployments = needsComparison ? deploymentsOf(units) : [];
  return {
    touched: touchedRepositories(listings, pairs, touched, options.differs),
    commandFailure: hasRun ? undefined : runs.find(({ failure }) => failure)?.failure,
    isEmpty: listings.length > 0 && !pairs.some(hasContent),
    incomplete: [
      ...incomplete.sort(),
      ...redefinitions(units),
      ...moves.incomplete,
      ...(changesPolicy ? missingTools(rendered) : []),
    ],
    notRendered: [
      ...moves.notes,
      ...(hasRun && !runs.some(hasObjects) ? ["the render command printed no objects"] : []),
      ...note(
        "the render command's output shows no change to the policies in",
        editsWithoutEffect,
        "Check that it reads them",
      ),
      ...note("found nothing at the declared", missing, "Correct the declaration"),
      ...(needsAll ? failureNotes(rendered) : []),
      ...(changed.length > 0 ? disabledNotes(rendered) : []),
    ],
    foreignPolicies: foreign.filter((it) => reasonOf(it) === "policy").map(({ value }) => formatObject(value)),
    inferredRoots: listings.map(([, after]) => inferRoots(after?.parts ?? [], mayHaveObjects)),
    deployments: Iterator.from(deployments).map(({ units: chosen, ...deployment }) => ({
      ...deployment,
      read: () => repositoriesOf(chosen),
    })),
  };
}

/** Merges units into the baseline and the proposed repository. Later units win. */
function repositoriesOf(units: readonly Unit[]): Both<Repository> {
  return both((side) => {
    const inputs = units.map(({ before, after }) => [{ resources: side === 0 ? before : after }]);
    return repositoryOf(inputs);
  });
}

/** Returns the declared roots and values files that neither copy has. */
function missingInBothCopies([before, after]: Both<PartListing | undefined>): readonly string[] {
  return before?.missing?.filter((name) => after?.missing?.includes(name)) ?? [];
}

/** Lists the parts of both copies of each input. Returns nothing if no renderer can read a file that differs. */
async function listInputs(
  paths: Both<readonly string[]>,
  options: ChangeOptions,
  incomplete: string[],
): Promise<readonly Both<PartListing | undefined>[]> {
  const cache = new Map<string, unknown>();
  const count = Math.max(paths[0].length, paths[1].length);
  const listings: Both<PartListing | undefined>[] = [];
  for (let input = 0; input < count; input++) {
    const copies = both((side) => paths[side][input]);
    const trees = (): Both<Tree> => both((side) => Tree.of(copies[side] ?? "", input, options, cache));
    const found = await pMap(copies, async (path = "-") => path !== "-" && isDirectory(path));
    const areDirectories = found.every(Boolean);
    const link = areDirectories && findLinkBetween(...trees());
    if (link) incomplete.push(`the baseline's ${link} is a link into the proposed files; replace the link with a copy`);

    const declaration = options.declarations[input];
    const mayStop = areDirectories && count === 1 && !options.needsState;
    let sides: readonly (PartListing | undefined)[];
    if (options.render) sides = listRuns(trees(), options.render);
    else if (declaration) sides = trees().map((tree) => listRoots(tree, declaration));
    else if (mayStop && haveSameInputs(...trees())) return [];
    else sides = await pMap(copies, (path) => (path === undefined ? path : listParts(path, input, options, cache)));
    listings.push(both((side) => sides[side]));
  }
  return listings;
}

/**
 * Returns the relative path of a link that leaves the baseline for the proposed copy, as one through `/proc/self/cwd`
 * does. Both copies would then show the proposed content.
 */
function findLinkBetween(before: Tree, after: Tree): string | undefined {
  const { files, links } = before.walk(before.root);
  const link = [...files, ...links].find((path) => {
    const target = before.realPath(path) ?? path;
    return !isInDirectory(before.top ?? before.root, target) && isInDirectory(after.top ?? after.root, target);
  });
  return link && before.id(link);
}

/** Groups the parts that have resources into units. */
function unitsOf(pairs: readonly RenderedPair[], changed: ReadonlySet<Pair>): readonly Unit[] {
  const units = Array.from(Map.groupBy(pairs, unitOf), ([id, members]): Unit => {
    const { input, part } = members[0] as Pair;
    const { tree, environment } = part;
    const directory = part.type === "command" ? part.entry : dirname(part.entry);
    return {
      id,
      name: tree.name(join(directory, environment ?? "")),
      input,
      path: tree.id(directory).split("/"),
      environment,
      declaredEnvironment: part.root?.environment,
      before: resourcesOf(members, 0),
      after: resourcesOf(members, 1),
      isChanged: members.some((pair) => changed.has(pair)),
    };
  });
  return units.filter((it) => it.before.length + it.after.length > 0 || it.declaredEnvironment !== undefined);
}

/** Describes the untouched policies that the job has no tool for. Unlike a broken part, they are probably deployed. */
function missingTools(pairs: readonly RenderedPair[]): readonly string[] {
  const untouched = pairs.filter((pair) => !isTouched(pair)).map(({ results }) => results[1]);
  const unbuilt = untouched.filter(({ failure }) => failure === NOT_INSTALLED);
  const names = unbuilt.flatMap(({ skippedPolicies }) => skippedPolicies ?? []);
  return note("no installed tool renders the policies in", names, "Install helm and kubectl");
}

/** Describes the parts that the comparison lacks, because they render in neither copy. */
function failureNotes(pairs: readonly RenderedPair[]): readonly string[] {
  // The defaults of a chart need not be complete if it has environments.
  const deployed = pairs.filter(({ part }) => part.type !== "unused" && part.environment !== "");
  const failed = deployed.filter(({ results }) => results.every(({ failure }) => failure));
  const names = failed.map(({ part, results }) => {
    const path = results[1].skipped?.[0]?.path ?? part.tree.name(part.entry);
    return part.root?.environment ? `${path} in ${part.root.environment}` : path;
  });
  return note(
    "the comparison lacks what renders neither before nor after the change:",
    names,
    `Repair it, or declare the deployed roots and their values in ${DECLARATION_FILE}. The first error: ${failed[0]?.results[1].failure}`,
  );
}

/** Describes the policy templates that a deployer's values may enable. The values of a declared root are known. */
function disabledNotes(pairs: readonly RenderedPair[]): readonly string[] {
  const templates = new Map<string, { input: number; id: string }>();
  for (const { input, part, results } of pairs) {
    if (part.root) continue;
    for (const { reason, id, path } of results[1].skipped ?? [])
      if (reason === "disabled") templates.set(path, { input, id });
  }
  return note(
    "the change may affect policies or rules that no values file enables, in",
    [...templates].flatMap(([path, { input, id }]) =>
      isDisabled(pairs, input, id, 0) && isDisabled(pairs, input, id, 1) ? path : [],
    ),
    `Declare the deployed values in ${DECLARATION_FILE}`,
  );
}

/** Returns one note about all of the names, or none if there is no name. */
function note(text: string, names: readonly string[], remedy: string): readonly string[] {
  return names.length > 0 ? [`${text} ${formatNames(names)}. ${remedy}`] : [];
}

function mayHaveObjects({ type, tree, entry }: Part): boolean {
  return (type !== "file" && type !== "unused") || tree.text(entry).includes("apiVersion");
}
