import { CALICO_V3, type DatastoreKind, type KindInfo, KINDS } from "@bulrush/model";
import type { Collection } from "@bulrush/kube";
import type { CalicoGroupVersion } from "../kubernetes-config.ts";

/** A Kubernetes resource type from which a datastore kind derives. */
export interface SourceType extends Pick<KindInfo, "apiVersion" | "kind" | "listedAs" | "plural" | "namespaced"> {
  /** The versions among which discovery chooses `apiVersion`, if the type has several. */
  readonly apiVersions?: readonly string[] | undefined;
  /** True for a Calico CRD, which may be installed after startup. */
  readonly isCalico: boolean;
}

/** A resource type, or the object of that type with this name. */
export interface Selection {
  readonly source: SourceType;
  readonly name?: string;
}

/** Returns true if the kind is stored in a Calico CRD and therefore needs API group discovery. */
export function isStoredInCalicoCrd(kind: DatastoreKind): boolean {
  return sourcesOf(kind, CALICO_V3).some(({ isCalico }) => isCalico);
}

/** Returns the Kubernetes resource types that a kind derives from. `group` applies only to Calico CRDs. */
export function sourcesOf(kind: DatastoreKind, group: CalicoGroupVersion): readonly SourceType[] {
  return KINDS.filter(({ listedAs }) => listedAs === kind).flatMap((facts): SourceType[] => {
    const { apiVersion, plural, namespaced, crd } = facts;
    const source = { kind: facts.kind, listedAs: kind, plural, namespaced };
    if (apiVersion !== CALICO_V3) return [{ ...source, apiVersion, apiVersions: facts.apiVersions, isCalico: false }];
    const isStored = crd !== undefined && (crd.only ?? group) === group;
    return isStored ? [{ ...source, apiVersion: group, isCalico: true }] : [];
  });
}

export function collectionOf({ source: { apiVersion, plural }, ...subset }: Selection): Collection {
  return { apiVersion, plural, ...subset, allowPartial: true };
}

/**
 * Builds the revision of a kind that derives from several Kubernetes resource types, by joining their revisions with
 * slashes (`12/345`). Each type's watch resumes from its own revision, so an event of one type cannot cause events of
 * another type to be skipped.
 */
export function joinRevisions(parts: readonly string[]): string {
  return parts.every((part) => part === "") ? "" : parts.map(encodeURIComponent).join("/");
}

/** Reverses {@link joinRevisions}. A resourceVersion that is not decimal may itself contain a slash. */
export function splitRevisions(revision: string): string[] {
  return revision.split("/").map(decodeURIComponent);
}
