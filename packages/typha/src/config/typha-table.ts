import {
  bool,
  commonSettings,
  existingFile,
  host,
  int,
  oneOf,
  port,
  seconds,
  type SettingsTable,
  severity,
  text,
  type ValuesOf,
} from "@bulrush/config";

/** The parsed settings of a Typha process. Times are in seconds. */
export type TyphaConfig = ValuesOf<typeof TYPHA_TABLE>;

/** Every setting, in the order of the reference. Typha reads them once, from the environment and the file. */
export const TYPHA_TABLE = {
  ...commonSettings({ logFile: "/var/log/calico/typha.log", healthPort: 9098, metricsPort: 9093 }),
  InitialiseDatastore: {
    type: oneOf(["auto", "always", "never"]),
    default: "auto",
    doc: "Whether ClusterInformation and the tiers are created at the start where they are missing: tried once (not being allowed to is fine; never in a directory, which needs neither), until it works, or not at all.",
  },

  LogSeveritySys: { type: severity, default: "INFO", doc: "", noEffect: "there is no syslog output" },
  EarlyLogSeverityScreen: { type: severity, doc: "Log level until the settings are read; defaults to the screen's." },

  SnapshotCacheMaxBatchSize: { type: int({ min: 1 }), default: 100, doc: "KVs in a breadcrumb at most." },
  ResumeMaxBytes: {
    type: int({ min: 0 }),
    default: 64 * 1024 * 1024,
    doc: "Budget in bytes, per stream, of the breadcrumbs that are kept for clients that come back.",
  },
  ServerMaxMessageSize: {
    type: int({ min: 1 }),
    default: 100,
    doc: "KVs in a message.",
    noEffect: "a delta message is a breadcrumb and a snapshot message is a chunk of the cache",
  },
  ServerMaxFallBehindSecs: {
    type: seconds(),
    default: 300,
    doc: "A client that is further behind than this and not catching up is told to start anew.",
  },
  ServerNewClientFallBehindGracePeriod: {
    type: seconds(),
    default: 300,
    doc: "Seconds after its snapshot during which a client may be further behind.",
  },
  ServerMinBatchingAgeThresholdSecs: {
    type: seconds(),
    default: 0.01,
    doc: "Lag from which changes are gathered.",
    noEffect: "the flush window adapts to the load by itself",
  },
  ServerPingIntervalSecs: {
    type: seconds(),
    default: 10,
    doc: "Time between pings, at most 600; clients are told it and go by it.",
  },
  ServerPongTimeoutSecs: {
    type: seconds(),
    default: 60,
    doc: "A client that leaves a ping unanswered for this long is disconnected. At most twice the ping interval counts as six times it.",
  },
  ServerHandshakeTimeoutSecs: { type: seconds(), default: 10, doc: "Time for TLS, upgrade and hello together." },
  ServerWriteTimeoutSecs: { type: seconds(), default: 120, doc: "A write that takes longer ends the connection." },
  ServerHost: { type: host(), critical: true, doc: "Address of the sync server; unset: all." },
  ServerPort: { type: port(), default: 0, doc: "Port of the sync server; 0 is 5473." },
  ServerKeyFile: { type: existingFile(), critical: true, doc: "Key of the server certificate." },
  ServerCertFile: { type: existingFile(), critical: true, doc: "Certificate of the sync server." },
  CAFile: { type: existingFile(), critical: true, doc: "CA that client certificates must chain to." },
  ClientCN: { type: text(), doc: "Common name that a client certificate must have." },
  ClientURISAN: {
    type: text(),
    doc: "URI that must be among a client certificate's alternative names. With ClientCN too, either suffices.",
  },

  AdminHost: {
    type: host(),
    default: "localhost",
    doc: "Address of the admin API. Anything but loopback needs the server's TLS settings, and a client certificate of the same CA.",
  },
  AdminPort: { type: port(), default: 9097, doc: "Port of the admin API; 0: not served." },
  AgentNodeSelector: {
    type: text(),
    default: "kubernetes.io/os != 'windows'",
    doc: "Calico selector for the Nodes that should run an agent. `bulrushctl wait` fails while one of them has no connected agent.",
  },
  ConsoleDir: {
    type: text(),
    doc: "Directory of the built console, which the admin API then serves at `/`; unset: none.",
  },
  StaleAfterSecs: {
    type: seconds(),
    default: 120,
    doc: "Without an answer from the datastore for this long, Typha is not ready. 0: never.",
  },

  MaxConnectionsUpperLimit: { type: int({ min: 1 }), default: 10_000, doc: "More streams than this are rejected." },
  MaxConnectionsLowerLimit: { type: int({ min: 1 }), default: 400, doc: "The worked-out limit is never below this." },
  ConnectionRebalancingMode: {
    type: oneOf(["none", "kubernetes"]),
    default: "none",
    doc: "`kubernetes`: a limit is worked out from the numbers of ready Typhas and of nodes, and streams above it are handed over to the others. `none`: only MaxConnectionsUpperLimit holds.",
  },
  ConnectionLimitBasis: {
    type: oneOf(["formula", "observed"]),
    default: "formula",
    doc: "How many streams a node is counted with: `formula`: as many as Typha serves; `observed`: what there are on all Typhas.",
  },
  ConnectionLevelling: {
    type: bool(),
    default: true,
    doc: "With ConnectionRebalancingMode `kubernetes`: Typhas level their streams below the limit too.",
  },
  ConnectionDropIntervalSecs: {
    type: seconds(),
    default: 1,
    doc: "Time between two streams that are handed over, plus up to 10 %; less where all would take longer than 150 s.",
  },
  ShutdownTimeoutSecs: { type: seconds(), default: 300, doc: "Budget for saying goodbye to all clients." },
  ShutdownConnectionDropIntervalMaxSecs: {
    type: seconds(),
    default: 1,
    doc: "The most time between two goodbyes of a shutdown.",
  },
  K8sServicePollIntervalSecs: {
    type: seconds(),
    default: 30,
    doc: "Time between two counts of Typhas and nodes, plus up to 10 %.",
  },
  K8sNamespace: { type: text(), default: "kube-system", doc: "Namespace of Typha's Service." },
  K8sServiceName: { type: text(), default: "calico-typha", doc: "Name of Typha's Service." },
  K8sPortName: { type: text(), default: "calico-typha", doc: "Port of Typha's Service." },

  DebugMemoryProfilePath: {
    type: text("path"),
    doc: "Where SIGUSR1 writes a heap snapshot, which a browser's developer tools read (`.heapsnapshot`); `<timestamp>` in it becomes the local time. Nobody is served while it is written: some seconds for a big cache.",
  },
  DebugHost: {
    type: host(),
    default: "localhost",
    doc: "Address of the profiler.",
    noEffect: "there is no Go profiler",
  },
  DebugPort: { type: port(), default: 0, doc: "Port of the profiler.", noEffect: "there is no Go profiler" },
} satisfies SettingsTable;
