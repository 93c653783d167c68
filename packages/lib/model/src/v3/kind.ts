/** The registry of resource kinds. CONTRIBUTING.md describes how to add one. */
import { nearestName } from "@bulrush/base";
import {
  type Check,
  type Fields,
  object,
  passThrough,
  required,
  type Schema,
  strictObject,
} from "../schema/builders.ts";
import { dnsLabel, dnsSubdomain } from "../schema/formats.ts";
import { bgpConfigurationSpec, bgpFilterSpec, bgpPeerSpec, nodeStatusReport, nodeStatusRequest } from "./bgp.ts";
import {
  clusterInformationSpec,
  controllersSpec,
  controllersStatus,
  felixConfigurationChecks,
  felixConfigurationSpec,
} from "./configuration.ts";
import { hostEndpointSpec, workloadEndpointSpec } from "./endpoint.ts";
import {
  blockAffinitySpec,
  ipamBlockSpec,
  ipamConfigSpec,
  ipamHandleSpec,
  ipPoolSpec,
  ipReservationSpec,
  legacyBlockAffinitySpec,
} from "./ipam.ts";
import {
  addressesMatchType,
  endpointSliceFields,
  kubernetesNodeSpec,
  kubernetesNodeStatus,
  podSpec,
  podStatus,
  serviceSpec,
  serviceStatus,
} from "./kubernetes-core.ts";
import {
  adminNetworkPolicySpec,
  baselineAdminNetworkPolicySpec,
  baselinePolicyName,
  clusterNetworkPolicySpec,
  kubernetesNetworkPolicySpec,
  stagedKubernetesNetworkPolicySpec,
} from "./kubernetes-policy.ts";
import { nodeSpec, nodeStatus } from "./node.ts";
import {
  builtInTierChecks,
  globalNetworkPolicySpec,
  globalPolicyName,
  namespacedPolicyName,
  networkPolicySpec,
  legacyNetworkSetSpec,
  networkSetSpec,
  noNamespaceLabel,
  profileSpec,
  stagedGlobalNetworkPolicySpec,
  stagedNetworkPolicySpec,
  tierName,
  tierSpec,
} from "./policy.ts";
import { commonFields } from "./resource.ts";

export const CALICO_V3 = "projectcalico.org/v3";
/** The legacy API group crd.projectcalico.org, in which Calico's CRDs store the projectcalico.org/v3 kinds. */
export const CALICO_CRD_V1 = "crd.projectcalico.org/v1";

interface Declaration {
  /** The API version of the kind. Defaults to {@link CALICO_V3}. */
  readonly apiVersion?: string;
  /**
   * All API versions of a kind that has several with one schema, most preferred first. `apiVersion` is one of them: it
   * identifies the kind within Bulrush, and is the storage version of the CRD that Bulrush ships.
   */
  readonly apiVersions?: readonly string[];
  readonly plural: string;
  /** Names that bulrushctl accepts in addition to the CRD's short names. */
  readonly aliases?: readonly string[];
  readonly namespaced?: boolean;
  /**
   * The datastore kind to which drivers convert this kind, such as WorkloadEndpoint for Pod. Defaults to the kind
   * itself.
   */
  readonly listedAs?: string;
  /** True if the kind belongs to an add-on, and may therefore be missing from a healthy cluster. */
  readonly optional?: boolean;
  /** Reject unknown top-level fields, such as a misindented `selector`. */
  readonly strict?: boolean;
  /** Validates `metadata.name`. By default, the name must be a DNS subdomain. */
  readonly name?: Check<string>;
  readonly spec?: Schema;
  /** The schema of the status. Set for the kinds that have a status subresource in Kubernetes. */
  readonly status?: Schema;
  /** Schemas for top-level fields other than metadata, spec and status. */
  readonly fields?: Fields;
  /** Validation checks that apply to the resource as a whole. */
  readonly checks?: readonly Check<never>[];
  /** Set if Bulrush ships a CRD for the kind. */
  readonly crd?: {
    readonly description: string;
    readonly shortNames: readonly string[];
    readonly columns?: readonly PrinterColumn[];
    /** The fields of the spec that a field selector can name. */
    readonly selectableFields?: readonly string[];
    /** Restricts a Calico kind to one of the two API groups. */
    readonly only?: string;
    /** The spec schema for {@link CALICO_CRD_V1}, if it differs from the v3 schema. */
    readonly legacySpec?: Schema;
  };
}

