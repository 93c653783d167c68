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
  readonly before: readonly RepositoryResource[];
  readonly after: readonly RepositoryResource[];
  readonly isChanged: boolean;
}

export interface Deployment {
  /** Later definitions win. */
  readonly units: readonly Unit[];
  /** The changed units for which it is evaluated. */
  readonly changed: readonly Unit[];
  /** Whether it only adds alternatives in other namespaces, which matter if no other deployment shows a change. */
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

/** Yields distinct deployments until each changed unit was evaluated with each unit that could be deployed with it. */
export function* deploymentsOf(units: readonly Unit[]): Iterable<Deployment> {
  const alternatives = findAlternatives(units);
  const contents = new Map(
    units.map((it) => [it, digestOf([it.before, it.after].map((all) => all.map(({ resource }) => resource)))]),
  );
  /** Returns the candidates that no earlier one excludes. */
  const choose = (candidates: readonly Unit[]): Unit[] => {
    const excluded = new Set<string>();
    let environment: string | undefined;
    return [...new Set(candidates)].filter((unit) => {
      const scopes = scopesOf(unit);
      if (
        scopes.some((it) => excluded.has(it)) ||
        (unit.environment && environment && unit.environment !== environment)
      )
        return false;
      environment ||= unit.environment;
      for (const scope of scopes) for (const other of alternatives.get(scope) ?? []) excluded.add(other);
      return true;
    });
  };
  const seen = new Set<string>();
  let pending = units.filter(({ isChanged }) => isChanged);
  do {
    // Only one definition of an object has an effect, so two changed units that share any object take turns.
    const taken = new Set<string>();
    const changed = choose(pending).filter(({ input, before, after }) => {
      const keys = [before, after].flatMap((entries, side) => entries.map((it) => `${input} ${side} ${keyOf(it)}`));
      return !keys.some((key) => taken.has(key)) && keys.every((key) => taken.add(key));
    });
    pending = pending.filter((unit) => !changed.includes(unit));
    const words = new Set(changed.flatMap(({ id }) => id.split(/\W+/)));
    const likeness = new Map(units.map((it) => [it, new Set(it.id.split(/\W+/)).intersection(words).size]));
    const others = units.toSorted((a, b) => (likeness.get(b) ?? 0) - (likeness.get(a) ?? 0));
    const namespaces = new Set(
      changed.flatMap((it) => [...it.before, ...it.after].map(({ resource }) => resource.metadata.namespace)),
    );
    const isNear = ({ after }: Unit): boolean =>
      after.some((it) =>
        it.resource.metadata.namespace ? namespaces.has(it.resource.metadata.namespace) : isPolicy(it),
      );
    let missing = others.filter((it) => it.environment !== "" && (isNear(it) || it.after.some(isPolicy)));
    for (let round = 0; ; round++) {
      const chosen = new Set(
        choose([...changed, ...(round > 0 ? [...missing.filter(isNear), ...missing] : []), ...others]),
      );
      const added = missing.filter((unit) => chosen.has(unit));
      if (round > 0 && added.length === 0) break;
      missing = missing.filter((unit) => !chosen.has(unit));
      const key = digestOf(
        Array.from(chosen, (unit) => contents.get(unit) ?? "").sort(),
        changed.map((it) => contents.get(it)),
      );
      if (seen.has(key)) continue;
      seen.add(key);
      const ordered = [...chosen].reverse().sort((a, b) => a.input - b.input);
      yield { units: ordered, changed, isOptional: round > 0 && !added.some(isNear) };
    }
  } while (pending.length > 0);
}

/** Finds the policies that a change defines a second time, where nothing else shows that the two are alternatives. */
export function redefinitions(units: readonly Unit[]): readonly string[] {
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
