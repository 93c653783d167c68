import type { FelixConfig } from "@bulrush/config";

/** RT_TABLE_DEFAULT, RT_TABLE_MAIN and RT_TABLE_LOCAL. */
const KERNEL_TABLES: ReadonlySet<number> = new Set([253, 254, 255]);

/** The packet mark bits of the ruleset, allocated from the lowest bit of `NftablesMarkMask`. */
export interface MarkBits {
  /** Policy has allowed the packet. */
  readonly accept: number;
  /** A rule has passed the packet to the next tier. */
  readonly pass: number;
  /** Reserved, as in Calico. */
  readonly drop: number;
  /** The packet matches all blocks of the rule so far. In raw chains: it came from a workload. */
  readonly scratch0: number;
  /** The packet matches the current block. */
  readonly scratch1: number;
}

/** The agent's parsed settings and the values that the dataplane derives from them. */
export type DataplaneConfig = Readonly<ReturnType<typeof dataplaneConfig>>;

/** Adds the derived values. Times are in milliseconds; 0 disables a timer. The result survives a structured clone. */
export function dataplaneConfig(settings: FelixConfig) {
  const bits = Array.from({ length: 32 }, (_, shift) => 2 ** shift).filter((bit) => settings.NftablesMarkMask & bit);
  const [accept = 0, pass = 0, drop = 0, scratch0 = 0, scratch1 = 0, spareBit = 0] = bits;
  const marks: MarkBits = { accept, pass, drop, scratch0, scratch1 };
  const wireguard = byFamily(
    spareBit !== 0 && settings.WireguardEnabled,
    spareBit !== 0 && settings.WireguardEnabledV6 && settings.Ipv6Support,
  );
  const derived = {
    marks,
    /** Cleared at start-up if the kernel lacks the feature, as is `flowOffload`. */
    ipv6Support: settings.Ipv6Support,
    flowOffload: settings.NFTablesFlowTableOffload === "All",
    ipForwarding: settings.IPForwarding === "Enabled",
    allowSpoofedSources: settings.WorkloadSourceSpoofing === "Any",
    flowLog: settings.FlowLogsLocalReporter === "Enabled",
    floatingIps: settings.FloatingIPs === "Enabled",
    localReachability: settings.LocalSubnetL2Reachability === "PodsAndLoadBalancers",
    /** With the Kubernetes datastore, a pod's address is published only after its interface exists. */
    kubernetesDatastore: settings.DatastoreType === "kubernetes",
    isAks: settings.ClusterType.some((word) => /^aks$/i.test(word)),
    openstack: openstackConfig(settings),
    logBurst: settings.LogActionRateLimitBurst || 5,
    clusterRoutes: {
      ipip: ["Enabled", "EnabledIPIPOnly"].includes(settings.ProgramClusterRoutes),
      noEncap: ["Enabled", "EnabledNoEncapOnly"].includes(settings.ProgramClusterRoutes),
    },
    vxlanMtu: byFamily(settings.VXLANMTU, settings.VXLANMTUV6),
    routePriority: byFamily(settings.IPv4NormalRoutePriority, settings.IPv6NormalRoutePriority),
    elevatedRoutePriority: byFamily(settings.IPv4ElevatedRoutePriority, settings.IPv6ElevatedRoutePriority),
    wireguard,
    /** Marks packets that must bypass WireGuard, including its own. 0 without WireGuard. */
    wireguardMark: wireguard[4] || wireguard[6] ? spareBit : 0,
    wireguardMtu: byFamily(settings.WireguardMTU, settings.WireguardMTUV6),
    wireguardPort: byFamily(settings.WireguardListeningPort, settings.WireguardListeningPortV6),
    wireguardDevice: byFamily(settings.WireguardInterfaceName, settings.WireguardInterfaceNameV6),
    wireguardTables: wireguardTables(settings),
    wireguardKeepaliveSeconds: Math.max(0, Math.round(settings.WireguardPersistentKeepAlive)),
    liveMigrationConvergenceMs: toMs(settings.LiveMigrationRouteConvergenceTime),
    localReachabilityRefreshMs: toMs(settings.LocalSubnetL2ReachabilityRefreshInterval),
    nftablesRefreshMs: toMs(settings.NftablesRefreshInterval),
    ipsetsRefreshMs: toMs(settings.IpsetsRefreshInterval),
    routeRefreshMs: toMs(settings.RouteRefreshInterval),
    interfaceRefreshMs: toMs(settings.InterfaceRefreshInterval),
  };
  return { ...settings, ...derived };
}

function byFamily<T>(ipv4: T, ipv6: T): Readonly<Record<4 | 6, T>> {
  return { 4: ipv4, 6: ipv6 };
}

function toMs(seconds: number): number {
  return Math.max(0, seconds * 1000);
}

/** Returns undefined unless the workloads are OpenStack VMs. */
function openstackConfig({ ClusterType, InterfacePrefix, MetadataAddr: address, MetadataPort: port }: FelixConfig) {
  const isOpenstack =
    ClusterType.some((word) => /openstack/i.test(word)) ||
    InterfacePrefix.includes("tap") ||
    (address !== undefined && address !== "127.0.0.1");
  return isOpenstack ? { metadata: address === undefined ? undefined : { address, port } } : undefined;
}

/** Returns the first two configured tables that are not the kernel's own. Tables 1 and 2 make up for missing ones. */
function wireguardTables({ RouteTableRange, RouteTableRanges }: FelixConfig) {
  const tables = new Set<number>();
  for (const { first, last } of RouteTableRanges.concat(RouteTableRange ?? []))
    for (let table = first; table <= last && tables.size < 2; table++) if (!KERNEL_TABLES.has(table)) tables.add(table);
  const [ipv4 = 1, ipv6 = ipv4 === 2 ? 1 : 2] = tables;
  return byFamily(ipv4, ipv6);
}
