/**
 * Chooses the parts that are evaluated together. Parts that define the same workload or policy, such as two overlays,
 * are alternatives. If they were merged, a policy of one could hide a change to the other.
 */
import { getOrInsert } from "@bulrush/base";
import { policyKeyOf, sameValue } from "@bulrush/model";
import { keyOf, type RepositoryResource } from "./repository.ts";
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
  /** Whether it only pairs a changed overlay with other overlays of other namespaces. It matters if no change was found yet. */
  readonly isOptional: boolean;
}

export function isPolicy({ resource }: RepositoryResource): boolean {
  return policyKeyOf(resource) !== undefined;
}

/** Returns the names under which a unit can be excluded: its own, and those of its directories. */
function scopesOf({ id, input, path }: Unit): readonly string[] {
  return [id, ...path.map((_, i) => [input, ...path.slice(0, i + 1)].join("/"))];
}

/** Returns the scopes that each scope excludes. If `dev/web` and `prod/web` are alternatives, so are `dev` and `prod`. */
function findAlternatives(units: readonly Unit[]): ReadonlyMap<string, ReadonlySet<string>> {
  const owners = new Map<string, Set<Unit>>();
  for (const unit of units) {
    const keys = [unit.before, unit.after].flatMap((entries, side) =>
      entries.filter((it) => it.resource.kind === "Pod" || isPolicy(it)).map((it) => `${side} ${keyOf(it)}`),
    );
    if (unit.environment !== undefined) keys.push(unit.path.join("/"));
    for (const key of keys) getOrInsert(owners, `${unit.input} ${key}`, () => new Set()).add(unit);
  }
  const excluded = new Map<string, Set<string>>();
  const groups = new Map(owners.values().map((group) => [Array.from(group, ({ id }) => id).join(), group]));
  for (const group of groups.values())
    for (const a of group)
      for (const b of group) {
        if (a === b) continue;
        const shared = a.path.findIndex((_, i) => a.path.at(-1 - i) !== b.path.at(-1 - i));
        const isMirrored = shared > 0 && a.path.length === b.path.length;
        const [own = "", other = ""] = [a, b].map((it) => (isMirrored ? scopesOf(it).at(-1 - shared) : it.id));
        getOrInsert(excluded, own, () => new Set()).add(other);
      }
  return excluded;
}

