import { incompleteTls } from "@bulrush/config";

type ServerSettings = Readonly<
  Record<"ServerKeyFile" | "ServerCertFile" | "CAFile" | "ClientCN" | "ClientURISAN", string>
>;
type WebhookSettings = Readonly<Record<"WebhookCertFile" | "WebhookKeyFile", string>>;

/** Returns an error message for each port whose TLS settings are incomplete. */
export function serverTlsProblems(config: ServerSettings & WebhookSettings): string[] {
  const { ServerKeyFile, ServerCertFile, CAFile, ClientCN, ClientURISAN, WebhookCertFile, WebhookKeyFile } = config;
  return [
    ...incompleteTls({ ServerKeyFile, ServerCertFile, CAFile, "ClientCN or ClientURISAN": ClientCN + ClientURISAN }),
    ...incompleteTls({ WebhookCertFile, WebhookKeyFile }),
  ];
}