type PrinterColumn = {
  readonly name: string;
  readonly type: "string" | "integer" | "number" | "boolean";
  readonly jsonPath: string;
};

/** Defines a `kubectl get` column that shows a field of the spec. */
function column(name: string, field: string, type: PrinterColumn["type"] = "string"): PrinterColumn {
  return { name, type, jsonPath: `.spec.${field}` };
}

const POLICY_COLUMNS = [column("Tier", "tier"), column("Order", "order", "number"), column("Selector", "selector")];
const STAGED_ACTION = column("Action", "stagedAction");
const CONTROLLER_STATUS = passThrough(object({}));

type KindTable<T> = { [Name in keyof T]: Declaration & Pick<T[Name], keyof T[Name] & "listedAs"> };

/** Returns the kind table unchanged, with a type that keeps only the kind names and `listedAs` as literals. */
function declare<const T extends Record<string, Declaration>>(table: T): KindTable<T> {
  return table as KindTable<T>;
}

/**
 * The declarations of all resource kinds. Non-Calico kinds have the prefix `Kubernetes`, because names such as
 * NetworkPolicy exist in both Calico and Kubernetes.
 */
const DECLARATIONS = declare({
  BGPConfiguration: {
    plural: "bgpconfigurations",
    spec: bgpConfigurationSpec,
    crd: {
      description: "BGP settings of the cluster or of one node.",
      shortNames: ["bgpconfig", "bgpconfigs"],
      columns: [column("AS", "asNumber"), column("Mesh", "nodeToNodeMeshEnabled", "boolean")],
    },
  },
  BGPFilter: {
    plural: "bgpfilters",
    spec: passThrough(bgpFilterSpec),
    crd: { description: "Filters the routes exchanged with a BGP peer.", shortNames: ["bgpf"] },
  },
  BGPPeer: {
    plural: "bgppeers",
    spec: passThrough(bgpPeerSpec),
    crd: {
      description: "A BGP peer of the selected nodes.",
      shortNames: ["bgpp"],
      columns: [
        column("Peer", "peerIP"),
        column("AS", "asNumber"),
        column("Node", "node"),
        column("Nodes", "nodeSelector"),
      ],
    },
  },
  BlockAffinity: {
    plural: "blockaffinities",
    spec: required(blockAffinitySpec),
    crd: {
      description: "Assigns a block of addresses to a host.",
      shortNames: ["baff", "affinity", "affinities"],
      columns: [column("CIDR", "cidr"), column("Node", "node"), column("State", "state")],
      legacySpec: required(legacyBlockAffinitySpec),
    },
  },
  CalicoNodeStatus: {
    plural: "caliconodestatuses",
    spec: required(nodeStatusRequest),
    status: passThrough(nodeStatusReport),
    crd: {
      description: "Requests a status report from a node.",
      shortNames: ["cns"],
      columns: [column("Node", "node"), column("Period", "updatePeriodSeconds", "integer")],
    },
  },
  ClusterInformation: {
    plural: "clusterinformations",
    strict: true,
    spec: clusterInformationSpec,
    crd: {
      description: "The version and type of the cluster, and whether its datastore is ready.",
      shortNames: ["clusterinfo", "clusterinfos"],
      columns: [
        column("Version", "calicoVersion"),
        column("Type", "clusterType"),
        column("Ready", "datastoreReady", "boolean"),
      ],
    },
  },
  FelixConfiguration: {
    plural: "felixconfigurations",
    spec: felixConfigurationSpec,
    checks: felixConfigurationChecks,
    crd: {
      description: "Agent settings for all nodes (default), one node (node.<name>) or selected nodes.",
      shortNames: ["felixconfig"],
      columns: [column("Nodes", "nodeSelector")],
    },
  },
  GlobalNetworkPolicy: {
    plural: "globalnetworkpolicies",
    strict: true,
    name: globalPolicyName,
    spec: globalNetworkPolicySpec,
    crd: {
      description: "A policy for hosts and for workloads in any namespace.",
      shortNames: ["gnp", "cgnp"],
      columns: POLICY_COLUMNS,
      selectableFields: ["tier"],
    },
  },
  GlobalNetworkSet: {
    plural: "globalnetworksets",
    aliases: ["globalnetset"],
    strict: true,
    spec: networkSetSpec,
    checks: [noNamespaceLabel],
    crd: {
      description: "Networks that policies select by label.",
      shortNames: ["gns"],
      legacySpec: legacyNetworkSetSpec,
    },
  },
  HostEndpoint: {
    plural: "hostendpoints",
    strict: true,
    spec: required(hostEndpointSpec),
    crd: {
      description: "A host interface that policies apply to.",
      shortNames: ["hep", "heps"],
      columns: [column("Node", "node"), column("Interface", "interfaceName"), column("Addresses", "expectedIPs")],
    },
  },
  IPAMBlock: {
    plural: "ipamblocks",
    spec: required(ipamBlockSpec),
    crd: {
      description: "A block of addresses and their owners.",
      shortNames: ["ipamb"],
      columns: [column("CIDR", "cidr"), column("Affinity", "affinity")],
    },
  },
  IPAMConfig: {
    plural: "ipamconfigs",
    spec: required(ipamConfigSpec),
    crd: { description: "Settings for address assignment.", shortNames: ["ipamcfg"], only: CALICO_CRD_V1 },
  },
  IPAMConfiguration: {
    plural: "ipamconfigurations",
    listedAs: "IPAMConfig",
    spec: required(ipamConfigSpec),
    crd: {
      description: "Settings for address assignment.",
      shortNames: ["ipamcfg", "ipamconfig", "ipamconfigs"],
      only: CALICO_V3,
    },
  },
  IPAMHandle: {
    plural: "ipamhandles",
    spec: required(ipamHandleSpec),
    crd: { description: "The addresses assigned under one handle.", shortNames: ["ipamh"] },
  },
  IPPool: {
    plural: "ippools",
    strict: true,
    spec: required(ipPoolSpec),
    status: CONTROLLER_STATUS,
    crd: {
      description: "Addresses for workloads and tunnels.",
      shortNames: ["pool"],
      columns: [
        column("CIDR", "cidr"),
        column("IPIP", "ipipMode"),
        column("VXLAN", "vxlanMode"),
        column("NAT", "natOutgoing", "boolean"),
        column("Disabled", "disabled", "boolean"),
      ],
    },
  },
  IPReservation: {
    plural: "ipreservations",
    spec: ipReservationSpec,
    crd: { description: "Addresses that are never assigned automatically.", shortNames: ["ipres"] },
  },
  KubeControllersConfiguration: {
    plural: "kubecontrollersconfigurations",
    aliases: ["kubecontrollersconfig"],
    spec: passThrough(controllersSpec),
    status: passThrough(controllersStatus),
    crd: { description: "Settings of Calico's controllers.", shortNames: ["kcconfig", "kcc", "kccs"] },
  },
  NetworkPolicy: {
    plural: "networkpolicies",
    aliases: ["np", "policy", "policies"],
    namespaced: true,
    strict: true,
    name: namespacedPolicyName,
    spec: networkPolicySpec,
    crd: {
      description: "A policy for workloads in one namespace.",
      // Calico also has "cnp", which is the short name of ClusterNetworkPolicy.
      shortNames: ["cnetpol", "caliconetworkpolicy"],
      columns: POLICY_COLUMNS,
      selectableFields: ["tier"],
    },
  },
  NetworkSet: {
    plural: "networksets",
    namespaced: true,
    strict: true,
    spec: networkSetSpec,
    checks: [noNamespaceLabel],
    crd: {
      description: "Networks that policies select by label.",
      shortNames: ["netset"],
      legacySpec: legacyNetworkSetSpec,
    },
  },
  Node: { plural: "nodes", aliases: ["no"], spec: nodeSpec, status: nodeStatus },
  Profile: { plural: "profiles", strict: true, spec: profileSpec },
  StagedGlobalNetworkPolicy: {
    plural: "stagedglobalnetworkpolicies",
    strict: true,
    name: globalPolicyName,
    spec: stagedGlobalNetworkPolicySpec,
    crd: {
      description: "A GlobalNetworkPolicy that is evaluated but not enforced.",
      shortNames: ["sgnp"],
      columns: [STAGED_ACTION, ...POLICY_COLUMNS],
      selectableFields: ["tier"],
    },
  },
  StagedKubernetesNetworkPolicy: {
    plural: "stagedkubernetesnetworkpolicies",
    namespaced: true,
    strict: true,
    spec: stagedKubernetesNetworkPolicySpec,
    crd: {
      description: "A Kubernetes NetworkPolicy that is evaluated but not enforced.",
      shortNames: ["sknp"],
      columns: [STAGED_ACTION],
    },
  },
  StagedNetworkPolicy: {
    plural: "stagednetworkpolicies",
    namespaced: true,
    strict: true,
    name: namespacedPolicyName,
    spec: stagedNetworkPolicySpec,
    crd: {
      description: "A NetworkPolicy that is evaluated but not enforced.",
      shortNames: ["snp", "scnp"],
      columns: [STAGED_ACTION, ...POLICY_COLUMNS],
      selectableFields: ["tier"],
    },
  },
  Tier: {
    plural: "tiers",
    strict: true,
    name: tierName,
    spec: tierSpec,
    status: CONTROLLER_STATUS,
    checks: builtInTierChecks,
    crd: {
      description: "An ordered group of policies.",
      shortNames: [],
      columns: [column("Order", "order", "number"), column("Default", "defaultAction")],
    },
  },
  WorkloadEndpoint: {
    plural: "workloadendpoints",
    aliases: ["wep"],
    namespaced: true,
    spec: required(workloadEndpointSpec),
  },
  KubernetesNamespace: { plural: "namespaces", apiVersion: "v1", aliases: ["ns"], listedAs: "Profile", name: dnsLabel },
  KubernetesNode: {
    plural: "nodes",
    apiVersion: "v1",
    listedAs: "Node",
    spec: kubernetesNodeSpec,
    status: kubernetesNodeStatus,
  },
  KubernetesPod: {
    plural: "pods",
    apiVersion: "v1",
    aliases: ["po"],
    namespaced: true,
    listedAs: "WorkloadEndpoint",
    spec: podSpec,
    status: podStatus,
  },
  KubernetesService: {
    plural: "services",
    apiVersion: "v1",
    aliases: ["svc"],
    namespaced: true,
    // Kubernetes permits a leading digit with RelaxedServiceNameValidation (KEP-5311).
    name: dnsLabel,
    spec: serviceSpec,
    status: serviceStatus,
  },
  KubernetesServiceAccount: {
    plural: "serviceaccounts",
    apiVersion: "v1",
    aliases: ["sa"],
    namespaced: true,
    listedAs: "Profile",
  },
  KubernetesNetworkPolicy: {
    plural: "networkpolicies",
    apiVersion: "networking.k8s.io/v1",
    aliases: ["knp", "netpol"],
    namespaced: true,
    strict: true,
    spec: kubernetesNetworkPolicySpec,
  },
  KubernetesEndpointSlice: {
    plural: "endpointslices",
    apiVersion: "discovery.k8s.io/v1",
    namespaced: true,
    fields: endpointSliceFields,
    checks: [addressesMatchType],
  },
  KubernetesClusterNetworkPolicy: {
    plural: "clusternetworkpolicies",
    optional: true,
    apiVersion: "policy.networking.k8s.io/v1alpha2",
    apiVersions: ["policy.networking.k8s.io/v1beta1", "policy.networking.k8s.io/v1alpha2"],
    strict: true,
    spec: required(clusterNetworkPolicySpec),
    status: CONTROLLER_STATUS,
    crd: {
      description: "A cluster administrator's policy for pods in any namespace.",
      shortNames: ["cnp"],
      columns: [column("Tier", "tier"), column("Priority", "priority", "integer")],
    },
  },
  KubernetesAdminNetworkPolicy: {
    plural: "adminnetworkpolicies",
    aliases: ["anp"],
    optional: true,
    apiVersion: "policy.networking.k8s.io/v1alpha1",
    strict: true,
    spec: required(adminNetworkPolicySpec),
    status: CONTROLLER_STATUS,
  },
  KubernetesBaselineAdminNetworkPolicy: {
    plural: "baselineadminnetworkpolicies",
    aliases: ["banp"],
    optional: true,
    apiVersion: "policy.networking.k8s.io/v1alpha1",
    strict: true,
    name: baselinePolicyName,
    spec: required(baselineAdminNetworkPolicySpec),
    status: CONTROLLER_STATUS,
  },
});

