import { availableParallelism } from "node:os";
import { basename } from "node:path";
import { pluralize } from "@bulrush/base";
import { isObject } from "@bulrush/model";
import pMap from "p-map";
import { chooseDefinitions } from "./choose.ts";
import { isFollowed } from "./deployers.ts";
import { listParts, NO_INPUTS, type Part } from "./parts.ts";
import { type Rendered, unrendered } from "./render.ts";
import { formatNames, type PolicyInputs, type Repository, type RepositoryOptions, type Skip } from "./repository.ts";
import { readRegistrations } from "./registrations.ts";
import { nameOf, reasonOf, skipNotes, skipObject } from "./skipped.ts";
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
  // The environments of a chart are alternatives, so only its defaults are rendered.
  const renderPart = async ({ tree, valuesFile, render }: Part): Promise<Rendered> =>
    valuesFile ? { skipped: unrendered(tree, valuesFile, [valuesFile], "template").skipped ?? [] } : render();
  const rendered = await pMap(listings, ({ parts }) => pMap(parts, renderPart, RENDERING), { concurrency: 1 });
  const { policyInputs } = options;
  return repositoryOf(
    rendered,
    combineInputs(listings.map(({ inputs }) => (policyInputs ? [inputs, policyInputs] : [inputs]))),
  );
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
export interface ScopedPart extends Rendered {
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

/** Merges the parts of each input. Later definitions win. */
export function repositoryOf(
  inputs: readonly (readonly ScopedPart[])[],
  policyInputs: PolicyInputs = NO_INPUTS,
): Repository {
  const chosen = chooseDefinitions(inputs.map((parts) => parts.flatMap(({ resources = [] }) => resources)));
  const parts = inputs.flat();
  const foreign = parts.flatMap((it) => it.foreign ?? []);
  const isValues = ({ path, policy }: Skip): boolean =>
    policyInputs.references.includes(`/${basename(path)},`) || Boolean(policy?.(policyInputs).length);
  // Any value can become a label. The files of other tools share a key or two with a chart, such as `volumes`.
  const configuresChart = (keys: ReadonlySet<string> = new Set()): boolean =>
    policyInputs.chartKeys?.some((known) => keys.intersection(known).size > keys.size / 2) ?? false;
  const skipped = parts.flatMap(
    ({ skipped = [], values, valuesKeys, foreign = [], scope, mayHaveMoved = false, edited = [] }) =>
      [
        ...skipped,
        ...(values && (isValues(values) || configuresChart(valuesKeys)) ? [values] : []),
        ...foreign.flatMap((it) => skipObject(it, policyInputs)),
      ].map(({ policy, ...input }) => {
        const contents = policy?.(policyInputs) ?? [];
        const cause = edited.length > 0 && !edited.includes(input.path) && { editedFiles: formatNames(edited) };
        return {
          ...input,
          ...cause,
          ...(contents.length > 0 && {
            policyDigest: digestOf(scope, input.id, contents),
            policyValues: valuesIn(contents),
            move: { digest: digestOf(input.reason, input.object, contents), mayHaveMoved },
          }),
        };
      }),
  );
  const kinds = foreign.flatMap((object) => (reasonOf(object) ? [] : String(object.value["kind"]))).sort();
  const otherFiles = parts.filter(({ isOther }) => isOther).length;
  const harmless = [
    ...(kinds.length > 0 ? [`${pluralize(kinds.length, "object")} of other kinds (${formatNames(kinds)})`] : []),
    ...(otherFiles > 0 ? [`${pluralize(otherFiles, "file")} without Kubernetes objects`] : []),
  ];
  const built = parts.flatMap((it) => it.built ?? []).sort();
  const readPaths = [...new Set([...built, ...chosen.resources.map(({ source }) => source.file)])];
  const followed = new Set(foreign.flatMap(({ value }) => (isFollowed(value, readPaths) ? nameOf(value) : [])));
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
