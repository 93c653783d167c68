import { availableParallelism } from "node:os";
import { basename } from "node:path";
import { pluralize } from "@bulrush/base";
import { isObject } from "@bulrush/model";
import pMap from "p-map";
import { chooseDefinitions } from "./choose.ts";
import { isFollowed } from "./deployers.ts";
import { listParts, NO_INPUTS, type Part } from "./parts.ts";
import { type RenderedPart, unrendered } from "./render.ts";
import {
  type ForeignObject,
  formatNames,
  type PolicyInputs,
  type Repository,
  type RepositoryOptions,
  type Skip,
  type SkippedInput,
} from "./repository.ts";
import { readRegistrations } from "./registrations.ts";
import { formatObject, reasonOf, skipNotes, skipObject } from "./skipped.ts";
import { digestOf } from "./tree.ts";

export const RENDERING: { readonly concurrency: number } = { concurrency: Math.min(availableParallelism(), 8) };

/**
 * Reads files, directories and standard input ("-") as a policy author keeps them. Builds kustomizations, renders charts
 * with their default values, and reads workloads as stand-in Pods that have no node, address or unique name yet.
 * Malformed manifests are reported in `problems`, and whatever else may affect traffic in `skipped`.
 *
 * @throws DatastoreError DATASTORE_NOT_FOUND if a path does not exist, or DATASTORE_FAILED if it cannot be accessed.
 */
export async function readRepository(paths: readonly string[], options: RepositoryOptions = {}): Promise<Repository> {
  const cache = new Map<string, unknown>();
  const listings = await pMap(paths, (path, index) => listParts(path, index, options, cache), { concurrency: 1 });
  const renderAll = (parts: readonly Part[]): Promise<RenderedPart[]> => pMap(parts, renderWithDefaults, RENDERING);
  const rendered = await pMap(listings, ({ parts }) => renderAll(parts), { concurrency: 1 });
  const { policyInputs } = options;
  const copies = listings.map(({ inputs }) => (policyInputs ? [inputs, policyInputs] : [inputs]));
  return repositoryOf(rendered, combineInputs(copies));
}

/** Renders a part, but skips the environments of a chart, because they are alternatives to its defaults. */
async function renderWithDefaults({ tree, valuesFile, render }: Part): Promise<RenderedPart> {
  if (!valuesFile) return render();
  const { skipped = [] } = unrendered(tree, valuesFile, [valuesFile], "template");
  return { skipped };
}

/**
 * Returns what the policies of several inputs depend on, given each input's copies. A path counts only if it has policies
 * in every copy, because policies that are added or deleted with their deployer are evaluated.
 */
export function combineInputs(copies: readonly (readonly PolicyInputs[])[]): PolicyInputs {
  const all = copies.flat();
  return {
    values: [...new Set(all.flatMap(({ values }) => values))].sort(),
    variables: new Set(all.flatMap(({ variables }) => [...variables])),
    references: all.map(({ references }) => references).join(),
    chartKeys: all.flatMap(({ chartKeys = [] }) => chartKeys),
    isDeclared: all.some(({ isDeclared }) => isDeclared),
    hasPolicies: (path) => copies.some((sides) => sides.every((it) => it.hasPolicies(path))),
  };
}

/** A rendered part, with its place in a change. */
export interface ScopedPart extends RenderedPart {
  /** Becomes part of its digests, so that an object that one overlay gains does not cancel one that another loses. */
  readonly scope?: string;
  readonly mayHaveMoved?: boolean;
  /** The names of those of its files that the change edits. */
  readonly edited?: readonly string[];
}

/** Lists the Helm values among the contents on which a policy depends. Each is an object with one field. */
function valuesIn(contents: readonly unknown[]): NonNullable<Skip["policyValues"]> {
  const values = contents.filter(isObject).filter((it) => Object.keys(it).length === 1);
  return values.map((it) => ({ name: Object.keys(it).join(), digest: digestOf(it) }));
}

