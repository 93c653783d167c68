import {
  authority,
  bool,
  commonSettings,
  existingFile,
  host,
  oneOf,
  port,
  type SettingsTable,
  text,
  type ValuesOf,
} from "@bulrush/config";

/** The parsed settings of a manager process. */
export type ManagerConfig = ValuesOf<typeof MANAGER_TABLE>;

/** All settings of the manager, in the order of SETTINGS.md. They are read once, at startup. */
export const MANAGER_TABLE = {
  ...commonSettings({ logFile: "", healthPort: 9086, metricsPort: 9085 }),
  StateDir: {
    type: text("path"),
    default: "auto",
    doc: "Directory of the SQLite database. `auto` is `/var/lib/bulrush-manager` if the manager can write there, and otherwise `bulrush-manager` in `$XDG_STATE_HOME` or `~/.local/state`.",
  },
  StateDirIsEphemeral: {
    type: bool(),
    doc: "Whether `StateDir` is lost with the pod. `bulrushctl status` then warns.",
  },
  DatabaseURL: { type: text(), critical: true, doc: "URL of a PostgreSQL database to use instead of SQLite." },

  TyphaAddr: {
    type: authority({ ipv6: true }),
    critical: true,
    doc: "Typha's address. Without it or `TyphaK8sServiceName`, the manager reads the datastore itself.",
  },
  TyphaK8sServiceName: { type: text(), doc: "Name of Typha's Service, if `TyphaAddr` is unset." },
  TyphaK8sNamespace: { type: text(), default: "kube-system", doc: "Namespace of Typha's Service." },
  TyphaKeyFile: { type: existingFile(), critical: true, doc: "Key of the client certificate for Typha." },
  TyphaCertFile: { type: existingFile(), critical: true, doc: "Client certificate for Typha." },
  TyphaCAFile: { type: existingFile(), critical: true, doc: "CA of Typha's certificate." },
  TyphaCN: { type: text(), doc: "Common name that Typha's certificate must have." },
  TyphaURISAN: { type: text(), doc: "URI SAN that Typha's certificate must have, unless `TyphaCN` matches." },
  TyphaTokenFile: {
    type: text("path"),
    doc: "Token of Typha's `ManagerServiceAccount`, for the audience `bulrush-typha`.",
  },

  ServerHost: { type: host(), critical: true, doc: "Address for uploads and the webhook. Defaults to all addresses." },
  ServerPort: { type: port(), default: 5474, doc: "Port to which agents upload flows." },
  ServerKeyFile: { type: existingFile(), critical: true, doc: "Key of the upload port's certificate." },
  ServerCertFile: { type: existingFile(), critical: true, doc: "Certificate of the upload port." },
  CAFile: { type: existingFile(), critical: true, doc: "CA that the agents' certificates must chain to." },
  ClientCN: { type: text(), doc: "Common name that an agent's certificate must have." },
  ClientURISAN: { type: text(), doc: "URI SAN that an agent's certificate must have, unless `ClientCN` matches." },
  AgentServiceAccount: {
    type: text(),
    doc: "Name of the agents' ServiceAccount in `K8sNamespace`. If set, each upload must prove its node name with a token of this account for the audience `bulrush-manager`.",
  },
  K8sNamespace: { type: text(), default: "kube-system", doc: "Namespace of the manager, its Lease and the agents." },

  AdminAuthentication: {
    type: oneOf(["auto", "kubernetes", "none"]),
    default: "auto",
    critical: true,
    doc: "`kubernetes` requires a bearer token for the API, on loopback too. `auto` means `kubernetes` in a cluster.",
  },
  AdminHost: {
    type: host(),
    default: "localhost",
    doc: "Address of the API and console. A non-loopback address requires the upload port's TLS settings and a client certificate signed by `CAFile`.",
  },
  AdminPort: { type: port(), default: 9087, doc: "Port of the API and console; 0 disables them." },
  ConsoleDir: { type: text(), doc: "Directory of the built console. If set, the API serves it at `/`." },

  WebhookPort: { type: port(), default: 5476, doc: "Port of the advice webhook, on `ServerHost`." },
  WebhookCertFile: {
    type: text("path"),
    doc: "Certificate of the advice webhook, which is served only if this is set.",
  },
  WebhookKeyFile: { type: text("path"), doc: "Key of the webhook's certificate." },
  WebhookTokenFile: {
    type: text("path"),
    doc: "File with the secret that callers of the webhook must present in the path.",
  },

  PolicyStatus: {
    type: oneOf(["off", "events", "annotations"]),
    default: "off",
    doc: "How to [report each policy's rollout](../../docs/how-to/policy-status.md) on Kubernetes.",
  },
  RestoreExpired: {
    type: bool(),
    default: true,
    doc: "Restore the previous spec of a policy whose [deadline](../../docs/how-to/confirm-changes.md#after-the-deadline) has passed, or delete it.",
  },
  FlowLogsFileEnabled: { type: bool(), doc: "Also write each uploaded flow to a file, as a line of JSON." },
  FlowLogsFileDirectory: { type: text("path"), default: "/var/log/calico/flowlogs", doc: "Directory of that file." },
  DebugMemoryProfilePath: { type: text("path"), doc: "File to which SIGUSR1 writes a V8 heap snapshot." },
} satisfies SettingsTable;
