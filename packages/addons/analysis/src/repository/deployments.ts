/**
 * Chooses the parts that are evaluated together. Parts that define the same workload or policy, such as two overlays,
 * are alternatives. If they were merged, a policy of one could hide a change to the other.
 */
import { getOrInsert } from "@bulrush/base";
import { policyKeyOf, sameValue } from "@bulrush/model";
import { definitionKey, type RepositoryResource } from "./repository.ts";
import { digestOf } from "./tree.ts";

/** Resources that are always deployed together: a build, or the plain files of one directory. */
export interface Unit {
  readonly id: string;
  readonly name: string;
  /** The position of its path among the inputs. A later input overrides an earlier one, and is not an alternative. */
  readonly input: number;
  /** The names of the directories from the input down to it. */
  readonly path: readonly string[];
  /** Set for a chart that has environments. See `Part`. */
  readonly environment: string | undefined;
  /** The `environment` of its declared root. */
  readonly declaredEnvironment: string | undefined;
  readonly before: readonly RepositoryResource[];
  readonly after: readonly RepositoryResource[];
  readonly isChanged: boolean;
}

export interface Deployment {
  /** Later definitions win. */
  readonly units: readonly Unit[];
  /** Equal for deployments with the same resources, which need only one comparison. */
  readonly digest: string;
  /** Its declared environment, or the overlays, charts and directories that tell it from other deployments. */
  readonly names: readonly string[];
  /** Whether the repository has other environments, so that a report must say which one changes. */
  readonly isEnvironment: boolean;
  /**
   * Whether it only pairs a changed overlay with further overlays of unrelated namespaces. Such a deployment needs a
   * comparison only if the earlier ones showed no change.
   */
  readonly isOptional: boolean;
}

export function isPolicy({ resource }: RepositoryResource): boolean {
  return policyKeyOf(resource) !== undefined;
}

/** Returns the names under which a unit can be excluded: its own, and those of its directories. */
function scopesOf({ id, input, path }: Unit): readonly string[] {
  const directories = path.map((_, depth) => [input, ...path.slice(0, depth + 1)].join("/"));
  return [id, ...directories];
}

/** Returns the scopes that each scope excludes. If `dev/web` and `prod/web` are alternatives, so are `dev` and `prod`. */
function findAlternatives(units: readonly Unit[]): ReadonlyMap<string, ReadonlySet<string>> {
  const excluded = new Map<string, Set<string>>();
  for (const group of conflictingGroups(units)) {
    for (const unit of group) {
      for (const other of group) {
        if (unit === other) continue;
        const scope = distinguishingScope(unit, other);
        const otherScope = distinguishingScope(other, unit);
        getOrInsert(excluded, scope, () => new Set()).add(otherScope);
      }
    }
  }
  return excluded;
}

/** Returns each distinct group of units that define the same workload or policy, or are environments of one chart. */
function conflictingGroups(units: readonly Unit[]): Iterable<ReadonlySet<Unit>> {
  const unitsByKey = new Map<string, Set<Unit>>();
  for (const unit of units) {
    const keys = [unit.before, unit.after].flatMap((entries, side) =>
      entries.filter((entry) => isPod(entry) || isPolicy(entry)).map((entry) => `${side} ${definitionKey(entry)}`),
    );
    if (unit.environment !== undefined) keys.push(unit.path.join("/"));
    for (const key of keys) getOrInsert(unitsByKey, `${unit.input} ${key}`, () => new Set()).add(unit);
  }
  const distinctGroups = new Map<string, ReadonlySet<Unit>>();
  for (const group of unitsByKey.values()) {
    const memberIds = Array.from(group, ({ id }) => id);
    distinctGroups.set(memberIds.join(), group);
  }
  return distinctGroups.values();
}

/** Returns the scope `dev` for `dev/web` and `prod/web`, or the unit's ID if the paths do not mirror each other. */
function distinguishingScope(unit: Unit, other: Unit): string {
  const commonSuffixLength = unit.path.findIndex((_, i) => unit.path.at(-1 - i) !== other.path.at(-1 - i));
  const isMirrored = commonSuffixLength > 0 && unit.path.length === other.path.length;
  if (!isMirrored) return unit.id;
  return scopesOf(unit).at(-1 - commonSuffixLength) ?? "";
}

