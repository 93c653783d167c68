/** A tenant may not forward ports to Bulrush's pods. It reaches the manager through the API server's Service proxy. */
import { messageOf } from "@bulrush/base";
import type { KubeRequest } from "@bulrush/kube";
import { ROUTES, TENANT_PREFIX, TOKEN_HEADER } from "@bulrush/proto/admin";
import { INSTALLATION_OPTION } from "../cli/cluster-options.ts";
import type { Arguments } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { TENANT_GUIDE } from "../cluster/access.ts";
import { kubernetesSettings, openKube, request } from "../cluster/connection.ts";
import type { ConsoleSource } from "../console/console-proxy.ts";
import { inputError } from "../errors.ts";
import { adminToken, TOKEN_SECS } from "./admin-token.ts";

/** The manager's upload port, in the notation of the API server's Service proxy. */
const SERVICE = "https:bulrush-manager:uploads";

export interface TenantClient extends ConsoleSource {
  /** Sends a GET, or a POST of `body`, to a path of the upload port. Throws CTL_INPUT unless the status is 2xx. */
  fetch<T>(path: string, body?: unknown): Promise<T>;
}

/** Returns a client that acts as the viewer ServiceAccount of `namespace`, and renews its token. */
export async function tenantClient(namespace: string, args: Arguments, io: CommandIo): Promise<TenantClient> {
  const transport = await openKube(kubernetesSettings(io));
  // The namespace is never guessed, because its Service receives the token.
  const installation = args.get(INSTALLATION_OPTION.name) ?? "kube-system";
  const url = `Service ${installation}/bulrush-manager`;
  let token = "";
  let renewAtMs = 0;

  async function requestFor(path: string, body: unknown): Promise<KubeRequest> {
    if (Date.now() >= renewAtMs) {
      token = await adminToken(args, io, "", { transport, namespace });
      renewAtMs = Date.now() + (TOKEN_SECS * 1000) / 2;
    }
    return {
      op: "Query the manager",
      method: body === undefined ? "GET" : "POST",
      path: `/api/v1/namespaces/${installation}/services/${SERVICE}/proxy${path}`,
      headers: { [TOKEN_HEADER]: `Bearer ${token}` },
      body: JSON.stringify(body),
    };
  }

  return {
    url,
    async fetch<T>(path: string, body?: unknown) {
      return (await request(`query ${url}`, transport.fetch(await requestFor(path, body)))) as T;
    },
    async open(path, body) {
      const tenantPath = path === ROUTES.flows.url ? ROUTES.tenantFlows.url : TENANT_PREFIX + path;
      const response = await transport.send(await requestFor(tenantPath, body));
      return Object.assign(response.body, { statusCode: response.status, headers: response.headers });
    },
  };
}

/** Returns the error for a user who can reach the manager neither as a tenant nor through the admin API. */
export function noAccessError(asTenant: unknown, asAdmin: unknown): Error {
  const advice = `For a tenant's grants, see ${TENANT_GUIDE}`;
  return inputError(
    `${messageOf(asTenant)}\n${advice}\nThe admin API is also closed to you: ${messageOf(asAdmin)}`,
    asTenant,
  );
}
