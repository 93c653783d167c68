import { nearestName } from "@bulrush/base";
import type { ResourceType } from "@bulrush/convert";
import {
  CALICO_V3,
  KIND_BY_KEY,
  type KindInfo,
  KINDS,
  lookupKind,
  POLICY_KINDS,
  type PolicyKind,
} from "@bulrush/model";
import { usageError } from "../errors.ts";

const FULL_NAMES: ReadonlySet<string> = new Set(KINDS.flatMap(({ kind, plural }) => [kind.toLowerCase(), plural]));

/** As in kubectl, a short name does not hide another kind's full name. */
const SHORT_NAMES: ReadonlyMap<string, KindInfo> = new Map(
  KINDS.flatMap((facts) => {
    const names = [...(facts.aliases ?? []), ...(facts.crd?.shortNames ?? [])];
    return names.filter((name) => !FULL_NAMES.has(name)).map((name) => [name, facts] as const);
  }),
);

/** Returns a kind's API group, such as "networking.k8s.io". The core group is identified by its version, "v1". */
function groupOf({ apiVersion }: ResourceType): string {
  const [group = "", version] = apiVersion.split("/");
  return version === undefined ? apiVersion : group;
}

/** Returns a kind's unambiguous plural name, qualified with the API group if a Calico kind has the same plural. */
export function typeName(type: ResourceType): string {
  const facts = lookupKind(type.apiVersion, type.kind);
  if (facts === undefined) return type.kind.toLowerCase();
  const first = KINDS.find(({ plural }) => plural === facts.plural);
  return first === facts ? facts.plural : `${facts.plural}.${groupOf(facts)}`;
}

/** Returns the end of a "not found" message, which names the kinds of the same name in other API groups, if any. */
export function otherGroupsHint({ apiVersion, kind }: ResourceType): string {
  const others = KINDS.filter((type) => type.kind === kind && type.apiVersion !== apiVersion).map(typeName);
  return others.length > 0 ? `; see also the kind ${others.join(", ")}` : "";
}

/** Calico kinds that the Kubernetes datastore derives from native objects, and so cannot take from another datastore. */
const DERIVED_KINDS: ReadonlySet<string> = new Set(["Node", "WorkloadEndpoint", "Profile"]);

/** Names for several kinds, like kubectl's categories. A datastore need not serve every kind of a category. */
const CATEGORIES: ReadonlyMap<string, readonly KindInfo[]> = new Map([
  ["all", KINDS],
  ["calico", KINDS.filter(({ apiVersion, kind }) => apiVersion === CALICO_V3 && !DERIVED_KINDS.has(kind))],
  ["policies", Object.keys(POLICY_KINDS).map((kind) => KIND_BY_KEY[kind as PolicyKind])],
]);

/** Returns whether a list for {@link parseTypes} has a category. */
export function hasCategory(text: string): boolean {
  return text.split(",").some((name) => CATEGORIES.has(name));
}

/**
 * Parses a comma-separated list of kinds and categories. Each kind is a plural, singular or short name in any
 * case, optionally with a group (`networkpolicies.networking.k8s.io`). Unqualified names prefer Calico kinds.
 *
 * @throws CtlError CTL_USAGE for an unknown kind, suggesting the closest name.
 */
export function parseTypes(text: string): readonly KindInfo[] {
  return [...new Set(text.split(",").flatMap((name) => CATEGORIES.get(name) ?? parseType(name)))];
}

/** Rewrites kubectl's `KIND/NAME...` as `KIND NAME...`. Throws CTL_USAGE if the kinds differ. */
export function kindAndNames(words: readonly string[]): readonly string[] {
  const kind = /^([^/]+)\//.exec(words[0] ?? "")?.[1];
  if (kind === undefined) return words;
  if (!words.every((word) => /^([^/]+)\/[^/]+$/.exec(word)?.[1] === kind))
    throw usageError("Every argument must be KIND/NAME with the same kind. Use -n for the namespace");
  return [kind, ...words.map((word) => word.slice(kind.length + 1))];
}

function parseType(text: string): KindInfo {
  const normalized = text.toLowerCase();
  const abbreviated = SHORT_NAMES.get(normalized);
  if (abbreviated !== undefined) return abbreviated;
  const [name = "", ...group] = normalized.split(".");
  const requestedGroup = group.join(".");
  const named = KINDS.filter(({ plural, kind }) => plural === name || kind.toLowerCase() === name);
  const facts = named.find(
    (candidate) =>
      requestedGroup === "" ||
      groupOf(candidate) === requestedGroup ||
      (requestedGroup === "v3" && candidate.apiVersion === CALICO_V3),
  );
  if (facts !== undefined) return facts;
  if (named.length > 0)
    throw usageError(
      `"${text}" is not in API group "${requestedGroup}"; available kinds: ${named.map(typeName).join(" and ")}`,
    );
  const suggestion = nearestName(name, [
    ...KINDS.flatMap(({ plural, kind }) => [plural, kind.toLowerCase()]),
    ...SHORT_NAMES.keys(),
  ]);
  throw usageError(`Unknown kind "${text}"${suggestion === undefined ? "" : `; did you mean ${suggestion}?`}`);
}
