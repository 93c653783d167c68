/** The label that holds an endpoint's namespace. Every pod endpoint has it. */
export const NAMESPACE_LABEL = "projectcalico.org/namespace";
/** The label that holds an endpoint's orchestrator, which is "k8s" for pods. */
export const ORCHESTRATOR_LABEL = "projectcalico.org/orchestrator";
/** The label that holds the name of a pod's service account, if it has one. */
export const SERVICE_ACCOUNT_LABEL = "projectcalico.org/serviceaccount";

/** The key prefix of labels that an endpoint inherits from its namespace. */
export const NAMESPACE_LABEL_PREFIX = "pcns.";
/** The key prefix of labels that an endpoint inherits from its service account. */
export const SERVICE_ACCOUNT_LABEL_PREFIX = "pcsa.";
/**
 * The label that holds the name of a namespace or service account. Endpoints inherit it with a `pcns.` or `pcsa.`
 * prefix.
 */
export const NAME_LABEL = "projectcalico.org/name";

/** The name prefix of namespace profiles: `kns.<namespace>`. */
export const NAMESPACE_PROFILE_PREFIX = "kns.";
/** The name prefix of service account profiles: `ksa.<namespace>.<name>`. */
export const SERVICE_ACCOUNT_PROFILE_PREFIX = "ksa.";

/**
 * The annotation that Bulrush sets on the workload endpoint of an unfinished pod whose status has no address. Its value
 * is "early" if the endpoint's addresses come from {@link EARLY_ADDRESSES_ANNOTATION}, and "true" if they come from a
 * CNI plugin's annotation or there are none. The value "disputed" marks an endpoint whose addresses were removed because
 * the pod's status has an address of another node. Setting this annotation on the pod itself has no effect.
 */
export const UNCONFIRMED_ADDRESSES_ANNOTATION = "bulrush.io/unconfirmed-addresses";

/**
 * The annotation that Bulrush sets on a workload endpoint whose addresses were removed because something else has or
 * claims one, unless it is "disputed". Other nodes may take the pod for that rival.
 */
export const CONTESTED_ADDRESSES_ANNOTATION = "bulrush.io/contested-addresses";

/**
 * The pod annotation in which the agent of the pod's node publishes the pod's addresses, separated by commas, until the
 * kubelet has reported them in the status.
 */
export const EARLY_ADDRESSES_ANNOTATION = "bulrush.io/pod-ips";

/** The annotation in which the status writer reports on a Kubernetes NetworkPolicy. */
export const STATUS_ANNOTATION = "bulrush.io/status";
/** The type of the condition in which the manager writes the status of a cluster-scoped Kubernetes policy. */
export const STATUS_CONDITION = "bulrush.io/Enforced";

/**
 * Marks a Node's address annotations as written by Bulrush's networking. Calico uses the same keys, and cleanup must not
 * remove its values. The value is "BGP" or "CrossSubnet" if that is the node's mode, and otherwise "true".
 */
export const NETWORKING_ANNOTATION = "projectcalico.org/BulrushNetworking";

/** The Node annotation in which Flannel names its backend, such as `vxlan`. */
export const FLANNEL_BACKEND_ANNOTATION = "flannel.alpha.coreos.com/backend-type";

/** If `true`, enables BFD for the sessions of a BGPPeer, or for the mesh of a BGPConfiguration. */
export const BFD_ANNOTATION = "bulrush.io/bfd";

/**
 * The annotations of a converted Kubernetes policy that give the number of v1 rules for each of its rules, separated by
 * commas. They are absent if every count is 1, and are used only for display.
 */
export const RULE_COUNT_ANNOTATIONS = {
  ingress: "bulrush.io/ingress-rule-counts",
  egress: "bulrush.io/egress-rule-counts",
} as const;

/** Returns the counts of a policy's {@link RULE_COUNT_ANNOTATIONS}, or undefined if every count is 1. */
export function ruleCounts({ annotations }: Annotated, direction: "ingress" | "egress"): number[] | undefined {
  return annotations?.get(RULE_COUNT_ANNOTATIONS[direction])?.split(",").map(Number);
}

