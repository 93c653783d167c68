/** Finds the parts of a change to a repository that the comparison of its two states does not cover. */
import {
  DECLARATION_FILE,
  type Repository,
  type RepositoryResource,
  SKIP_REASONS,
  type SkippedInput,
  writtenName,
} from "@bulrush/analysis/repository";
import { formatList, getOrInsert, truncate } from "@bulrush/base";
import { formatProblem, type Problem } from "@bulrush/convert";
import { policyKeyOf } from "@bulrush/model";

/** Messages about changes that were not evaluated. The rest are only counted. */
const MAX_MESSAGES = 100;
/** These limit the inputs that one message names, so that a comment has room for the remedy. */
const MAX_NAMES = 10;
/** Characters of the list of names in one message. Longer text is truncated. */
const MAX_NAMES_LENGTH = 600;

const RENDER = "Print its manifests with a render command";
/** What makes `diff` evaluate each kind of skipped input. */
const REMEDIES: Readonly<Record<SkippedInput["reason"], string>> = {
  policy: "Review them by hand",
  object: RENDER,
  unbuilt: "Install kustomize or kubectl",
  chart: "Install helm",
  failed: `Repair it, declare its values in ${DECLARATION_FILE}, or set a render command`,
  external: RENDER,
  disabled: `In ${DECLARATION_FILE}, declare the deployed values, or list the template as undeployed`,
  template: `Declare the chart and its values files in ${DECLARATION_FILE}, or set a render command`,
  values: RENDER,
  unused: `Include them in one, or list them in ${DECLARATION_FILE}`,
  undeclared: "First declare them in the base branch or the job, as a root or as undeployed",
  tool: "First declare the directory with its new type in the base branch or the job",
  variable: `Declare the variables in ${DECLARATION_FILE}`,
  encrypted: "Review them by hand",
  unreadable: "Repair them, or list them in .bulrushignore",
  link: "Compare the link's target too",
  ignored: "Change the ignore rules separately",
};

/** The inputs of `diff`. Without `prune`, what `applied` lacks stays as it is. */
export interface ChangeInputs {
  readonly baseline: Repository;
  readonly applied: Repository;
  readonly removed: Repository;
  readonly prune: boolean;
}

interface ConversionProblems {
  readonly baseline: readonly Problem[];
  readonly applied: readonly Problem[];
}

/**
 * Returns one message for each reason why a change may affect connections that the comparison does not show.
 *
 * @param invalid The problems that converting the resources of `baseline` and of `applied` found.
 */
export function omissions(change: ChangeInputs, invalid: ConversionProblems): string[] {
  const unread = invalidChanges(change, invalid);
  return bounded([...unread, ...mergedDeployments(change, unread.length > 0)]);
}

function bounded(messages: string[]): string[] {
  if (messages.length <= MAX_MESSAGES) return messages;
  return [...messages.slice(0, MAX_MESSAGES), `${messages.length - MAX_MESSAGES} more changes were not evaluated`];
}

/** Returns the items that the change adds, edits or deletes, new versions first. An item without a key always counts. */
function changed<T>(
  { baseline, applied, removed, prune }: ChangeInputs,
  itemsOf: (input: Repository) => readonly T[],
  keyOf: (item: T) => string | undefined,
): T[] {
  return [
    ...without(itemsOf(applied), itemsOf(baseline), keyOf),
    ...(prune ? without(itemsOf(baseline), itemsOf(applied), keyOf) : []),
    ...itemsOf(removed),
  ];
}

/** Describes the skipped inputs that a change touches. It is incomplete if a policy depends on what changed in them. */
export function skippedChanges(change: ChangeInputs): { incomplete: string[]; notRendered: string[] } {
  const touched = changed(change, skippedPolicyInputs, ({ policyDigest }) => policyDigest);
  const proposed = new Set(change.applied.skipped);
  // A move is only a note, unless it takes a policy from one deployment to another.
  const byContent = Map.groupBy(touched, ({ move }) => move?.digest);
  const moved = [...byContent.values()].filter((copies) => isMove(copies, proposed)).flat();
  const blocking = touched.filter((input) => !moved.includes(input));
  const blockingIds = new Set(blocking.map(skippedIdOf));
  const edited = changed(
    change,
    ({ skipped }) => skipped,
    ({ digest }) => digest,
  );
  const others = [...moved, ...edited].filter((input) => !blockingIds.has(skippedIdOf(input)));
  return { incomplete: messagesOf(blocking), notRendered: messagesOf(others) };
}

/** Returns the skipped inputs on which a policy may depend. That includes the unreadable ones, which have no digest. */
function skippedPolicyInputs({ skipped }: Repository): SkippedInput[] {
  return skipped.filter(({ policyDigest, digest }) => policyDigest ?? !digest);
}

