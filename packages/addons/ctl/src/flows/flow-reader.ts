import { ROUTES } from "@bulrush/proto/admin";
import type { FlowQuery, FlowRecord } from "@bulrush/proto/flows";
import type { Arguments } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { isForbidden } from "../cluster/access.ts";
import { selectedNamespace } from "../cluster/connection.ts";
import { anyManager } from "../fleet/admin-client.ts";
import { noAccessError, tenantClient } from "../fleet/tenant-client.ts";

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
        throw noAccessError(cause, error);
      });
      isTenant = true;
      return record;
    }
  };
}

async function readAsTenant(query: FlowQuery, args: Arguments, io: CommandIo): Promise<FlowRecord> {
  const namespace = query.namespaces?.[0] ?? (await selectedNamespace(args, io));
  const manager = await tenantClient(namespace, args, io);
  return manager.fetch(ROUTES.tenantFlows.url, query);
}
