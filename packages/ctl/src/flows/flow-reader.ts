import { messageOf } from "@bulrush/base";
import { KubeError } from "@bulrush/kube";
import { ROUTES, TOKEN_HEADER } from "@bulrush/proto/admin";
import type { FlowQuery, FlowRecord } from "@bulrush/proto/flows";
import { installationNamespace } from "../cli/cluster-options.ts";
import type { Arguments } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { kubernetesSettings, openKube, request, selectedNamespace } from "../cluster/connection.ts";
import { inputError } from "../errors.ts";
import { anyManager } from "../fleet/admin-client.ts";
import { adminToken } from "../fleet/admin-token.ts";

/** The manager's upload port, in the notation of the API server's Service proxy. */
const SERVICE = "https:bulrush-manager:uploads";

/**
 * Returns a function that queries the manager, and throws CTL_INPUT if it cannot. A user whom Kubernetes does
 * not let reach the admin API gets a tenant's view.
 */
export function flowReader(args: Arguments, io: CommandIo): (query: FlowQuery) => Promise<FlowRecord> {
  const manager = anyManager(args, io);
  let isTenant = false;
  return async (query) => {
    if (isTenant) return readAsTenant(query, args, io);
    try {
      return await manager.post<FlowRecord>(ROUTES.flows.url, query);
    } catch (error) {
      if (args.has("admin") || !isForbidden(error)) throw error;
      const record = await readAsTenant(query, args, io).catch((cause: unknown) => {
        const advice = 'See "Flows" in docs/reference/rbac.md.';
        throw inputError(
          `${messageOf(cause)}\n${advice} The admin API is also closed to you: ${messageOf(error)}`,
          cause,
        );
      });
      isTenant = true;
      return record;
    }
  };
}

/** Queries the manager through the Service proxy, as the viewer ServiceAccount of the user's own namespace. */
async function readAsTenant(query: FlowQuery, args: Arguments, io: CommandIo): Promise<FlowRecord> {
  const transport = await openKube(kubernetesSettings(io));
  const namespace = query.namespaces?.[0] ?? (await selectedNamespace(args, io));
  const token = await adminToken(args, io, "", { transport, namespace });
  // The namespace is never guessed, because its Service receives the token.
  const installation = installationNamespace(args) ?? "kube-system";
  const response = transport.fetch({
    op: "Query flows",
    method: "POST",
    path: `/api/v1/namespaces/${installation}/services/${SERVICE}/proxy${ROUTES.tenantFlows.url}`,
    headers: { [TOKEN_HEADER]: `Bearer ${token}` },
    body: JSON.stringify(query),
  });
  return (await request(`query flows through Service ${installation}/bulrush-manager`, response)) as FlowRecord;
}

function isForbidden(error: unknown): boolean {
  if (error instanceof KubeError) return error.data["status"] === 403;
  return error instanceof Error && isForbidden(error.cause);
}
