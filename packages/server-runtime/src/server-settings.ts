import { existingFile, host, incompleteTls, oneOf, type SettingsTable, text, type ValuesOf } from "@bulrush/config";

/** The settings that Typha and the manager share. */
export const SERVER_SETTINGS = {
  ServerHost: {
    type: host(),
    default: "auto",
    critical: true,
    doc: "Address of `ServerPort` and the webhook. `auto` is all addresses for a port with TLS, and 127.0.0.1 for one without. Plain TCP on any other address than loopback is open to everyone who can connect.",
  },
  ServerKeyFile: { type: existingFile(), critical: true, doc: "Key of the server certificate." },
  ServerCertFile: { type: existingFile(), critical: true, doc: "Certificate of `ServerPort`." },
  CAFile: { type: existingFile(), critical: true, doc: "CA that client certificates must chain to." },
  ClientCN: { type: text(), doc: "Common name that a client certificate must have." },
  ClientURISAN: {
    type: text(),
    doc: "URI SAN that a client certificate must have. If `ClientCN` is also set, either match is sufficient.",
  },
  AdminAuthentication: {
    type: oneOf(["auto", "kubernetes", "none"]),
    default: "auto",
    critical: true,
    doc: "`kubernetes` requires a bearer token for the admin API, on loopback too. All but the manager's flow queries need a user who may get `typha-admin.bulrush.io`. `auto` means `kubernetes` with the Kubernetes datastore, or with etcd in a pod. A loopback port that needs neither a token nor a certificate serves only root and the server's own user, unless this is `none`.",
  },
  AdminHost: {
    type: host(),
    default: "localhost",
    doc: "Address of the admin API. A non-loopback address requires the server's TLS settings and a client certificate signed by `CAFile`.",
  },
  WebhookCertFile: {
    type: text("path"),
    doc: "Certificate of the webhook, which is served only if this is set. A missing file is awaited.",
  },
  WebhookKeyFile: { type: text("path"), doc: "Key of the webhook's certificate." },
  WebhookTokenFile: {
    type: text("path"),
    doc: "File with the secret that callers must append to the webhook's path. Without this file, the webhook accepts any caller and checks each object alone, without the cluster's state.",
  },
  DebugMemoryProfilePath: {
    type: text("path"),
    doc: "File to which SIGUSR1 writes a V8 heap snapshot (`.heapsnapshot`). `<timestamp>` is replaced with the local time. Writing blocks the process, for several seconds in a large cluster.",
  },
} satisfies SettingsTable;

/** Returns the address on which a port listens, or "" for all addresses. */
export function listenHost(serverHost: string, hasTls: boolean): string {
  if (serverHost !== "auto") return serverHost;
  return hasTls ? "" : "127.0.0.1";
}

/** Returns an error message for each port whose TLS settings are incomplete. */
export function serverTlsProblems(config: ValuesOf<typeof SERVER_SETTINGS>): string[] {
  const { ServerKeyFile, ServerCertFile, CAFile, ClientCN, ClientURISAN, WebhookCertFile, WebhookKeyFile } = config;
  return [
    ...incompleteTls({ ServerKeyFile, ServerCertFile, CAFile, "ClientCN or ClientURISAN": ClientCN + ClientURISAN }),
    ...incompleteTls({ WebhookCertFile, WebhookKeyFile }),
  ];
}