function isPod({ resource }: RepositoryResource): boolean {
  return resource.kind === "Pod";
}

/** Returns the units of each declared environment, or all units under `undefined` if none is declared. */
function byEnvironment(units: readonly Unit[]): ReadonlyMap<string | undefined, readonly Unit[]> {
  const names = new Set(units.flatMap((it) => it.declaredEnvironment ?? []));
  if (names.size === 0) return new Map([[undefined, units]]);
  const environments = new Map<string, readonly Unit[]>();
  for (const name of names) {
    // A unit without a declared environment is part of every environment.
    const members = units.filter((unit) => unit.declaredEnvironment === undefined || unit.declaredEnvironment === name);
    environments.set(name, members);
  }
  return environments;
}

/** Yields deployments until each changed unit was evaluated with each unit that could be deployed with it. */
export function* deploymentsOf(units: readonly Unit[]): Iterable<Deployment> {
  const hasChange = (some: readonly Unit[]): boolean => some.some(({ isChanged }) => isChanged);
  for (const [environment, members] of byEnvironment(units)) {
    if (hasChange(units) && !hasChange(members)) continue;
    for (const deployment of combinationsOf(members))
      yield environment === undefined ? deployment : { ...deployment, names: [environment], isEnvironment: true };
  }
}

/**
 * Takes the changed units in batches that can be deployed together. The first round combines a batch with the units
 * whose paths are most similar. Each further round prefers the relevant units that no earlier round could include.
 */
function* combinationsOf(units: readonly Unit[]): Iterable<Deployment> {
  const alternatives = findAlternatives(units);
  const hasAlternative = (unit: Unit): boolean => scopesOf(unit).some((scope) => alternatives.has(scope));
  const digests = new Map(units.map((unit) => [unit, resourceDigestOf(unit)]));
  const digestsOf = (subset: Iterable<Unit>): string[] => Array.from(subset, (unit) => digests.get(unit) ?? "");
  let pending = units.filter(({ isChanged }) => isChanged);
  do {
    const changed = withoutSharedObjects(compatible(pending, alternatives));
    pending = pending.filter((unit) => !changed.includes(unit));
    const candidates = sortBySimilarity(units, changed);
    const isRelated = relatedTo(changed);
    const isShared = !changed.some(hasAlternative);
    let uncovered = candidates.filter((unit) => {
      const isChartDefaults = unit.environment === "";
      return !isChartDefaults && (isRelated(unit) || unit.after.some(isPolicy));
    });
    for (let round = 0; ; round++) {
      const preferred = round > 0 ? [...uncovered.filter(isRelated), ...uncovered] : [];
      const chosen = new Set(compatible([...changed, ...preferred, ...candidates], alternatives));
      const newlyCovered = uncovered.filter((unit) => chosen.has(unit));
      if (round > 0 && newlyCovered.length === 0) break;
      uncovered = uncovered.filter((unit) => !chosen.has(unit));
      // A change to something that all environments share is named after the overlays beside it.
      const overlays = isShared ? [...chosen].filter(hasAlternative).filter(isRelated) : changed;
      const isEnvironment = overlays.length > 0;
      yield {
        // Later definitions win, so the changed units come last within their input.
        units: [...chosen].reverse().sort((a, b) => a.input - b.input),
        digest: digestOf(digestsOf(chosen).sort(), digestsOf(changed)),
        names: (isEnvironment ? overlays : changed).map(({ name }) => name),
        isEnvironment,
        isOptional: round > 0 && !isShared && !newlyCovered.some(isRelated),
      };
    }
  } while (pending.length > 0);
}

function resourceDigestOf({ before, after }: Unit): string {
  const versions = [before, after].map((entries) => entries.map(({ resource }) => resource));
  return digestOf(versions);
}

