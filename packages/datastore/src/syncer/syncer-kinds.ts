import {
  convertControllersConfiguration,
  type ConverterOptions,
  converterOf,
  passThroughConverter,
  type Converter,
} from "@bulrush/convert";
import type { DatastoreKind, SyncerType } from "@bulrush/model";
import type { DatastoreDriver } from "../api/driver.ts";

/** A resource kind that a syncer watches, with its converter. */
export interface SyncerKind {
  readonly kind: DatastoreKind;
  readonly convert: Converter;
  /** Restricts the watch to the item with this name. */
  readonly name?: string;
  /** If set, the syncer is in sync without the kind if its CRD or the permission to list it is missing. */
  readonly isDispensable?: true;
}

/** Only automatic host endpoints need this kind, so a custom role may omit it. It has no key in the stream. */
const CONTROLLERS: SyncerKind = {
  kind: "KubeControllersConfiguration",
  convert: convertControllersConfiguration,
  isDispensable: true,
};

const FELIX: readonly DatastoreKind[] = [
  "ClusterInformation",
  "FelixConfiguration",
  "GlobalNetworkPolicy",
  "StagedGlobalNetworkPolicy",
  "GlobalNetworkSet",
  "IPPool",
  "Node",
  "Profile",
  "WorkloadEndpoint",
  "NetworkPolicy",
  "StagedNetworkPolicy",
  "StagedKubernetesNetworkPolicy",
  "NetworkSet",
  "Tier",
  "HostEndpoint",
  "BGPConfiguration",
  "BGPPeer",
];

/**
 * Kubernetes resource kinds that only the Kubernetes datastore provides. With the etcd datastore, a controller copies
 * Kubernetes data into Calico resources instead.
 */
const FELIX_KUBERNETES: readonly DatastoreKind[] = [
  "KubernetesNetworkPolicy",
  "KubernetesClusterNetworkPolicy",
  "KubernetesAdminNetworkPolicy",
  "KubernetesBaselineAdminNetworkPolicy",
  "KubernetesEndpointSlice",
  "KubernetesService",
];

/** Every kind that has keys in the Felix stream on some datastore. */
export const FELIX_SYNCER_KINDS: readonly DatastoreKind[] = [...FELIX, ...FELIX_KUBERNETES, "IPAMBlock"];

/** Returns the resource kinds that a syncer type watches on the specified datastore. */
export function kindsOf(
  type: SyncerType,
  driver: DatastoreDriver["type"],
  options: ConverterOptions,
): readonly SyncerKind[] {
  const converted = (kind: DatastoreKind): SyncerKind => ({ kind, convert: converterOf(kind, options) });
  const rawNode: SyncerKind = { kind: "Node", convert: passThroughConverter };
  switch (type) {
    case "felix": {
      const kinds = [...FELIX, ...(driver === "etcdv3" ? [] : FELIX_KUBERNETES)];
      return [...kinds.map(converted), ...(options.usePodCIDR ? [] : [converted("IPAMBlock")]), CONTROLLERS];
    }
    case "bgp": {
      const kinds = (["IPPool", "BGPConfiguration", "BGPPeer", "BGPFilter"] as const).map(converted);
      return [...kinds, rawNode, ...(options.usePodCIDR ? [] : [converted("BlockAffinity")])];
    }
    case "tunnel-ip-allocation":
      return [converted("IPPool"), { ...rawNode, ...(options.nodeName && { name: options.nodeName }) }];
    case "node-status":
      return [converted("CalicoNodeStatus")];
  }
}
