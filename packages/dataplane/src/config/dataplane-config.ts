import { minOf } from "@bulrush/base";
import { FELIX_TABLE, type FelixConfig } from "@bulrush/config";
import type { MissingFeatures } from "./kernel-features.ts";

/** Reserved routing tables: RT_TABLE_DEFAULT, RT_TABLE_MAIN and RT_TABLE_LOCAL. */
const KERNEL_TABLES: ReadonlySet<number> = new Set([253, 254, 255]);

/** The packet mark bits of the ruleset, allocated from the lowest bit of `NftablesMarkMask`. */
export interface MarkBits {
  /** All of the bits below. Rules clear them before a packet is routed, unless a later hook needs one. */
  readonly all: number;
  /** Mark bit that is set when policy has allowed the packet. */
  readonly accept: number;
  /** Mark bit that is set when a rule has passed the packet to the next tier. */
  readonly pass: number;
  /** Mark bit that an endpoint or policy chain sets for a packet that its caller must reject. */
  readonly drop: number;
  /**
   * Mark bit for a packet that IPVS has relayed, from the output hook to the postrouting hook. It is the same bit as
   * `drop`, and is cleared before any endpoint chain runs.
   */
  readonly relay: number;
  /**
   * Mark bit for rules with several lists of alternatives, such as CIDRs and ports. It stays set while the packet has
   * matched every list so far.
   */
  readonly scratch0: number;
  /**
   * Mark bit that is set if the packet matches the list of alternatives, such as CIDRs or ports, that a rule is
   * currently evaluating.
   */
  readonly scratch1: number;
  /** Bit of the conntrack mark, not the packet mark, for a connection that a domain name rule admitted. */
  readonly resolved: number;
  /** Bit of the conntrack mark for a connection that has a local pod's address, but began on another network. */
  readonly foreign: number;
}

/** The agent's parsed settings and the values that the dataplane derives from them. */
export type DataplaneConfig = Readonly<ReturnType<typeof dataplaneConfig>>;

/**
 * Returns the settings plus the values derived from them. Derived `*Ms` intervals are in milliseconds, and 0 disables
 * the timer. The result supports structured cloning.
 */
// oxlint-disable-next-line bulrush/declared-return-type -- DataplaneConfig is derived from the result.
export function dataplaneConfig(settings: FelixConfig) {
  const bits = Array.from({ length: 32 }, (_, shift) => 2 ** shift).filter((bit) => settings.NftablesMarkMask & bit);
  const [accept = 0, pass = 0, drop = 0, scratch0 = 0, scratch1 = 0, spareBit = 0] = bits;
  const all = accept + pass + drop + scratch0 + scratch1;
  const marks: MarkBits = {
    all,
    accept,
    pass,
    drop,
    relay: drop,
    scratch0,
    scratch1,
    resolved: scratch1,
    foreign: pass,
  };
  const wireguard = byFamily(
    spareBit !== 0 && settings.WireguardEnabled,
    spareBit !== 0 && settings.WireguardEnabledV6 && settings.Ipv6Support,
  );
  const routesMode = settings.ProgramClusterRoutes;
  const derived = {
    marks,
    /** Filled in at startup, from a probe of the kernel. */
    missingFeatures: new Set() as MissingFeatures,
    /** `ipv6Support` and `packetLog` are cleared at startup if the kernel lacks the feature. */
    ipv6Support: settings.Ipv6Support,
    allowSpoofedSources: settings.WorkloadSourceSpoofing === "Any",
    flowLog: settings.FlowLogsLocalReporter === "Enabled",
    /** Whether rules copy denied packets and DNS replies to the flow log. */
    packetLog: settings.FlowLogsLocalReporter === "Enabled",
    /** Felix assumes this by default only up to Linux 5.7, which the agent does not support. */
    checksumOffloadBroken:
      settings.FeatureDetectOverride.findLast(({ name }) => name === "ChecksumOffloadBroken")?.isOn === true,
    /** With the Kubernetes datastore, a pod's address is published only after its interface exists. */
    kubernetesDatastore: settings.DatastoreType === "kubernetes",
    logBurst: settings.LogActionRateLimitBurst || 5,
    clusterRoutes: {
      /** Undefined if the agent programs IPIP routes only until it finds one of BIRD's. */
      ipip: routesMode && (routesMode === "Enabled" || routesMode === "EnabledIPIPOnly"),
      noEncap: routesMode === "Enabled" || routesMode === "EnabledNoEncapOnly",
    },
    hasMtuPattern: settings.MTUIfacePattern.source !== FELIX_TABLE.MTUIfacePattern.default,
    routePriority: byFamily(settings.IPv4NormalRoutePriority, settings.IPv6NormalRoutePriority),
    wireguard,
    /**
     * Mark bit for packets that must bypass WireGuard, including the encrypted packets that WireGuard sends. 0 if
     * WireGuard is disabled.
     */
    wireguardMark: wireguard[4] || wireguard[6] ? spareBit : 0,
    wireguardPort: byFamily(settings.WireguardListeningPort, settings.WireguardListeningPortV6),
    wireguardDevice: byFamily(settings.WireguardInterfaceName, settings.WireguardInterfaceNameV6),
    wireguardTables: wireguardTables(settings),
    wireguardKeepaliveSeconds: Math.max(0, Math.round(settings.WireguardPersistentKeepAlive)),
    /** Undefined for "auto". */
    nftablesRefreshMs: nftablesRefreshMs(settings),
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

/** One dump reads both chains and IP sets, so the shorter interval applies, and it takes both settings to disable it. */
function nftablesRefreshMs({ IpsetsRefreshInterval, NftablesRefreshInterval }: FelixConfig): number | undefined {
  const intervals = [NftablesRefreshInterval, IpsetsRefreshInterval];
  const enabled = intervals.filter((seconds): seconds is number => seconds !== "auto" && seconds > 0);
  if (enabled.length > 0) return toMs(minOf(enabled));
  return intervals.includes("auto") ? undefined : 0;
}

/** Returns WireGuard's IPv4 and IPv6 routing tables: the first two configured, unreserved tables, or else 1 and 2. */
function wireguardTables({ RouteTableRange, RouteTableRanges }: FelixConfig): Readonly<Record<4 | 6, number>> {
  const tables = new Set<number>();
  for (const { first, last } of RouteTableRanges.concat(RouteTableRange ?? []))
    for (let table = first; table <= last && tables.size < 2; table++) if (!KERNEL_TABLES.has(table)) tables.add(table);
  const [ipv4 = 1, ipv6 = ipv4 === 2 ? 1 : 2] = tables;
  return byFamily(ipv4, ipv6);
}