type Declarations = typeof DECLARATIONS;

/** A resource kind that datastore drivers can list and watch. */
export type DatastoreKind = {
  [Name in keyof Declarations]: Declarations[Name] extends { listedAs: infer List } ? List : Name;
}[keyof Declarations];

/** The definition of a resource kind, with defaults filled in for omitted properties. */
export interface KindInfo extends Declaration {
  readonly apiVersion: string;
  readonly kind: string;
  readonly namespaced: boolean;
  readonly listedAs: DatastoreKind;
  /** The schema of the whole resource. */
  readonly schema: Schema;
}

function resolve(key: string, declaration: Declaration): KindInfo {
  const { apiVersion = CALICO_V3, namespaced = false, listedAs = key, name = dnsSubdomain } = declaration;
  const { spec = object({}), status = CONTROLLER_STATUS, checks = [] } = declaration;
  const fields = {
    ...commonFields(name, namespaced, key.endsWith("NetworkPolicy")),
    spec,
    status,
    ...declaration.fields,
  };
  return {
    ...declaration,
    apiVersion,
    kind: key.replace(/^Kubernetes/, ""),
    namespaced,
    listedAs: listedAs as DatastoreKind,
    schema: (declaration.strict ? strictObject : object)(fields, ...(checks as Check<unknown>[])),
  };
}

