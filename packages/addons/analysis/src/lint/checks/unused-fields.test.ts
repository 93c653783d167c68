import assert from "node:assert/strict";
import { test } from "node:test";
import { CALICO_V3, fieldsOf, formatPath, KINDS } from "@bulrush/model";
import { lint } from "../lint.ts";
import { UNUSED_FIELDS } from "./unused-fields.ts";

const POLICY = "tier order selector serviceAccountSelector types performanceHints ingress egress";
const GLOBAL_POLICY = `${POLICY} namespaceSelector doNotTrack preDNAT applyOnForward`;
const IPAM_SETTINGS = "strictAffinity autoAllocateBlocks maxBlocksPerHost ipCooldownSeconds";

/**
 * The fields that Bulrush acts on, or that only record a fact. A list counts as one field: `every-field.test.ts` covers
 * the fields of rules.
 */
const USED_FIELDS: Readonly<Record<string, string>> = {
  BGPConfiguration: `serviceLoadBalancerIPs serviceExternalIPs serviceClusterIPs logSeverityScreen nodeToNodeMeshEnabled
    asNumber serviceLoadBalancerAggregation communities prefixAdvertisements listenPort nodeMeshPassword.secretKeyRef
    nodeMeshMaxRestartTime bindMode ignoredInterfaces ipv4NormalRoutePriority ipv6NormalRoutePriority programClusterRoutes`,
  BGPFilter: "exportV4 importV4 exportV6 importV6",
  BGPPeer: `node nodeSelector peerIP asNumber peerSelector reachableBy keepOriginalNextHop nextHopMode password.secretKeyRef
    sourceAddress maxRestartTime keepaliveTime numAllowedLocalASNumbers ttlSecurity filters reversePeering localASNumber`,
  BlockAffinity: "state node type cidr deleted",
  CalicoNodeStatus: "node classes updatePeriodSeconds",
  ClusterInformation: "clusterGUID clusterType calicoVersion datastoreReady variant",
  GlobalNetworkPolicy: GLOBAL_POLICY,
  GlobalNetworkSet: "nets allowedEgressDomains",
  HostEndpoint: "node interfaceName expectedIPs profiles ports",
  IPAMBlock: `cidr affinity affinityClaimTime allocations unallocated attributes sequenceNumber
    sequenceNumberForAllocation deleted strictAffinity`,
  IPAMConfig: IPAM_SETTINGS,
  IPAMConfiguration: IPAM_SETTINGS,
  IPAMHandle: "handleID block deleted",
  IPPool: "cidr ipipMode vxlanMode natOutgoing disabled disableBGPExport blockSize nodeSelector allowedUses",
  IPReservation: "reservedCIDRs",
  KubeControllersConfiguration: `controllers.node.hostEndpoint.autoCreate controllers.node.hostEndpoint.templates
    controllers.node.hostEndpoint.createDefaultHostEndpoint`,
  NetworkPolicy: POLICY,
  NetworkSet: "nets allowedEgressDomains",
  Node: `bgp.asNumber bgp.ipv4Address bgp.ipv6Address bgp.ipv4IPIPTunnelAddr bgp.routeReflectorClusterID interfaces orchRefs
    ipv4VXLANTunnelAddr vxlanTunnelMACAddr ipv6VXLANTunnelAddr vxlanTunnelMACAddrV6 wireguard.interfaceIPv4Address
    wireguard.interfaceIPv6Address addresses`,
  Profile: "ingress egress labelsToApply",
  StagedGlobalNetworkPolicy: `${GLOBAL_POLICY} stagedAction`,
  StagedKubernetesNetworkPolicy: "podSelector policyTypes ingress egress stagedAction",
  StagedNetworkPolicy: `${POLICY} stagedAction`,
  Tier: "order defaultAction",
  WorkloadEndpoint: `orchestrator workload node containerID pod endpoint serviceAccountName ipNetworks ipv4Gateway
    ipv6Gateway profiles interfaceName mac ports allowSpoofedSourcePrefixes qosControls`,
};