/** Returns whether inputs with the same content only changed location: as many were added as were deleted. */
function isMove(copies: readonly SkippedInput[], proposed: ReadonlySet<SkippedInput>): boolean {
  if (!copies.some(({ move }) => move?.mayHaveMoved)) return false;
  const added = copies.filter((copy) => proposed.has(copy)).length;
  const deleted = copies.length - added;
  return added === deleted;
}

function skippedIdOf({ id, reason }: SkippedInput): string {
  return `${reason} ${id}`;
}

/** Returns one message for each cause, with the inputs that have it and its remedy. */
function messagesOf(inputs: readonly SkippedInput[]): string[] {
  const namesByCause = new Map<string, Set<string>>();
  for (const versions of Map.groupBy(inputs, skippedIdOf).values()) {
    const { path, editedFiles, object, reason, detail } = versions[0] as SkippedInput;
    const indirectPath = editedFiles?.startsWith(path) === false ? path : undefined;
    const subject = [object ?? indirectPath, formatList(changedValues(versions))].filter(Boolean).join(": ");
    const name = `${editedFiles ?? path}${subject && ` (${subject})`}`;
    const cause = detail ?? `Bulrush skips ${SKIP_REASONS[reason][0]}`;
    getOrInsert(namesByCause, `${cause}. ${REMEDIES[reason]}`, () => new Set()).add(name);
  }
  const messages = Array.from(namesByCause, ([cause, names]) => {
    const list = truncate(formatList([...names], MAX_NAMES), MAX_NAMES_LENGTH);
    return `a change in ${list} was not evaluated: ${cause}`;
  });
  return bounded(messages);
}

/** Returns the names of the Helm values that a policy may read, and in which the versions of an input differ. */
function changedValues(versions: readonly SkippedInput[]): string[] {
  const isKept = (digest: string): boolean =>
    versions.length > 1 && versions.every(({ policyValues }) => policyValues?.some((it) => it.digest === digest));
  const values = versions.flatMap(({ policyValues = [] }) => policyValues);
  return [...new Set(values.filter(({ digest }) => !isKept(digest)).map(({ name }) => name))];
}

/** Finds the invalid resources that the change adds, edits, repairs or deletes. */
function invalidChanges(change: ChangeInputs, invalid: ConversionProblems): string[] {
  const edited = new Set(changed(change, ({ resources }) => resources, contentOf).map(subjectOf));
  const errorsOf = (problems: readonly Problem[]): readonly Problem[] =>
    problems.filter(({ severity, enforceable }) => severity === "error" && !enforceable);
  const before = errorsOf(invalid.baseline);
  const after = errorsOf(invalid.applied);
  const idOf = ({ kind, namespace, name }: Problem): string => `${kind} ${namespace} ${name}`;
  // A change can also push another resource over a budget.
  const newErrors = without(after, before, idOf);
  const errorsOfEdited = [...after, ...before].filter((problem) => edited.has(idOf(problem)));
  const byResource = Map.groupBy([...newErrors, ...errorsOfEdited], idOf);
  return [...byResource.values()].flatMap(([problem]) =>
    problem ? `a resource failed validation, so its fail-closed fallback was compared: ${formatProblem(problem)}` : [],
  );
}

function subjectOf({ resource: { kind, metadata }, workload }: RepositoryResource): string {
  return `${workload?.kind ?? kind} ${metadata.namespace} ${workload?.name ?? metadata.name}`;
}

/** Finds the policies that can hide a change: those that were not built, and those of another deployment. */
function mergedDeployments(change: ChangeInputs, isIncomplete: boolean): string[] {
  const { baseline, applied } = change;
  const definitions = changed(change, definitionsOf, contentOf);
  // A resource that the baseline already has can still be new to one of the deployments in it.
  if (definitions.length === 0 && definitionsOf(baseline).length === definitionsOf(applied).length) return [];

  const inputs = [baseline, applied];
  const messages: string[] = [];
  const [unread] = inputs.flatMap(({ skippedPolicies }) => skippedPolicies);
  if (unread !== undefined && !isIncomplete)
    messages.push(
      `the policies in ${unread} were skipped: pass the output of helm template or kustomize build instead`,
    );
  const alternatives = new Set(inputs.flatMap((input) => input.alternatives));
  const isCopy = ({ resource, isReplaced }: RepositoryResource): boolean =>
    !isReplaced && (resource.kind === "Pod" || policyKeyOf(resource) !== undefined);
  const edited = new Set(definitions.map(subjectOf));
  const unused =
    definitions.find((entry) => alternatives.has(entry)) ??
    [...alternatives].find((entry) => isCopy(entry) || (entry.isReplaced && edited.has(subjectOf(entry))));
  if (unused !== undefined) {
    const { resources } = applied.alternatives.includes(unused) ? applied : baseline;
    const later = resources.find((entry) => subjectOf(entry) === subjectOf(unused));
    messages.push(
      `${writtenName(unused)} is defined again in ${later?.source.file} after ${unused.source.file}, so several deployments were merged: pass one directory, or use --against and --prune`,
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