function skippedInputsOf(part: ScopedPart, policyInputs: PolicyInputs): readonly SkippedInput[] {
  const { skipped = [], values, valuesKeys, foreign = [] } = part;
  const hasHelmValues = values && (isUsedAsValues(values, policyInputs) || configuresChart(valuesKeys, policyInputs));
  const valuesFiles = hasHelmValues ? [values] : [];
  const objects = foreign.flatMap((object) => skipObject(object, policyInputs));
  return [...skipped, ...valuesFiles, ...objects].map((skip) => toSkippedInput(skip, part, policyInputs));
}

/** Returns whether a deployer names a file as a values file, or the file sets a value on which a policy depends. */
function isUsedAsValues({ path, policy }: Skip, policyInputs: PolicyInputs): boolean {
  const isNamedByDeployer = policyInputs.references.includes(`/${basename(path)},`);
  return isNamedByDeployer || Boolean(policy?.(policyInputs).length);
}

/**
 * Returns whether most top-level keys of a file are values of one chart, any of which can become a label. One match is
 * not enough, because the files of other tools share a key or two with a chart, such as `volumes`.
 */
function configuresChart(keys: ReadonlySet<string> | undefined, { chartKeys = [] }: PolicyInputs): boolean {
  if (keys === undefined) return false;
  return chartKeys.some((known) => keys.intersection(known).size > keys.size / 2);
}

/** Adds the edited files that reach a skipped input, and the digests of the contents on which a policy depends. */
function toSkippedInput({ policy, ...input }: Skip, part: ScopedPart, policyInputs: PolicyInputs): SkippedInput {
  const { scope, mayHaveMoved = false, edited = [] } = part;
  const contents = policy?.(policyInputs) ?? [];
  const isChangedIndirectly = edited.length > 0 && !edited.includes(input.path);
  const described = isChangedIndirectly ? { ...input, editedFiles: formatNames(edited) } : input;
  if (contents.length === 0) return described;
  return {
    ...described,
    policyDigest: digestOf(scope, input.id, contents),
    policyValues: valuesIn(contents),
    move: { digest: digestOf(input.reason, input.object, contents), mayHaveMoved },
  };
}

/** Returns phrases that count the skipped objects and files that do not affect traffic. */
function describeHarmlessInputs(parts: readonly RenderedPart[], foreign: readonly ForeignObject[]): readonly string[] {
  const objects = foreign.filter((object) => !reasonOf(object));
  const kinds = objects.map(({ value }) => String(value["kind"])).sort();
  const otherFiles = parts.filter(({ isOther }) => isOther).length;
  const phrases: string[] = [];
  if (kinds.length > 0) phrases.push(`${pluralize(kinds.length, "object")} of other kinds (${formatNames(kinds)})`);
  if (otherFiles > 0) phrases.push(`${pluralize(otherFiles, "file")} without Kubernetes objects`);
  return phrases;
}

/** Merges the parts of each input. Later definitions win. */
export function repositoryOf(
  inputs: readonly (readonly ScopedPart[])[],
  policyInputs: PolicyInputs = NO_INPUTS,
): Repository {
  const chosen = chooseDefinitions(inputs.map((parts) => parts.flatMap(({ resources = [] }) => resources)));
  const parts = inputs.flat();
  const foreign = parts.flatMap((it) => it.foreign ?? []);
  const skipped = parts.flatMap((part) => skippedInputsOf(part, policyInputs));
  const harmless = describeHarmlessInputs(parts, foreign);
  const built = parts.flatMap((it) => it.built ?? []).sort();
  const readPaths = [...new Set([...built, ...chosen.resources.map(({ source }) => source.file)])];
  const followed = new Set(foreign.flatMap(({ value }) => (isFollowed(value, readPaths) ? formatObject(value) : [])));
  return {
    ...chosen,
    registrations: foreign.flatMap(({ value }) => readRegistrations(value)),
    problems: [...parts.flatMap((it) => it.problems ?? []), ...chosen.problems],
    notes: [
      ...(built.length > 0 ? [`Rendered ${formatNames(built)}`] : []),
      ...skipNotes(skipped.filter(({ object = "" }) => !followed.has(object))),
      ...(harmless.length > 0 ? [`Skipped ${harmless.join(" and ")}`] : []),
      ...chosen.notes,
    ],
    skippedPolicies: [...new Set(parts.flatMap((it) => it.skippedPolicies ?? []))].sort(),
    skipped,
    policyInputs,
  };
}