/** Returns the paths of a schema's leaves, and of the objects in `whole` instead of their fields. */
function leavesOf(schema: unknown, whole: readonly string[], path: readonly string[] = []): string[] {
  const { wrapped, entries } = fieldsOf(schema);
  if (wrapped !== undefined) return leavesOf(wrapped, whole, path);
  if (entries === undefined || whole.includes(path.join("."))) return [path.join(".")];
  return Object.entries(fieldsOf(entries)).flatMap(([name, field]) => leavesOf(field, whole, [...path, name]));
}

// The settings table classifies the fields of FelixConfiguration.
for (const { kind, spec } of KINDS.filter((it) => it.apiVersion === CALICO_V3 && it.kind !== "FelixConfiguration"))
  test(`each field of ${kind} is either used or warned about`, () => {
    const classified = [...(USED_FIELDS[kind]?.split(/\s+/) ?? []), ...Object.keys(UNUSED_FIELDS[kind] ?? {})];
    assert.deepEqual(leavesOf(spec, classified).sort(), classified.sort());
  });

const CONTROLLERS = "KubeControllersConfiguration";
const automatic = (fields: object): object => ({
  controllers: { node: { hostEndpoint: { autoCreate: "Enabled", ...fields } } },
});

const PERIOD = { reconcilerPeriod: "5m0s" };
/** The default configuration that Calico's kube-controllers creates if none exists. */
const CALICO_DEFAULTS = {
  logSeverityScreen: "Info",
  healthChecks: "Enabled",
  etcdV3CompactionPeriod: "10m0s",
  prometheusMetricsPort: 9094,
  controllers: {
    node: {
      ...PERIOD,
      syncLabels: "Enabled",
      leakGracePeriod: "15m0s",
      hostEndpoint: { autoCreate: "Disabled", createDefaultHostEndpoint: "Enabled" },
    },
    policy: PERIOD,
    workloadEndpoint: PERIOD,
    serviceAccount: PERIOD,
    namespace: PERIOD,
    loadBalancer: { assignIPs: "AllServices" },
    migration: { policyNameMigrator: "Enabled" },
  },
};

for (const [kind, name, spec, fields] of [
  [CONTROLLERS, "default", CALICO_DEFAULTS, []],
  ["IPAMConfiguration", "default", { kubeVirtVMAddressPersistence: "Enabled" }, []],
  ["IPAMConfiguration", "default", { kubeVirtVMAddressPersistence: "Disabled" }, []],
  [CONTROLLERS, "default", { healthChecks: "Enabled", etcdV3CompactionPeriod: "10m0s", debugProfilePort: 0 }, []],
  [CONTROLLERS, "default", { etcdV3CompactionPeriod: "1m" }, ["spec.etcdV3CompactionPeriod"]],
  [CONTROLLERS, "default", { controllers: { node: { syncLabels: "Disabled" } } }, ["spec.controllers.node.syncLabels"]],
  [CONTROLLERS, "default", automatic({ templates: [{ interfacePattern: "eth" }] }), []],
  [CONTROLLERS, "default", automatic({ templates: [{}] }), ["spec.controllers.node.hostEndpoint.templates[0]"]],
  [CONTROLLERS, "other", automatic({}), ["spec.controllers.node.hostEndpoint.autoCreate"]],
  ["BGPPeer", "a", { localWorkloadSelector: "all()", asNumber: 1 }, ["spec.localWorkloadSelector"]],
  ["BGPPeer", "a", { localWorkloadSelector: "" }, []],
  ["IPPool", "a", { cidr: "10.0.0.0/16", assignmentMode: "Automatic" }, []],
  ["IPPool", "a", { cidr: "10.0.0.0/16", namespaceSelector: "has(a)" }, ["spec.namespaceSelector"]],
] as const)
  test(`${kind} ${name} with ${JSON.stringify(spec)} has ${fields.length} fields without effect`, () => {
    const resource = { apiVersion: CALICO_V3, kind, metadata: { name }, spec };
    const warnings = lint([{ resource, source: { file: "", document: 0, line: 0 } }], []);
    const paths = warnings.flatMap(({ code, path }) => (code === "setting-without-effect" ? formatPath(path) : []));
    assert.deepEqual(paths, fields);
  });
