import { readFile } from "node:fs/promises";
import { decodeText } from "@bulrush/base";
import { ADMIN_AUDIENCE, ADMIN_SERVICE_ACCOUNT } from "@bulrush/proto/admin";
import type { Arguments } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { kubernetesSettings, openKube, request } from "../cluster/connection.ts";
import type { Installation } from "../cluster/installation.ts";
import { settingOf } from "../cli/tls-options.ts";

/** Lifetime of the ServiceAccount token for Typha's admin API. This is the minimum that Kubernetes allows. */
export const TOKEN_SECS = 600;

/** Returns the path of the token that --token-file or the environment configures, if any. */
export function tokenFileOf(args: Arguments, io: CommandIo): string | undefined {
  return args.get("token-file") ?? settingOf(io.env, "BULRUSH_ADMIN_TOKEN_FILE");
}

export async function readToken(file: string): Promise<string> {
  return decodeText(await readFile(file)).trim();
}

/**
 * Returns a token in response to Typha's WWW-Authenticate header: the configured one, or else a new token of the viewer
 * ServiceAccount. That works with any kind of kubeconfig, and never reveals the user's own credentials to Typha.
 *
 * @param installation The cluster and namespace of a discovered Typha. Its challenge is then ignored, so that it
 * cannot obtain the token of another namespace.
 */
export async function adminToken(
  args: Arguments,
  io: CommandIo,
  challenge: string,
  installation?: Installation,
): Promise<string> {
  const file = tokenFileOf(args, io);
  if (file !== undefined) return readToken(file);
  const namespace = installation?.namespace ?? /^Bearer realm="([a-z0-9-]+)"$/.exec(challenge)?.[1];
  if (namespace === undefined) throw new Error("the server requires a token; set --token-file");
  const create = async (): Promise<unknown> =>
    (installation?.transport ?? (await openKube(kubernetesSettings(io)))).fetch({
      op: "Create token",
      method: "POST",
      path: `/api/v1/namespaces/${namespace}/serviceaccounts/${ADMIN_SERVICE_ACCOUNT}/token`,
      body: JSON.stringify({ spec: { audiences: [ADMIN_AUDIENCE], expirationSeconds: TOKEN_SECS } }),
    });
  const operation = `create a token for ServiceAccount ${namespace}/${ADMIN_SERVICE_ACCOUNT} (to use your own, set --token-file)`;
  return ((await request(operation, create())) as { status: { token: string } }).status.token;
}
