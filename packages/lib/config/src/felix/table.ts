import * as felix from "./types.ts";
import { commonSettings } from "../common-settings.ts";
import { type Setting, settings, type SettingsTable, type ValuesOf } from "../setting.ts";
import {
  authorities,
  authority,
  bool,
  existingFile,
  int,
  listOf,
  oneOf,
  optional,
  orNone,
  seconds,
  text,
} from "../types.ts";
import { CONTROL_PLANE_PORTS } from "./standalone.ts";
import { UNSUPPORTED } from "./unsupported.ts";

const CONTROL_PLANE = CONTROL_PLANE_PORTS.map((number) => `tcp:${number}`).join();
const port = felix.positive(65_535);
const allowAction = oneOf(["ACCEPT", "RETURN"]);

const STARTUP = settings(
  { critical: true },
  {
    FelixHostname: { type: text(), nonZero: true, doc: "Name of this Node. Defaults to the lowercase host name." },
    ShadowMode: {
      type: bool(),
      doc: "Run beside another policy agent, write nothing but the flow spool, and report the connections that would be denied. See [Shadow mode](../how-to/migrate-from-calico.md#check-a-node-in-shadow-mode).",
    },
    Standalone: {
      type: bool(),
      doc: "Whether this is a [host outside Kubernetes](../how-to/standalone-host.md), which has fewer failsafe ports and needs a HostEndpoint. The default is false with `TyphaK8sServiceName` or the Kubernetes datastore, and in a pod unless the datastore is a directory. Beside `TyphaAddr`, Kubernetes counts as the datastore only if `DATASTORE_TYPE` or `KUBECONFIG` says so.",
    },
    TyphaAddr: {
      type: authorities(),
      doc: "Addresses of Typha's replicas. A name stands for all of its addresses. Without this or `TyphaK8sServiceName`, the agent reads the datastore directly.",
    },
    TyphaK8sNamespace: { type: text(), default: "kube-system", doc: "Namespace of Typha's Service." },
    TyphaK8sServiceName: { type: text(), doc: "Name of Typha's Service. The agent watches its ready endpoints." },
    TyphaReadTimeout: {
      type: seconds(),
      default: 30,
      critical: false,
      doc: "Read timeout for Typha. It is raised to three ping intervals if that is longer.",
    },
    TyphaWriteTimeout: { type: seconds(), default: 10, critical: false, doc: "Write timeout for Typha." },
    TyphaKeyFile: { type: existingFile(), doc: "Client key. TLS requires a key, a certificate, a CA and an identity." },
    TyphaCertFile: { type: existingFile(), doc: "Client certificate for Typha." },
    TyphaCAFile: { type: existingFile(), doc: "CA of Typha's certificate." },
    TyphaCN: { type: text(), doc: "Common name that Typha's certificate must have." },
    TyphaURISAN: { type: text(), doc: "URI SAN that Typha's certificate must have, unless `TyphaCN` matches." },
    TyphaTokenFile: {
      type: existingFile(),
      doc: "ServiceAccount token that proves this node's name to Typha. Read before each connection. Requires TLS.",
    },
    // Enforcement must not wait for these, so none is critical.
    ManagerAddr: {
      type: authority({ ipv6: true }),
      critical: false,
      doc: "Address to which [flows are uploaded](../design/flows.md#upload), with the TLS settings of Typha. Without this or `ManagerK8sServiceName`, it is port 5474 of the first host in `TyphaAddr`, or else of localhost.",
    },
    ManagerK8sServiceName: {
      type: text(),
      critical: false,
      doc: "Name of the manager's Service in `TyphaK8sNamespace`. The agent watches its ready endpoints.",
    },
    ManagerCN: {
      type: text(),
      critical: false,
      doc: "Common name of the manager's certificate. If unset, the manager must have Typha's identity.",
    },
    ManagerCAFile: {
      type: text("path"),
      critical: false,
      doc: "CA of the manager's certificate, in addition to `TyphaCAFile`. It is never trusted for Typha. Read before each upload.",
    },
    ManagerTokenFile: {
      type: text("path"),
      critical: false,
      doc: "ServiceAccount token that proves this node's name to the manager. Read before each upload. Requires TLS.",
    },
    MaxRulesetCost: {
      type: felix.positive(1_000_000_000),
      default: 1_000_000,
      critical: false,
      doc: "Last guard on the nftables cost of all namespaced policies on a node: 8 per rule, 4 per selector and 12 per shard of its set, 1 per port or CIDR, and 80 per distinct list of ports or CIDRs.",
    },
    DNSTrustedServers: {
      type: listOf(felix.dnsServer),
      default: "k8s-service:kube-system/kube-dns",
      doc: "Resolvers whose replies on port 53 open addresses for domain name rules, as the pods address them. See [Allow egress by domain name](../how-to/domain-names.md).",
    },
    DNSAllowedInternalNetworks: {
      type: felix.cidrs(),
      default: "",
      doc: "Networks in which a domain name may open link-local, loopback, cloud metadata, node and pod addresses. By default it opens none of them.",
    },
    DNSMinimumTTL: {
      type: int({ min: 0, max: 86_400 }),
      default: 30,
      critical: false,
      doc: "Minimum number of seconds for which an address learned from DNS accepts new connections.",
    },
    AlwaysFailClosed: {
      type: bool(),
      doc: "Hold and block [new pods](cni.md#new-pods) until the agent knows them, even while the cluster has no enforced policy. Also stay unready if a [missing kernel feature](kernel-requirements.md) weakens the node's protection, or while an enabled CNI gate is [inactive](cni.md#other-cni-installers).",
    },
    RemoveStartupTaint: {
      type: bool(),
      doc: "Remove the [startup taint](../how-to/kubernetes.md#protect-new-nodes-with-a-startup-taint) from this Node whenever the node enforces policy. Requires `get` and `patch` on Nodes.",
    },
    StateDir: {
      type: text("path"),
      default: "/var/lib/bulrush",
      doc: "Directory for the last good settings and manifests, the flow spool, and the state that the agent starts from when its source is unreachable; `none` disables it.",
    },
    FlowRecordDir: {
      type: text("path"),
      doc: "Directory in which a manager may have left a [flow record](../how-to/storage.md#the-record-on-a-node). The agent deletes the record once all its flows have expired.",
    },
    AdminSocketPath: {
      type: text("path"),
      default: "/var/run/calico/bulrush-agent.sock",
      doc: "Unix socket for `bulrushctl status` and `bulrushctl debug`, accessible only to root; `none` disables it.",
    },
    HandOverOnStop: {
      type: bool(),
      doc: "When the agent stops, move its rules to standby tables, so that they stay in effect while Calico's Felix starts. This resets rule counters. Run `bulrush-agent hand-over` to remove the tables.",
    },
    TunnelAddresses: {
      type: felix.toggle,
      default: "Disabled",
      doc: "Allocate this node's tunnel addresses from the IP pools. Requires write access to Nodes and IPAM resources. No other allocator may run for this node.",
    },
    NetworkingEnabled: {
      type: bool(),
      doc: "Provide the pod network with the standard CNI plugins. Includes the gate. Requires `CNIConfDir`, the Kubernetes datastore, and `USE_POD_CIDR=true` on Typha and the agent.",
    },
    NetworkingMode: {
      type: oneOf(["VXLAN", "BGP"]),
      default: "VXLAN",
      doc: "`BGP` builds no tunnel, leaves the routes between nodes to `bulrush-bgp`, and adds BFD to the default failsafe ports.",
    },
    NetworkingMTU: {
      type: int({ min: 0, max: 65_535 }),
      default: 0,
      doc: "MTU of pods in the mode `BGP`; 0 uses that of the node's network.",
    },
    NetworkingVXLANMode: {
      type: oneOf(["Always", "CrossSubnet"]),
      default: "Always",
      doc: "`CrossSubnet` routes pod traffic without encapsulation between nodes in the same subnet.",
    },
    NetworkingNATOutgoing: { type: bool(), default: true, doc: "Masquerade pod traffic that leaves the pod network." },
    CNIGateEnabled: {
      type: bool(),
      doc: "Delay the pods of another CNI until the agent's rules are in the kernel. Requires `CNIConfDir`.",
    },
    CNIGateFile: {
      type: text("path"),
      default: "/var/run/calico/bulrush-gate",
      nonZero: true,
      doc: "File that opens the gate. The agent and the container runtime must see its directory at the same path, and a reboot must empty it.",
    },
    CNIConfDir: {
      type: text("path"),
      doc: "The container runtime's CNI configuration directory. With networking and the gate off, the agent only removes its own files from it.",
    },
    CNIBinDir: {
      type: text("path"),
      default: "/opt/cni/bin",
      nonZero: true,
      doc: "The runtime's CNI plugin directory.",
    },
    CNIResultDir: {
      type: text("path"),
      default: "/var/lib/cni/results",
      nonZero: true,
      doc: "The container runtime's CNI result cache, from which the agent learns each local pod's addresses and interface. It also reads `../cache/results`, which is cri-dockerd's.",
    },
    CNIPluginSourceDir: {
      type: text("path"),
      default: "/opt/bulrush/cni",
      nonZero: true,
      doc: "Directory from which the gate and the standard CNI plugins are installed.",
    },
  },
);

