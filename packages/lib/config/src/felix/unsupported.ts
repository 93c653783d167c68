import { arrayField, durationField, type FieldCodec, mapField, objectField, stringField } from "../field.ts";
import type { Setting, SettingsTable, SettingType } from "../setting.ts";
import { bool, int, listOf, oneOf, port, seconds, text } from "../types.ts";
import {
  address,
  cidrs,
  dscp,
  portRange,
  positive,
  regExp,
  routePriority,
  strictToggle,
  toggle,
  uint32,
} from "./types.ts";

function unsupported(
  noEffect: string,
  rows: Record<string, SettingType<unknown> | (Pick<Setting, "type"> & Partial<Setting>)>,
): SettingsTable {
  return Object.fromEntries(
    Object.entries(rows).map(([name, row]) => [name, { doc: "", ...("type" in row ? row : { type: row }), noEffect }]),
  );
}

/**
 * Returns a setting type that validates the FelixConfiguration field but accepts any text from other sources, such as
 * environment variables.
 */
function textOf(field: FieldCodec): SettingType<string> {
  return { ...text(), field };
}

const TCP_TIMERS = ["tcpSynSent", "tcpEstablished", "tcpFinsSeen", "tcpResetSeen"];
const TIMERS = ["creationGracePeriod", ...TCP_TIMERS, "udpTimeout", "genericTimeout", "icmpTimeout"];

const conntrackTimeouts = objectField(Object.fromEntries(TIMERS.map((timer) => [timer, stringField()])), [], (texts) =>
  TIMERS.filter((timer) => texts[timer] !== "")
    .map((timer) => `${timer.replace(/^(tcp|udp|icmp|.)/, (head) => head.toUpperCase())}=${texts[timer]}`)
    .join(","),
);

