export {
  errorAt,
  type FieldPath,
  formatIssue,
  formatPath,
  isBlocking,
  isWithin,
  type Issue,
  warningAt,
} from "./issue.ts";
export { plainValue, valueFromPlain } from "./v1/json.ts";
export type {
  BlockAffinityKey,
  Key,
  KeyType,
  PolicyKey,
  PolicyKind,
  ResourceKey,
  ResourceKind,
  WorkloadEndpointKey,
} from "./v1/key.ts";
export { POLICY_KINDS } from "./v1/key.ts";
export { objectName } from "./object-name.ts";
export { namespaceTerm } from "./v1/namespace-term.ts";
export { isWireguardKey, parseAsNumber } from "./v1/node-fields.ts";
export { formatKey, parseKey } from "./v1/path.ts";
export {
  hasPorts,
  isNumericPort,
  LINK_LOCAL_TYPES,
  SECOND_VETH_CIDRS,
  parsePort,
  parseProtocol,
  type Port,
  type Protocol,
  PROTOCOL_NAMES,
  PROTOCOL_NUMBERS,
  protocolNumber,
} from "./v1/protocol.ts";
export { readKV } from "./v1/read-kv.ts";
export type { Direction, HTTPMatch, LabelMap, Rule } from "./v1/rule.ts";
export { sameValue } from "./v1/same-value.ts";
export { SYNCER_TYPES, type SyncerType } from "./v1/syncer-type.ts";
export { derivedVtepMac } from "./v1/vtep-mac.ts";
export { isPendingEndpoint } from "./v1/pending-endpoint.ts";
export type { SyncerCallbacks, SyncStatus, Update, UpdateType } from "./v1/update.ts";
export {
  type Block,
  type BlockAffinity,
  type BlockAttribute,
  type ClusterCounts,
  type EndpointPort,
  type HostEndpoint,
  type IPPool,
  type NetworkSet,
  type PeerGroup,
  type Policy,
  type ProfileLabels,
  type ProfileRules,
  type QoSControls,
  type Scope,
  type Tier,
  type Value,
  blockOwner,
  type ValueOf,
  type Wireguard,
  type WorkloadEndpoint,
} from "./v1/value.ts";
export {
  describeChanges,
  describeRollback,
  formatTimestamp,
  ROLLBACK_ANNOTATIONS,
  rollbackOf,
  stateInEffect,
  updateInEffect,
} from "./v1/rollback.ts";
export { serviceOfSlice, servicesNamedBy } from "./v1/service-references.ts";
export {
  NAME_LABEL,
  LAST_TIER,
  OVER_BUDGET_LABEL,
  NAMESPACE_LABEL,
  NAMESPACE_LABEL_PREFIX,
  NAMESPACE_PROFILE_PREFIX,
  ORCHESTRATOR_LABEL,
  SERVICE_ACCOUNT_LABEL,
  SERVICE_ACCOUNT_LABEL_PREFIX,
  SERVICE_ACCOUNT_PROFILE_PREFIX,
  CONTESTED_ADDRESSES_ANNOTATION,
  EARLY_ADDRESSES_ANNOTATION,
  STATUS_ANNOTATION,
  STATUS_CONDITION,
  isMirrorPod,
  MIRROR_ANNOTATION,
  UNCONFIRMED_ADDRESSES_ANNOTATION,
  NETWORKING_ANNOTATION,
  STARTUP_TAINT,
  STARTUP_TAINT_KEYS,
  KARPENTER_STARTUP_TAINT,
  ADDED_TAINT_VALUE,
  FLANNEL_BACKEND_ANNOTATION,
  BFD_ANNOTATION,
  hasContestedAddresses,
  hasDisputedAddresses,
  hasEarlyAddresses,
  hasUnconfirmedAddresses,
  ruleCounts,
  RULE_COUNT_ANNOTATIONS,
  uidHash,
  SERVICE_NAME_LABEL,
  UNKNOWN_ORDER,
  UNKNOWN_TIER,
} from "./v1/well-known.ts";
export {
  type BGPConfigurationResource,
  type BGPFilterResource,
  type BGPFilterRule,
  type BGPPeerResource,
  parsePeerAddress,
} from "./v3/bgp.ts";
export {
  AUTO_HOST_ENDPOINTS_ANNOTATION,
  autoCreateChoiceOf,
  CREATED_BY_LABEL,
  type HostEndpointSettings,
  hostEndpointSettingsOf,
  type HostEndpointTemplate,
  isControllersConfiguration,
  parseInterfacePattern,
} from "./v3/auto-host-endpoints.ts";
export type { ClusterInformationSpec, FelixConfigurationResource } from "./v3/configuration.ts";
export { applyDefaults, isCalicoVersion } from "./v3/defaults.ts";
export { canonicalSpelling, withCanonicalAddresses } from "./v3/legacy-addresses.ts";
export type {
  EndpointPortSpec,
  HostEndpointSpec,
  WorkloadEndpointResource,
  WorkloadEndpointSpec,
} from "./v3/endpoint.ts";
export type { BlockAffinitySpec, IPPoolSpec } from "./v3/ipam.ts";
export { fieldsOf, isObject, type JsonObject } from "./v3/json-object.ts";
export {
  CALICO_CRD_V1,
  CALICO_V3,
  type DatastoreKind,
  KIND_BY_KEY,
  lookupKind,
  type KindInfo,
  KINDS,
} from "./v3/kind.ts";
export { isCalicoKind, isClusterKind, isPolicyKind, policyKeyOf } from "./v3/policy-kinds.ts";
export type {
  EndpointSliceResource,
  KubernetesNodeResource,
  PodResource,
  ServiceResource,
} from "./v3/kubernetes-core.ts";
export type {
  AdminNetworkPolicySpec,
  AdminPolicyPort,
  ClusterNetworkPolicySpec,
  ClusterPolicyPeer,
  ClusterPolicyProtocol,
  ClusterPolicyRule,
  ClusterPolicySubject,
  KubernetesNetworkPolicySpec,
  KubernetesPolicyPeer,
  KubernetesPolicyPort,
  LabelSelector,
} from "./v3/kubernetes-policy.ts";
export {
  allNodeAddresses,
  type NodeAddresses,
  nodeAddresses,
  podNetworkAddresses,
  reportedAddresses,
  TUNNEL_KINDS,
  type TunnelKind,
} from "./v3/node-addresses.ts";
export type { NodeAddressSpec, NodeBgpSpec, NodeResource, NodeSpec } from "./v3/node.ts";
export { deletionRisk, FORCE_DELETE_ANNOTATION } from "./v3/deletion.ts";
export { BUILT_IN_TIERS, calicoPolicyTypes, kubernetesPolicyTypes } from "./v3/policy-defaults.ts";
export type {
  CalicoPolicySpec,
  GlobalNetworkPolicyResource,
  GlobalNetworkPolicySpec,
  NetworkPolicyResource,
  NetworkSetSpec,
  ProfileResource,
  ProfileSpec,
  TierSpec,
} from "./v3/policy.ts";
export type { Resource, ResourceMetadata, ResourceOf, StringMap } from "./v3/resource.ts";
export type { EntityRule, RuleSpec } from "./v3/rule.ts";
export { ASSIGNED_USES, SERVICE_USES, serviceAddresses, type ServiceUse } from "./v3/service-addresses.ts";
export { MAX_RESOURCE_NESTING, plainDataIssue } from "./validation/plain-data.ts";
export { validateEnvelope, validateResource } from "./validation/validate-resource.ts";
export { validateV1 } from "./validation/validate-v1.ts";
export { canonicalDomain, isDomainPattern, matchesDomain, patternsMatching } from "./v1/domain-name.ts";
export { isOpenToWorkloads, standardTunnels, type TunnelTraffic } from "./standard-tunnels.ts";
export { dnsSubdomain } from "./schema/formats.ts";