const REPORTING = settings(
  { reload: "process" },
  {
    ReportingIntervalSecs: {
      type: seconds(),
      default: 30,
      doc: "Interval of status reports to etcd; 0 disables them.",
    },
    ReportingTTLSecs: { type: seconds(), default: 90, doc: "Time to live of a status report." },
    EndpointReportingEnabled: { type: bool(), doc: "Report endpoint status to etcd." },
    EndpointReportingDelaySecs: { type: seconds(), default: 1, doc: "Delay between endpoint status reports." },
    OpenstackRegion: { type: felix.region, doc: "Region in the keys of status reports." },
    HealthTimeoutOverrides: {
      type: felix.timeoutOverrides,
      doc: "Timeouts of health reporters, as durations or seconds: `CalculationGraph=1m30s,InternalDataplaneMainLoop=120`.",
    },
    DataplaneWatchdogTimeout: {
      type: seconds(),
      default: 90,
      doc: "Liveness timeout of the dataplane; at least 20. It is extended while one update is running and has used less CPU time than this.",
    },
    FlowLogsFlushInterval: {
      type: seconds(),
      default: 300,
      doc: "Longest wait until the totals of repeated flows are uploaded to the manager, which exports them. They wait five minutes at most, denials 20 seconds, and a new flow does not wait.",
    },
    PrometheusWireGuardMetricsEnabled: { type: bool(), default: true, doc: "Export `wireguard_*` metrics." },
  },
);

