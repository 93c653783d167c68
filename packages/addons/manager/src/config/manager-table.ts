import {
  authorities,
  bool,
  commonSettings,
  existingFile,
  oneOf,
  port,
  refine,
  type SettingsTable,
  text,
  type ValuesOf,
} from "@bulrush/config";
import { parseQuantity } from "@bulrush/convert";
import { SERVER_SETTINGS } from "@bulrush/server-runtime";

/** The parsed settings of a manager process. */
export type ManagerConfig = ValuesOf<typeof MANAGER_TABLE>;

/** Below this size, one transaction could exceed the limit. */
const MIN_STORAGE_BYTES = 32 * 1024 * 1024;

/** Returns the bytes of the setting `StorageLimit`, or undefined for `auto` and for an invalid value. */
export function storageLimitBytes(setting: string): number | undefined {
  const bytes = parseQuantity(setting) ?? 0;
  return bytes >= MIN_STORAGE_BYTES ? bytes : undefined;
}

/** All settings of the manager, in the order of the docs. They are read once, at startup. */
export const MANAGER_TABLE = {
  ...commonSettings({ logFile: "", healthPort: 9086, metricsPort: 9085 }),
  ...SERVER_SETTINGS,
  StateDir: {
    type: text("path"),
    default: "auto",
    doc: "Directory of the SQLite database. `auto` is `/var/lib/bulrush-manager` if the manager can write there, and otherwise `bulrush-manager` in `$XDG_STATE_HOME` or `~/.local/state`.",
  },
  StateDirIsEphemeral: {
    type: bool(),
    doc: "Whether `StateDir` is lost with the pod. `bulrushctl status` then warns.",
  },
  StateDirNode: {
    type: text(),
    doc: "The Node on which `StateDir` is a directory, if it is no volume. The manager then keeps the [record's anchor](../how-to/storage.md#the-record-on-a-node) on that Node, and reports a move.",
  },
  DatabaseURL: { type: text(), critical: true, doc: "URL of a PostgreSQL database to use instead of SQLite." },
  StorageLimit: {
    type: refine(
      text("quantity"),
      (value) => value === "auto" || storageLimitBytes(value) !== undefined,
      "is neither auto nor a quantity of at least 32Mi",
    ),
    default: "auto",
    critical: true,
    doc: "Size of the flow record, such as `20Gi`, before which it [evicts history](../how-to/storage.md#limit-the-size). `auto` is 10Gi for SQLite, and 40Gi for PostgreSQL. SQLite also stays below the size of its volume.",
  },

  TyphaAddr: {
    type: authorities(),
    critical: true,
    doc: "Addresses of Typha's replicas. Without this or `TyphaK8sServiceName`, the manager reads the datastore itself.",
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

  ServerPort: { type: port(), default: 5474, doc: "Port to which agents upload flows." },
  AgentServiceAccount: {
    type: text(),
    doc: "Name of the agents' ServiceAccount in `K8sNamespace`. If set, each upload must prove its node name with a token of this account for the audience `bulrush-manager`.",
  },
  K8sNamespace: { type: text(), default: "kube-system", doc: "Namespace of the manager, its Lease and the agents." },

  AdminPort: { type: port(), default: 9087, doc: "Port of the API and console; 0 disables them." },
  ConsoleDir: { type: text(), doc: "Directory of the built console. If set, the API serves it at `/`." },

  WebhookPort: { type: port(), default: 5476, doc: "Port of the advice webhook, on `ServerHost`." },

  PolicyStatus: {
    type: oneOf(["off", "events", "annotations"]),
    default: "off",
    doc: "How to [report each policy's rollout](../how-to/change-policy.md#check-a-policys-status) on Kubernetes.",
  },
  RestoreExpired: {
    type: bool(),
    default: true,
    doc: "Restore the previous spec of a policy whose [deadline](../how-to/change-policy.md#after-the-deadline) has passed, or delete it.",
  },
  FlowLogsFileEnabled: { type: bool(), doc: "Also write each uploaded flow to a file, as a line of JSON." },
  FlowLogsFileDirectory: { type: text("path"), default: "/var/log/calico/flowlogs", doc: "Directory of that file." },
} satisfies SettingsTable;