interface Annotated {
  readonly annotations?: ReadonlyMap<string, string>;
}

/** Returns whether an endpoint's addresses, if any, come from a pod annotation, which a tenant may have written. */
export function hasUnconfirmedAddresses(endpoint: Annotated): boolean {
  return endpoint.annotations?.has(UNCONFIRMED_ADDRESSES_ANNOTATION) === true;
}

/** Holds the UID that the kubelet gives a static pod. The API server refuses to add, change or remove it. */
export const MIRROR_ANNOTATION = "kubernetes.io/config.mirror";

/** Returns whether an endpoint is that of a mirror pod, which its own node has created. */
export function isMirrorPod(endpoint: Annotated): boolean {
  return endpoint.annotations?.has(MIRROR_ANNOTATION) === true;
}

/** Returns whether an endpoint has no addresses because the pod's status has one that belongs to another node. */
export function hasDisputedAddresses(endpoint: Annotated): boolean {
  return endpoint.annotations?.get(UNCONFIRMED_ADDRESSES_ANNOTATION) === "disputed";
}

/** Returns whether an endpoint has {@link CONTESTED_ADDRESSES_ANNOTATION}. */
export function hasContestedAddresses(endpoint: Annotated): boolean {
  return endpoint.annotations?.has(CONTESTED_ADDRESSES_ANNOTATION) === true;
}

/** Returns whether an endpoint's addresses come from {@link EARLY_ADDRESSES_ANNOTATION}. */
export function hasEarlyAddresses(endpoint: Annotated): boolean {
  return endpoint.annotations?.get(UNCONFIRMED_ADDRESSES_ANNOTATION) === "early";
}

/**
 * Returns the 32-bit FNV-1a hash of a pod's UID. It tells pods of the same name apart, and is a quarter of the size of
 * the UID in a compressed snapshot.
 */
export function uidHash(uid: string): number {
  let hash = 0x811c_9dc5;
  for (let i = 0; i < uid.length; i++) hash = Math.imul(hash ^ uid.charCodeAt(i), 0x0100_0193);
  return hash >>> 0;
}

/**
 * An object that exceeds a budget or limit is replaced by a placeholder with this label. The label's value is "contents"
 * if only the object's contents were dropped, or "labels" if some of its labels were dropped too.
 */
export const OVER_BUDGET_LABEL = "bulrush.io/over-budget";

/** The label that names the Service of an EndpointSlice. */
export const SERVICE_NAME_LABEL = "kubernetes.io/service-name";

/**
 * The order of a policy or tier whose own order is invalid. It sorts first and, unlike -Infinity, can be serialized as
 * JSON. The calculation graph allows nothing in a tier with this order.
 */
export const UNKNOWN_ORDER: number = -Number.MAX_VALUE;
/** The tier of an invalid policy that must deny first. It has no Tier resource, allows nothing and passes by default. */
export const UNKNOWN_TIER = "_invalid";
/**
 * The tier of an invalid policy that must override no other policy. It has no Tier resource, sorts last and denies by
 * default.
 */
export const LAST_TIER = "_last";

/**
 * The key of the taint that keeps pods off a new node until its agent enforces policy. The cluster autoscaler knows by
 * the prefix that the taint is temporary, also where its flags cannot be changed.
 */
export const STARTUP_TAINT = "startup-taint.cluster-autoscaler.kubernetes.io/bulrush";
/** The key of the startup taint on Karpenter's Nodes. Karpenter launches no further node because of a taint with this prefix. */
export const KARPENTER_STARTUP_TAINT = "readiness.k8s.io/bulrush";
export const STARTUP_TAINT_KEYS: readonly string[] = [STARTUP_TAINT, KARPENTER_STARTUP_TAINT];
/** The value of a startup taint that Typha added. Any other belongs to the operator, and only an agent removes it. */
export const ADDED_TAINT_VALUE = "added-by-typha";