/** Resource kinds by registry key. Every DatastoreKind, PolicyKind and ResourceKind is a valid key. */
export const KIND_BY_KEY = Object.fromEntries(
  Object.entries(DECLARATIONS).map(([key, declaration]) => [key, resolve(key, declaration)]),
) as Readonly<Record<keyof Declarations, KindInfo>>;

/** Every kind that Bulrush reads, Calico's first. */
export const KINDS: readonly KindInfo[] = Object.values(KIND_BY_KEY);

const BY_KIND = Map.groupBy(KINDS, ({ kind }) => kind);

/** Looks up a kind by the `apiVersion` and `kind` of a manifest. Calico's kinds are found under both API groups. */
export function lookupKind(apiVersion: string, kind: string): KindInfo | undefined {
  const normalizedVersion = apiVersion === CALICO_CRD_V1 ? CALICO_V3 : apiVersion;
  return BY_KIND.get(kind)?.find(
    (info) => info.apiVersions?.includes(apiVersion) ?? info.apiVersion === normalizedVersion,
  );
}

function groupOf(apiVersion: string): string {
  return apiVersion.slice(0, Math.max(0, apiVersion.indexOf("/")));
}

const SUPPORTED_GROUPS = new Set(
  [CALICO_CRD_V1, ...KINDS.map(({ apiVersion }) => apiVersion)].map(groupOf).filter(Boolean),
);