const ENFORCEMENT = settings(
  { reload: "dataplane", critical: true },
  {
    InterfacePrefix: {
      type: felix.interfacePrefixes,
      default: "cali",
      nonZero: true,
      doc: "Name prefixes of workload interfaces, without wildcards.",
    },
    InterfaceExclude: {
      type: felix.interfaceMatchers,
      default: "kube-ipvs0",
      doc: "Interfaces whose addresses are ignored when host endpoints and `nodes` peers are matched.",
    },
    EnforcementPaused: {
      type: bool(),
      critical: false,
      doc: "Let all traffic pass that policy denies, and hold no new pod. `bulrushctl pause` sets it. See [Pause enforcement](../how-to/troubleshooting.md#pause-enforcement).",
    },
    TerminateDeniedConnections: {
      type: bool(),
      default: true,
      doc: "End the established connections that a change of policy, labels or sets denies. If false, a denied connection ends only when one of its addresses has recently changed its owner.",
    },
    Ipv6Support: { type: bool(), default: true, doc: "Program IPv6 rules and routes." },
    IPForwarding: {
      type: optional(felix.strictToggle),
      doc: "Enable packet forwarding on the host. `Disabled` leaves the sysctls unchanged. If unset, the agent enables forwarding only on a host that has workloads or pod networking.",
    },
    NftablesMarkMask: {
      type: felix.markMask,
      default: "0xff000000",
      nonZero: true,
      doc: "Packet mark bits that the ruleset may use: at least five, or six with WireGuard.",
    },
    NftablesFilterAllowAction: { type: allowAction, default: "ACCEPT", doc: "Verdict for allowed packets." },
    NftablesMangleAllowAction: {
      type: allowAction,
      default: "ACCEPT",
      doc: "Verdict for packets allowed before DNAT.",
    },
    NftablesFilterDenyAction: { type: oneOf(["DROP", "REJECT"]), default: "DROP", doc: "Verdict for denied packets." },
    DefaultEndpointToHostAction: {
      type: oneOf(["DROP", "RETURN", "ACCEPT"]),
      default: "DROP",
      doc: "Verdict for packets from a workload to its host that egress policy allows.",
    },
    IptablesAcceptRules: {
      type: oneOf(["Auto", "Enabled", "Disabled"]),
      default: "Auto",
      field: false,
      doc: "Accept workload and tunnel traffic in iptables-nft filter chains that could drop it, as Felix does in iptables mode. `Auto` does so on hosts where the agent took over from such a Felix.",
    },
    ChainInsertMode: {
      type: oneOf(["Insert", "Append"]),
      default: "Insert",
      doc: "Where the rules of `IptablesAcceptRules` go in the INPUT and OUTPUT chains. In FORWARD, they are always appended.",
    },
    DisableConntrackInvalidCheck: {
      type: bool(),
      doc: "Do not drop packets that conntrack considers invalid. They are dropped only at an endpoint that a policy selects.",
    },
    WorkloadSourceSpoofing: {
      type: orNone(oneOf(["Disabled", "Any"]), "Disabled"),
      // Changing WorkloadSourceSpoofing needs a restart and a resync, because endpoints that the old value rejected are
      // missing from the state saved on disk.
      reload: "restart",
      doc: "Whether workloads may request additional source addresses.",
    },
    AllowVXLANPacketsFromWorkloads: {
      type: bool(),
      doc: "Allow workloads to send packets to the VXLAN ports of nodes.",
    },
    AllowIPIPPacketsFromWorkloads: { type: bool(), doc: "Allow workloads to send IPIP packets to nodes." },
    VXLANPort: { type: port, default: 4789, doc: "UDP port of VXLAN." },
    VXLANVNI: { type: felix.positive(0xffffff), default: 4096, doc: "VXLAN network identifier." },
    ExternalNodesCIDRList: {
      type: felix.cidrs("^[0-9./]*$"),
      field: "externalNodesList",
      doc: "Hosts outside the cluster that may send tunnel packets to its nodes.",
    },
    FailsafeInboundHostPorts: {
      type: felix.failsafePorts,
      default: `tcp:22,${CONTROL_PLANE},udp:68`,
      doc: "Host ports that stay reachable regardless of policy; `none` for no ports. A [standalone host](../how-to/standalone-host.md#failsafe-ports) defaults to SSH and DHCP.",
    },
    FailsafeOutboundHostPorts: {
      type: felix.failsafePorts,
      default: `udp:53,udp:67,${CONTROL_PLANE}`,
      doc: "Remote ports that the host can reach regardless of policy; `none` for no ports. A standalone host defaults to DNS, DHCP and the ports of its Typha, etcd and manager.",
    },
    WireguardListeningPort: { type: port, default: 51820, doc: "UDP port of WireGuard for IPv4." },
    WireguardListeningPortV6: { type: port, default: 51821, doc: "UDP port of WireGuard for IPv6." },
    WireguardRoutingRulePriority: {
      type: felix.positive(32_765),
      default: 99,
      doc: "Priority of the routing rules that select WireGuard's tables.",
    },
    RouteSyncDisabled: { type: bool(), doc: "Do not add or remove routes. This also disables WireGuard." },
    RemoveExternalRoutes: { type: bool(), default: true, doc: "Remove unexpected routes from workload interfaces." },
  },
);

