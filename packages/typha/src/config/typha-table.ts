import {
  authority,
  bool,
  commonSettings,
  host,
  int,
  listOf,
  oneOf,
  port,
  seconds,
  type SettingsTable,
  severity,
  text,
  type ValuesOf,
} from "@bulrush/config";
import { DEFAULT_LIMITS, LIMITS_CONFIG_MAP } from "@bulrush/fleet";
import { SERVER_SETTINGS } from "@bulrush/server-runtime";

/** The parsed settings of a Typha process. Times are in seconds. */
export type TyphaConfig = ValuesOf<typeof TYPHA_TABLE>;

/**
 * All Typha settings, in the order of the docs. They are read at startup from the environment and the configuration
 * file. `LIVE_SETTINGS` names those that SIGHUP reloads.
 */
export const TYPHA_TABLE = {
  ...commonSettings({ logFile: "/var/log/calico/typha.log", healthPort: 9098, metricsPort: 9093 }),
  ...SERVER_SETTINGS,
  InitializeDatastore: {
    type: oneOf(["auto", "always", "never"]),
    default: "auto",
    doc: "Whether to create a missing ClusterInformation and the default tiers at startup. `auto` tries once, tolerates missing permissions and skips the file datastore. `always` retries until it succeeds. `never` does not write.",
  },
  StateDir: {
    type: text("path"),
    default: "auto",
    doc: "Directory for the last good version of each manifest of a file datastore; `none` disables it. `auto` is `/var/lib/bulrush-typha` if Typha can write there, and otherwise `bulrush-typha` in `$XDG_STATE_HOME` or `~/.local/state`.",
  },

  LogSeveritySys: { type: severity, default: "INFO", doc: "", noEffect: "there is no syslog output" },
  EarlyLogSeverityScreen: {
    type: severity,
    doc: "Log level until the settings are loaded. Defaults to `LogSeverityScreen`.",
  },

  SnapshotCacheMaxBatchSize: {
    type: int({ min: 1 }),
    default: 100,
    doc: "Maximum number of KVs per breadcrumb, up to `ServerMaxMessageSize`.",
  },
  ServerMaxMessageSize: {
    type: int({ min: 1 }),
    default: 100,
    doc: "Maximum number of KVs per delta message. Snapshots, and the shared lists of peers in a large change, are limited by size instead.",
  },
  ServerMaxFallBehindSecs: {
    type: seconds(),
    default: 300,
    doc: "A client that lags by more than this and is not catching up is disconnected.",
  },
  ServerNewClientFallBehindGracePeriod: {
    type: seconds(),
    default: 300,
    doc: "Time after its snapshot during which a client may exceed `ServerMaxFallBehindSecs`.",
  },
  ServerMinBatchingAgeThresholdSecs: {
    type: seconds(),
    default: 0.05,
    doc: "Time for which changes to pods and EndpointSlices are batched for a client that gets them more often. A node's own pods and other changes do not wait for it.",
  },
  ServerPingIntervalSecs: {
    type: seconds(),
    default: 10,
    doc: "Interval between pings, at most 600. Clients derive their read timeout from it.",
  },
  ServerPongTimeoutSecs: {
    type: seconds(),
    default: 60,
    doc: "A client that does not reply to a ping within this time is disconnected. A value of up to two ping intervals is replaced by six ping intervals.",
  },
  ServerHandshakeTimeoutSecs: {
    type: seconds(),
    default: 10,
    doc: "Total timeout for the TLS handshake, WebSocket upgrade and hello. Time in which Typha is too busy to read from the client does not count.",
  },
  ServerWriteTimeoutSecs: {
    type: seconds(),
    default: 120,
    doc: "A client is disconnected if a write to it takes longer than this.",
  },
  ServerPort: { type: port(), default: 0, doc: "Port of the sync server; 0 means 5473." },
  AgentServiceAccount: {
    type: text(),
    doc: "Name of the agents' ServiceAccount in `K8sNamespace`. If set, each client must prove its node name with a token of this account for the audience `bulrush-typha`.",
  },
  ManagerServiceAccount: {
    type: text(),
    default: "bulrush-manager",
    doc: "Name of the manager's ServiceAccount in `K8sNamespace`. With `AgentServiceAccount`, only its tokens open the full stream, and the fleet views on the sync port.",
  },

  AdminPort: { type: port(), default: 9097, doc: "Port of the admin API; 0 disables it." },
  WebhookPort: { type: port(), default: 5475, doc: "Port of the admission webhooks, on `ServerHost`." },
  BGPRequired: {
    type: bool(),
    default: false,
    doc: "Whether every node that should run an agent must also run `bulrush-bgp` for the fleet to be healthy. The chart sets it in BGP mode.",
  },
  AgentNodeSelector: {
    type: text(),
    default: "kubernetes.io/os != 'windows'",
    doc: "Calico selector for the nodes that should run an agent. `bulrushctl wait` fails while one of them has no connected agent. With etcd or a directory, a host without a Node counts if the selector matches a HostEndpoint that names it.",
  },
  AgentDaemonSet: {
    type: text(),
    doc: "The agents' DaemonSet in `K8sNamespace`. Typha adds the [startup taint](../how-to/kubernetes.md#protect-new-nodes-with-a-startup-taint) only to the Nodes that it covers, and removes it from a Node that gets no pod of it.",
  },
  AddStartupTaint: {
    type: bool(),
    default: true,
    doc: "Add the startup taint to new Nodes. If false, Typha removes the taints that it added.",
  },
  ReplicaName: {
    type: text(),
    doc: "Name of this replica in the fleet views and the agents' logs. Defaults to the host name.",
  },
  Peers: {
    type: listOf(authority({ ipv6: true })),
    doc: "Sync addresses of the replicas. A name stands for all of its addresses, and the list may include this replica. Defaults to the endpoints of Typha's Service in a cluster, and otherwise to this replica alone.",
  },
  StaleAfterSecs: {
    type: seconds(),
    default: 120,
    doc: "Typha becomes not ready after this long without a datastore response, or after half of it (10 to 90 s) on a hung watch. 0 disables the check.",
  },

  MaxConnectionsUpperLimit: {
    type: int({ min: 1 }),
    default: DEFAULT_LIMITS.upper,
    doc: "Hard connection limit. At the limit, a new client replaces a connection of a peer that has more than its share, or is rejected. Reloaded on SIGHUP.",
  },
  MaxConnectionsLowerLimit: {
    type: int({ min: 1 }),
    default: DEFAULT_LIMITS.lower,
    doc: "Minimum of the computed connection limit. Must not exceed `MaxConnectionsUpperLimit`. Reloaded on SIGHUP.",
  },
  ConnectionRebalancingMode: {
    type: oneOf(["none", "kubernetes", "peers"]),
    default: "none",
    doc: "`kubernetes` computes a connection limit from the numbers of ready replicas and nodes, and sheds excess connections to other replicas. `peers` does the same with the replicas in `Peers` that respond. With `none`, only `MaxConnectionsUpperLimit` applies.",
  },
  ConnectionsPerNode: {
    type: int({ min: 0, max: 16 }),
    default: 0,
    doc: "Multiplier of the connection limit. 0 uses the number of stream types that nodes open. Reloaded on SIGHUP.",
  },
  ConnectionRebalanceBelowLimit: {
    type: bool(),
    default: true,
    doc: "Spread the connections evenly, even below the connection limit. If false, only the limit moves clients. Requires a `ConnectionRebalancingMode`.",
  },
  ConnectionDropIntervalSecs: {
    type: seconds(),
    default: DEFAULT_LIMITS.dropIntervalSeconds,
    doc: "Interval between shed connections, plus up to 10% jitter. Shortened if shedding would take longer than 150 s. Reloaded on SIGHUP.",
  },
  LimitsConfigMapEnabled: {
    type: bool(),
    default: false,
    doc: `Follow the ConfigMap \`${LIMITS_CONFIG_MAP}\` in \`K8sNamespace\`, which then replaces the four settings that SIGHUP reloads.`,
  },
  ScaleDeployment: {
    type: text(),
    default: "",
    doc: "Typha's own Deployment in `K8sNamespace`, whose replicas then follow the node count. Empty turns scaling off, and so does the annotation `bulrush.io/replicas: fixed` on the ConfigMap of the limits.",
  },
  ShutdownTimeoutSecs: { type: seconds(), default: 300, doc: "Time allowed for draining all clients at shutdown." },
  ShutdownConnectionDropIntervalMaxSecs: {
    type: seconds(),
    default: 1,
    doc: "Maximum interval between client disconnections at shutdown.",
  },
  K8sServicePollIntervalSecs: {
    type: seconds(),
    default: 30,
    doc: "Interval between counts of replicas and nodes, plus up to 10% jitter. It is shorter just after startup.",
  },
  K8sNamespace: { type: text(), default: "kube-system", doc: "Namespace of Typha's Service." },
  K8sServiceName: { type: text(), default: "calico-typha", doc: "Name of Typha's Service." },
  K8sPortName: { type: text(), default: "calico-typha", doc: "Name of the sync port in Typha's Service." },

  DebugHost: {
    type: host(),
    default: "localhost",
    doc: "Address of the profiler.",
    noEffect: "there is no Go profiler",
  },
  DebugPort: { type: port(), default: 0, doc: "Port of the profiler.", noEffect: "there is no Go profiler" },
} satisfies SettingsTable;
