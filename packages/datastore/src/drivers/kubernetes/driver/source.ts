import {
  type ConversionOptions,
  type ConvertedItem,
  convertMigration,
  parseProfileName,
  parseWorkloadName,
  toItem,
} from "@bulrush/convert";
import { CALICO_V3, type DatastoreKind, KINDS, type Resource } from "@bulrush/model";
import type { Collection } from "@bulrush/kube";
import type { CalicoGroupVersion } from "../kubernetes-config.ts";

/** One list of the API server that a kind is made from. */
export interface Source {
  /** Group and version, as in the objects. */
  readonly apiVersion: string;
  readonly kind: string;
  /** Lower case, as in the path. */
  readonly plural: string;
  readonly namespaced: boolean;
  /** One of Calico's CRDs: it may be installed later. */
  readonly isCalico: boolean;
  /** Undefined for an object that has no place in the list. Never throws. */
  readonly convert: (resource: Resource, options: ConversionOptions) => ConvertedItem | undefined;
}

/** A source, or a subset of its objects. */
export interface Selection {
  readonly source: Source;
  /** Only this namespace. */
  readonly namespace?: string;
  /** Only the object of this name. */
  readonly name?: string;
}

const LIVE_MIGRATION: Source = {
  apiVersion: "kubevirt.io/v1",
  kind: "VirtualMachineInstanceMigration",
  plural: "virtualmachineinstancemigrations",
  namespaced: true,
  isCalico: false,
  convert: (resource) => ({
    kind: "LiveMigration",
    namespace: resource.metadata.namespace ?? "",
    name: resource.metadata.name,
    value: convertMigration(resource),
    issues: [],
    subject: {
      kind: resource.kind,
      namespace: resource.metadata.namespace ?? "",
      name: resource.metadata.name,
    },
  }),
};

/** True for a kind that is kept in Calico's CRDs, so that its group must be known. */
export function isCalicoKind(kind: DatastoreKind): boolean {
  return sourcesOf(kind, CALICO_V3).some(({ isCalico }) => isCalico);
}

/** What a kind is made from. `group` counts for Calico's own. */
export function sourcesOf(kind: DatastoreKind, group: CalicoGroupVersion): readonly Source[] {
  if (kind === "LiveMigration") return [LIVE_MIGRATION];
  return KINDS.filter(({ listedAs }) => listedAs === kind).flatMap((facts): Source[] => {
    const { apiVersion, plural, namespaced, crd } = facts;
    const source = { kind: facts.kind, plural, namespaced, convert: toItem };
    if (apiVersion !== CALICO_V3) return [{ ...source, apiVersion, isCalico: false }];
    const isStored = crd !== undefined && (crd.only ?? group) === group;
    return isStored ? [{ ...source, apiVersion: group, isCalico: true }] : [];
  });
}

/** The selections for all of a kind, or for one item of it. Empty for a name that no object has. */
export function selectionsOf(
  kind: DatastoreKind,
  sources: readonly Source[],
  { name, namespace }: { readonly name?: string | undefined; readonly namespace?: string | undefined },
): readonly Selection[] {
  if (kind === "Profile") return name === undefined ? sources.map((source) => ({ source })) : profile(sources, name);
  return sources.flatMap((source): readonly Selection[] => {
    const of = source.namespaced && namespace !== undefined && namespace !== "" ? { source, namespace } : { source };
    if (name === undefined) return [of];
    if (kind !== "WorkloadEndpoint") return [{ ...of, name }];
    const endpoint = parseWorkloadName(name);
    return endpoint === undefined ? [] : [{ ...of, name: endpoint.workload }];
  });
}

function profile(sources: readonly Source[], name: string): readonly Selection[] {
  const parsed = parseProfileName(name);
  if (parsed === undefined) return [];
  const { namespace, serviceAccount } = parsed;
  return sources
    .filter(({ kind }) => (kind === "ServiceAccount") === (serviceAccount !== undefined))
    .map((source) =>
      serviceAccount === undefined ? { source, name: namespace } : { source, namespace, name: serviceAccount },
    );
}

export function collectionOf({ source: { apiVersion, plural }, ...subset }: Selection): Collection {
  return { apiVersion, plural, ...subset, allowPartial: true };
}

/**
 * The revision of a kind that is made from several lists: theirs, with a slash between them (`12/345`). Each list goes
 * on from its own part, so that no change of one is missed because of an event of another.
 */
export function joinRevisions(parts: readonly string[]): string {
  return parts.every((part) => part === "") ? "" : parts.join("/");
}

/** The parts of a revision for `count` lists; "" and "0", from the beginning, stand for all of them. */
export function splitRevision(revision: string, count: number): readonly string[] {
  const parts = revision.split("/");
  if (parts.length === count) return parts;
  return Array.from({ length: count }, () => (revision === "0" ? "0" : ""));
}