const NETWORKING = settings(
  { reload: "dataplane" },
  {
    VXLANMTU: { type: felix.mtu, doc: "MTU of the IPv4 VXLAN device; 0 for the host MTU minus 50." },
    VXLANMTUV6: { type: felix.mtu, doc: "MTU of the IPv6 VXLAN device; 0 for the host MTU minus 70." },
    FeatureDetectOverride: {
      type: felix.featureOverrides,
      noEffect: "only its ChecksumOffloadBroken entry is honored, and other kernel features are always probed",
      supported: /^(?!.*\b(?!ChecksumOffloadBroken=)\w+=\w)/,
      doc: "`ChecksumOffloadBroken=true` turns off transmit checksum offload on the VXLAN and IPIP devices. Other entries have no effect.",
    },
    IpInIpMtu: { type: felix.mtu, field: "ipipMTU", doc: "MTU of the IPIP device; 0 for the host MTU minus 20." },
    WireguardMTU: { type: felix.mtu, doc: "MTU of the IPv4 WireGuard device; 0 for the host MTU minus 60." },
    WireguardMTUV6: { type: felix.mtu, doc: "MTU of the IPv6 WireGuard device; 0 for the host MTU minus 80." },
    MTUIfacePattern: {
      type: felix.regExp,
      default: "^((en|wl|ww|sl|ib)[Pcopsvx].*|(eth|wlan|wwan).*)",
      doc: "The host MTU is that of the interface with the node's address. Interfaces that match limit it if the pattern is not the default, or if that address is on a loopback or dummy device, or on none.",
    },
    MTUFile: {
      type: felix.absolutePath,
      default: "/var/lib/calico/mtu",
      field: false,
      doc: "File from which the CNI plugin reads the pod MTU; `none` disables it.",
    },
    EndpointStatusPathPrefix: {
      type: felix.absolutePath,
      default: "/var/run/calico",
      doc: "Parent of the `endpoint-status` directory, where the CNI plugin waits for a file per programmed endpoint; `none` disables it.",
    },
    WireguardInterfaceName: {
      type: felix.interfaceName,
      default: "wireguard.cali",
      nonZero: true,
      doc: "WireGuard device for IPv4.",
    },
    WireguardInterfaceNameV6: {
      type: felix.interfaceName,
      default: "wg-v6.cali",
      nonZero: true,
      doc: "WireGuard device for IPv6.",
    },
    WireguardThreadingEnabled: { type: bool(), doc: "Use threaded NAPI. Requires Linux 5.12 and a writable /sys." },
    WireguardPersistentKeepAlive: {
      type: seconds(),
      field: "wireguardKeepAlive",
      doc: "Interval of WireGuard keepalives; 0 disables them.",
    },
    RouteTableRange: { type: optional(felix.tableRange(250)), doc: "Deprecated form of `RouteTableRanges`." },
    RouteTableRanges: {
      type: felix.tableRanges,
      doc: "Routing tables reserved for the agent. WireGuard uses the first for IPv4 and the second for IPv6; by default, 1 and 2.",
    },
    NATPortRange: { type: optional(felix.portRange), doc: "Source ports for outgoing NAT." },
    NATOutgoingAddress: { type: felix.address(4), doc: "Source address for outgoing NAT, instead of the interface's." },
    NATOutgoingExclusions: {
      type: oneOf(["IPPoolsOnly", "IPPoolsAndHostIPs"]),
      default: "IPPoolsOnly",
      doc: "Destinations that are exempt from outgoing NAT.",
    },
    IptablesNATOutgoingInterfaceFilter: {
      type: felix.interfaceName,
      doc: "Restrict outgoing NAT to this interface. A trailing `+` matches a prefix.",
    },
    ServiceLoopPrevention: {
      type: oneOf(["Drop", "Reject", "Disabled"]),
      default: "Drop",
      doc: "Verdict for packets to unused Service addresses.",
    },
    LogPrefix: { type: text(), default: "calico-packet", doc: "Prefix of the kernel log lines of `Log` rules." },
    LogActionRateLimit: { type: optional(felix.logRate), doc: "Rate limit of `Log` rules." },
    LogActionRateLimitBurst: { type: int({ min: 0, max: 9999 }), default: 5, doc: "Burst of `Log` rules; 0 means 5." },
    FlowLogsLocalReporter: {
      type: felix.toggle,
      default: "Enabled",
      doc: "Record allowed and denied flows and upload them to the manager, for `bulrushctl flows`, `suggest`, `diff` and the console.",
    },
    DeviceRouteProtocol: { type: felix.positive(255), default: 3, doc: "Protocol number of the agent's routes." },
    DeviceRouteSourceAddress: { type: felix.address(4), doc: "Preferred source address of IPv4 workload routes." },
    DeviceRouteSourceAddressIPv6: { type: felix.address(6), doc: "Preferred source address of IPv6 workload routes." },
    IPv4NormalRoutePriority: { type: felix.routePriority, default: 1024, doc: "Metric of IPv4 workload routes." },
    IPv6NormalRoutePriority: { type: felix.routePriority, default: 1024, doc: "Metric of IPv6 workload routes." },
    NftablesRefreshInterval: {
      type: felix.secondsOrAuto,
      default: "auto",
      doc: "Resync interval of nftables. Changes that the kernel reports are repaired immediately, with at most 5% of a core, so `auto` resyncs hourly, or every 90 s after a failure.",
    },
    IpsetsRefreshInterval: {
      type: felix.secondsOrAuto,
      default: "auto",
      doc: "Like `NftablesRefreshInterval`, because one resync covers rules and IP sets. The shorter explicit interval applies. Set both to 0 to disable the resync.",
    },
    RouteRefreshInterval: { type: seconds(), default: 90, doc: "Resync interval of routes; 0 disables it." },
    InterfaceRefreshInterval: { type: seconds(), default: 90, doc: "Resync interval of interfaces; 0 disables it." },
  },
);