/** Returns the units of each declared environment, or all units under `undefined` if none is declared. */
function byEnvironment(units: readonly Unit[]): ReadonlyMap<string | undefined, readonly Unit[]> {
  const names = new Set(units.flatMap((it) => it.declaredEnvironment ?? []));
  if (names.size === 0) return new Map([[undefined, units]]);
  return new Map(names.values().map((name) => [name, units.filter((it) => (it.declaredEnvironment ?? name) === name)]));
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

function* combinationsOf(units: readonly Unit[]): Iterable<Deployment> {
  const alternatives = findAlternatives(units);
  const hasAlternative = (unit: Unit): boolean => scopesOf(unit).some((scope) => alternatives.has(scope));
  const contents = new Map(
    units.map((it) => [it, digestOf([it.before, it.after].map((all) => all.map(({ resource }) => resource)))]),
  );
  const contentsOf = (some: Iterable<Unit>): string[] => Array.from(some, (unit) => contents.get(unit) ?? "");
  let pending = units.filter(({ isChanged }) => isChanged);
  do {
    const changed = withoutSharedObjects(compatible(pending, alternatives));
    pending = pending.filter((unit) => !changed.includes(unit));
    const others = sortByLikeness(units, changed);
    const isNear = nearnessTo(changed);
    const isShared = !changed.some(hasAlternative);
    let missing = others.filter((it) => it.environment !== "" && (isNear(it) || it.after.some(isPolicy)));
    for (let round = 0; ; round++) {
      const preferred = round > 0 ? [...missing.filter(isNear), ...missing] : [];
      const chosen = new Set(compatible([...changed, ...preferred, ...others], alternatives));
      const added = missing.filter((unit) => chosen.has(unit));
      if (round > 0 && added.length === 0) break;
      missing = missing.filter((unit) => !chosen.has(unit));
      // A change to something that all environments share is named after the overlays beside it.
      const overlays = isShared ? [...chosen].filter(hasAlternative).filter(isNear) : changed;
      const isEnvironment = overlays.length > 0;
      yield {
        units: [...chosen].reverse().sort((a, b) => a.input - b.input),
        digest: digestOf(contentsOf(chosen).sort(), contentsOf(changed)),
        names: (isEnvironment ? overlays : changed).map(({ name }) => name),
        isEnvironment,
        isOptional: round > 0 && !isShared && !added.some(isNear),
      };
    }
  } while (pending.length > 0);
}

/** Returns the candidates that no earlier one excludes. */
function compatible(candidates: readonly Unit[], alternatives: ReadonlyMap<string, ReadonlySet<string>>): Unit[] {
  const excluded = new Set<string>();
  let environment: string | undefined;
  return [...new Set(candidates)].filter((unit) => {
    const scopes = scopesOf(unit);
    const isElsewhere = unit.environment && environment && unit.environment !== environment;
    if (isElsewhere || scopes.some((it) => excluded.has(it))) return false;
    environment ||= unit.environment;
    for (const scope of scopes) for (const other of alternatives.get(scope) ?? []) excluded.add(other);
    return true;
  });
}

/** Only one definition of an object has an effect, so changed units that share any object must take turns. */
function withoutSharedObjects(units: readonly Unit[]): readonly Unit[] {
  const taken = new Set<string>();
  return units.filter(({ input, before, after }) => {
    const keys = [before, after].flatMap((entries, side) => entries.map((it) => `${input} ${side} ${keyOf(it)}`));
    if (keys.some((key) => taken.has(key))) return false;
    for (const key of keys) taken.add(key);
    return true;
  });
}

/** Puts the units first whose paths share the most words, such as "prod", with those of the changed units. */
function sortByLikeness(units: readonly Unit[], changed: readonly Unit[]): readonly Unit[] {
  const words = new Set(changed.flatMap(({ id }) => id.split(/\W+/)));
  const likeness = new Map(units.map((it) => [it, new Set(it.id.split(/\W+/)).intersection(words).size]));
  return units.toSorted((a, b) => (likeness.get(b) ?? 0) - (likeness.get(a) ?? 0));
}

/** Returns a test for the units that have a cluster-wide policy, or an object in a namespace of the changed units. */
function nearnessTo(changed: readonly Unit[]): (unit: Unit) => boolean {
  const namespaceOf = ({ resource }: RepositoryResource): string | undefined => resource.metadata.namespace;
  const namespaces = new Set(changed.flatMap(({ before, after }) => [...before, ...after].map(namespaceOf)));
  return ({ after }) => after.some((it) => (namespaceOf(it) ? namespaces.has(namespaceOf(it)) : isPolicy(it)));
}

/** Finds the policies that a change defines a second time, where nothing else shows that the two are alternatives. */
export function redefinitions(units: readonly Unit[]): readonly string[] {
  return [...byEnvironment(units).values()].flatMap(redefinitionsWithin);
}

function redefinitionsWithin(units: readonly Unit[]): readonly string[] {
  const changed = units.filter(({ isChanged }) => isChanged);
  const known = new Set(changed.flatMap(({ before }) => before.map(keyOf)));
  return changed.flatMap((unit) => {
    const own = new Set(
      [...unit.before.filter(isPolicy), ...unit.after.filter((it) => it.resource.kind === "Pod")].map(keyOf),
    );
    const others = units.filter(
      (it) => it !== unit && it.input === unit.input && !it.before.some((old) => own.has(keyOf(old))),
    );
    const added = unit.after.filter((entry) => isPolicy(entry) && !known.has(keyOf(entry)));
    const existing = Map.groupBy(added.length > 0 ? others.flatMap(({ before }) => before) : [], keyOf);
    return added.flatMap(({ resource, source }) => {
      const old = existing.get(keyOf({ resource, source }))?.find((it) => !sameValue(it.resource.spec, resource.spec));
      return old
        ? `${resource.kind} ${resource.metadata.name} in ${source.file} may replace the one in ${old.source.file}`
        : [];
    });
  });
}