/** Returns the candidates that no earlier one excludes. */
function compatible(candidates: readonly Unit[], alternatives: ReadonlyMap<string, ReadonlySet<string>>): Unit[] {
  const excluded = new Set<string>();
  let environment: string | undefined;
  const chosen: Unit[] = [];
  for (const unit of new Set(candidates)) {
    const scopes = scopesOf(unit);
    const isOtherEnvironment = unit.environment && environment && unit.environment !== environment;
    if (isOtherEnvironment || scopes.some((scope) => excluded.has(scope))) continue;
    chosen.push(unit);
    environment ||= unit.environment;
    for (const scope of scopes) {
      for (const alternative of alternatives.get(scope) ?? []) excluded.add(alternative);
    }
  }
  return chosen;
}

/** Only one definition of an object has an effect, so changed units that share any object must take turns. */
function withoutSharedObjects(units: readonly Unit[]): readonly Unit[] {
  const taken = new Set<string>();
  return units.filter(({ input, before, after }) => {
    const keys = [before, after].flatMap((entries, side) =>
      entries.map((it) => `${input} ${side} ${definitionKey(it)}`),
    );
    if (keys.some((key) => taken.has(key))) return false;
    for (const key of keys) taken.add(key);
    return true;
  });
}

/** Puts the units first whose paths share the most words, such as "prod", with those of the changed units. */
function sortBySimilarity(units: readonly Unit[], changed: readonly Unit[]): readonly Unit[] {
  const wordsOf = ({ id }: Unit): string[] => id.split(/\W+/);
  const changedWords = new Set(changed.flatMap(wordsOf));
  const similarity = new Map<Unit, number>();
  for (const unit of units) {
    const sharedWords = new Set(wordsOf(unit)).intersection(changedWords);
    similarity.set(unit, sharedWords.size);
  }
  return units.toSorted((a, b) => (similarity.get(b) ?? 0) - (similarity.get(a) ?? 0));
}

/** Returns a test for the units that have a cluster-wide policy, or an object in a namespace of the changed units. */
function relatedTo(changed: readonly Unit[]): (unit: Unit) => boolean {
  const namespaceOf = ({ resource }: RepositoryResource): string | undefined => resource.metadata.namespace;
  const namespaces = new Set(changed.flatMap(({ before, after }) => [...before, ...after].map(namespaceOf)));
  const isRelated = (entry: RepositoryResource): boolean => {
    const namespace = namespaceOf(entry);
    return namespace ? namespaces.has(namespace) : isPolicy(entry);
  };
  return ({ after }) => after.some(isRelated);
}

/** Finds the policies that a change defines a second time, where nothing else shows that the two are alternatives. */
export function redefinitions(units: readonly Unit[]): readonly string[] {
  return [...byEnvironment(units).values()].flatMap(redefinitionsWithin);
}

function redefinitionsWithin(units: readonly Unit[]): readonly string[] {
  const changed = units.filter(({ isChanged }) => isChanged);
  const baselineKeys = new Set(changed.flatMap(({ before }) => before.map(definitionKey)));
  const messages: string[] = [];
  for (const unit of changed) {
    const addedPolicies = unit.after.filter((entry) => isPolicy(entry) && !baselineKeys.has(definitionKey(entry)));
    if (addedPolicies.length === 0) continue;
    const otherResources = possiblyDeployedWith(unit, units).flatMap(({ before }) => before);
    const existing = Map.groupBy(otherResources, definitionKey);
    for (const { resource, source } of addedPolicies) {
      const definitions = existing.get(definitionKey({ resource, source }));
      const replaced = definitions?.find((old) => !sameValue(old.resource.spec, resource.spec));
      if (replaced === undefined) continue;
      messages.push(
        `${resource.kind} ${resource.metadata.name} in ${source.file} may replace the one in ${replaced.source.file}`,
      );
    }
  }
  return messages;
}

/** Returns the other units of an input, without those that a shared workload or baseline policy marks as alternatives. */
function possiblyDeployedWith(unit: Unit, units: readonly Unit[]): readonly Unit[] {
  const ownResources = [...unit.before.filter(isPolicy), ...unit.after.filter(isPod)];
  const ownKeys = new Set(ownResources.map(definitionKey));
  const isAlternative = ({ before }: Unit): boolean => before.some((entry) => ownKeys.has(definitionKey(entry)));
  return units.filter((other) => other !== unit && other.input === unit.input && !isAlternative(other));
}