const GRAPH = settings(
  { reload: "graph", critical: true },
  {
    RouteSource: {
      type: oneOf(["CalicoIPAM", "WorkloadIPs"]),
      default: "CalicoIPAM",
      doc: "Source of workload routes.",
    },
    ProgramClusterRoutes: {
      type: optional(oneOf(["Enabled", "Disabled", "EnabledIPIPOnly", "EnabledNoEncapOnly"])),
      doc: "Which routes to remote workloads the agent programs, in addition to VXLAN routes. If unset, the Calico version in ClusterInformation decides: Disabled up to 3.32, then EnabledIPIPOnly. Without a version, the agent programs IPIP routes unless BIRD does.",
    },
    IpInIpEnabled: {
      type: optional(bool()),
      field: "ipipEnabled",
      doc: "Force IPIP on or off, regardless of IP pools.",
    },
    VXLANEnabled: { type: optional(bool()), doc: "Force IPv4 VXLAN on or off, regardless of IP pools." },
    WireguardEnabled: { type: bool(), doc: "Encrypt IPv4 workload traffic. The agent publishes its key on its Node." },
    WireguardEnabledV6: {
      type: bool(),
      doc: "Encrypt IPv6 workload traffic. The agent publishes its key on its Node.",
    },
  },
);

const SUPPORTED = {
  ...STARTUP,
  ...commonSettings({ logFile: "/var/log/calico/felix.log", healthPort: 9099, metricsPort: 9091 }),
  ...REPORTING,
  ...ENFORCEMENT,
  ...NETWORKING,
  ...GRAPH,
};

/**
 * Each `Nftables*` setting has an `Iptables*` twin, so that a host keeps the values that Felix used in iptables mode.
 */
const IPTABLES_TWINS: SettingsTable = Object.fromEntries(
  Object.entries<Setting>(SUPPORTED)
    .filter(([name]) => name.startsWith("Nftables"))
    .map(([name, setting]) => [
      name.replace("Nftables", "Iptables"),
      { ...setting, standsInFor: name, doc: `Used as \`${name}\` if no source sets that.` },
    ]),
);

/**
 * Defines every setting of the agent. The TypeScript types, CRD schema, validation, reload behavior and reference
 * documentation derive from this table.
 */
export const FELIX_TABLE: typeof SUPPORTED & SettingsTable = { ...SUPPORTED, ...IPTABLES_TWINS, ...UNSUPPORTED };

/** The parsed settings of the agent. Times are in seconds. All values survive a structured clone. */
export type FelixConfig = ValuesOf<typeof SUPPORTED>;