/** Kind names that other projects also use. */
const SHARED_NAMES = new Set([
  ...KINDS.filter(({ apiVersion }) => apiVersion !== CALICO_V3).map(({ kind }) => kind),
  "NetworkSet",
  "Tier",
  "Profile",
  "IPPool",
]);

/** The kinds of networking.k8s.io that are not policies. */
const OTHER_NETWORKING_KINDS = /^(?:Ingress|IngressClass|IPAddress|ServiceCIDR|ClusterCIDR)$/;

const POLICY_NAMES = [...BY_KIND.keys()].filter((kind) => kind.endsWith("NetworkPolicy"));

/** Returns whether an unknown kind is more likely a typo than another project's resource. */
export function isLikelyTypo(apiVersion: string, kind: string): boolean {
  const group = groupOf(apiVersion);
  if (SUPPORTED_GROUPS.has(group)) return !(group === "networking.k8s.io" && OTHER_NETWORKING_KINDS.test(kind));
  // A group without a dot, such as `extensions`, belongs to Kubernetes and cannot hold another project's policy.
  if (!group.includes(".") && (POLICY_NAMES.includes(kind) || nearestName(kind, POLICY_NAMES))) return true;
  if (!BY_KIND.has(kind)) return false;
  return group === "" || !SHARED_NAMES.has(kind) || nearestName(group, SUPPORTED_GROUPS) !== undefined;
}