/** Calico settings that are accepted, so that existing configurations remain valid, but have no effect. */
export const UNSUPPORTED: SettingsTable = {
  ...unsupported("cloud APIs are not called", {
    AWSSrcDstCheck: textOf(stringField({ enum: ["DoNothing", "Enable", "Disable"] })),
  }),
  ...unsupported("there is no eBPF dataplane", {
    BPFAttachType: text(),
    BPFCTLBLogFilter: text(),
    BPFConnectTimeLoadBalancing: {
      type: textOf(stringField({ enum: ["TCP", "Enabled", "Disabled"] })),
      resourceDefault: "TCP",
    },
    BPFConnectTimeLoadBalancingEnabled: bool(),
    BPFConntrackCleanupMode: { type: text(), field: "bpfConntrackMode" },
    BPFConntrackLogLevel: text(),
    BPFConntrackTimeouts: textOf(conntrackTimeouts),
    BPFDSROptoutCIDRs: cidrs(),
    BPFDataIfacePattern: regExp,
    BPFDisableGROForIfaces: text(),
    BPFDisableUnprivileged: bool(),
    BPFEnabled: bool(),
    BPFEnforceRPF: text(),
    BPFExcludeCIDRsFromNAT: cidrs(),
    BPFExportBufferSizeMB: int(),
    BPFExtToServiceConnmark: uint32,
    BPFExternalServiceMode: text(),
    BPFForceTrackPacketsFromIfaces: textOf(arrayField(stringField())),
    BPFHostConntrackBypass: bool(),
    BPFHostNetworkedNATWithoutCTLB: { type: strictToggle, resourceDefault: "Enabled" },
    BPFIPFragTimeout: seconds(),
    BPFIPFragmentReassemblyEnabled: bool(),
    BPFJITHardening: text(),
    BPFKubeProxyEndpointSlicesEnabled: bool(),
    BPFKubeProxyHealthzPort: int(),
    BPFKubeProxyIptablesCleanupEnabled: bool(),
    BPFKubeProxyMinSyncPeriod: seconds(),
    BPFL3IfacePattern: regExp,
    BPFLogFilters: textOf(mapField),
    BPFLogLevel: text(),
    BPFMaglevMaxEndpointsPerService: int(),
    BPFMaglevMaxServices: int(),
    BPFMapSizeConntrack: int(),
    BPFMapSizeConntrackCleanupQueue: int(),
    BPFMapSizeConntrackScaling: text(),
    BPFMapSizeIPSets: int(),
    BPFMapSizeIfState: int(),
    BPFMapSizeNATAffinity: int(),
    BPFMapSizeNATBackend: int(),
    BPFMapSizeNATFrontend: int(),
    BPFMapSizePerCPUConntrack: { type: int(), field: "bpfMapSizePerCpuConntrack" },
    BPFMapSizeRoute: int(),
    BPFOverlayHostSourceIP: text(),
    BPFPSNATPorts: portRange,
    BPFPolicyDebugEnabled: bool(),
    BPFProfiling: text(),
    BPFRedirectToPeer: text(),
    CgroupV2Path: text(),
    GenericXDPEnabled: bool(),
    SidecarAccelerationEnabled: bool(),
    XDPEnabled: bool(),
    XDPRefreshInterval: seconds(),
  }),
  ...unsupported("the dataplane always uses nftables", {
    IptablesBackend: text(),
    IptablesLockFilePath: text(),
    IptablesLockProbeIntervalMillis: textOf(durationField(1e6)),
    IptablesLockTimeoutSecs: seconds(),
    IptablesPostWriteCheckIntervalSecs: seconds(),
    MaxIpsetSize: int(),
    NFTablesMode: text(),
  }),
  ...unsupported("netlink reads never block, and DataplaneWatchdogTimeout detects a hung write", {
    NetlinkTimeoutSecs: { type: seconds(), default: 10 },
  }),
  ...unsupported("floating IPs are not translated", {
    FloatingIPs: { type: strictToggle, resourceDefault: "Disabled" },
  }),
  ...unsupported("WireGuard encrypts only pod traffic, not traffic between hosts", {
    WireguardHostEncryptionEnabled: bool(),
  }),
  ...unsupported("there are no DHCP, DNS and metadata rules for OpenStack", {
    ClusterType: {
      type: listOf(text()),
      field: false,
      supported: /^(?!.*openstack)/i,
      doc: "Set by ClusterInformation. No effect; the word `openstack` causes a warning.",
    },
    MetadataAddr: { type: address(4), default: "127.0.0.1" },
    MetadataPort: { type: positive(65_535), default: 8775 },
  }),
  ...unsupported("flows are not offloaded", {
    NFTablesFlowTableDataIfacePattern: regExp,
    NFTablesFlowTableOffload: oneOf(["Disabled", "All"]),
  }),
  ...unsupported("there is no external dataplane driver", {
    DataplaneDriver: text(),
    UseInternalDataplaneDriver: bool(),
  }),
  ...unsupported("it is specific to Calico's Go runtime", {
    DebugHost: text(),
    DebugMemoryProfilePath: text(),
    DebugPort: port(),
    DebugSimulateCalcGraphHangAfter: seconds(),
    DebugSimulateDataplaneApplyDelay: seconds(),
    DebugSimulateDataplaneHangAfter: seconds(),
    GoGCThreshold: int({ min: -1 }),
    GoMaxProcs: int({ min: -1 }),
    GoMemoryLimitMB: int({ min: -1 }),
  }),
  ...unsupported("live migration of virtual machines is not supported", {
    IPv4ElevatedRoutePriority: routePriority,
    IPv6ElevatedRoutePriority: routePriority,
    LiveMigrationRouteConvergenceTime: seconds(),
  }),
  ...unsupported("Istio ambient traffic is not marked", { IstioAmbientMode: toggle, IstioDSCPMark: dscp }),
  ...unsupported("ARP and NDP are not answered on host subnets", {
    LocalSubnetL2Reachability: oneOf(["Disabled", "PodsAndLoadBalancers"]),
    LocalSubnetL2ReachabilityRefreshInterval: seconds(),
  }),
  ...unsupported("kernel features are always probed", { FeatureGates: text() }),
  ...unsupported("bulrush-manager writes flow logs (`MANAGER_FLOWLOGSFILEENABLED`, `MANAGER_FLOWLOGSFILEDIRECTORY`)", {
    FlowLogsFileEnabled: { type: bool(), field: false },
    FlowLogsFileDirectory: { type: text("path"), field: false },
  }),
  ...unsupported("flows go to bulrush-manager (`ManagerAddr`), not to Goldmane", {
    FlowLogsCollectorDebugTrace: bool(),
    FlowLogsGoldmaneServer: text(),
    FlowLogsPolicyEvaluationMode: text(),
  }),
  ...unsupported("node ports need no rules", { KubeNodePortRanges: listOf(portRange, arrayField(portRange.field, 7)) }),
  ...unsupported("log lines have no file names", { LogDebugFilenameRegex: regExp }),
  ...unsupported("there is no syslog output", { LogSeveritySys: text() }),
  ...unsupported("there is no policy-sync socket", { PolicySyncPathPrefix: text() }),
  ...unsupported("it is not implemented", { RequireMTUFile: bool() }),
  ...unsupported("usage reports are not sent", {
    UsageReportingEnabled: bool(),
    UsageReportingInitialDelaySecs: seconds(),
    UsageReportingIntervalSecs: seconds(),
  }),
  ...unsupported("there is no Windows dataplane", { WindowsManageFirewallRules: strictToggle }),
};
