import { printable } from "@bulrush/base";
import type { CachesView, ClientsView, ClientView, FleetClientsView, StatusView } from "@bulrush/proto/admin";
import type { Arguments } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import type { AdminClient } from "./admin-client.ts";

/** A client connection and the name of the Typha that serves it. */
export interface FleetClient extends ClientView {
  readonly typha: string;
  /**
   * How many sequence numbers the client is behind Typha in applying updates. Null until the client first reports its
   * progress.
   */
  readonly behind: number | null;
}

/**
 * Fetches the clients of the selected Typhas, optionally filtered by syncer type. If only one Typha was found, as in a
 * Typha pod, it asks the other replicas. A replica that does not respond causes a warning and an incomplete result.
 */
export async function fetchClients(
  admins: readonly AdminClient[],
  syncer: string | undefined,
  args: Arguments,
  io: CommandIo,
): Promise<{ readonly clients: readonly FleetClient[]; readonly isComplete: boolean }> {
  const only = args.has("admin") || admins.length > 1 ? undefined : admins[0];
  const { clients, unreachable } = await (only?.get<FleetClientsView>("/api/v1/fleet/clients") ??
    fetchFromEach(admins));
  if (unreachable.length > 0)
    await io.err.write(`warning: Clients may be missing: no response from ${printable(unreachable.join(", "))}\n`);
  return {
    clients: clients
      .filter((client) => syncer === undefined || client.syncer === syncer)
      .map((client) => ({
        ...client,
        behind: client.appliedSequence === null ? null : Math.max(0, client.serverSequence - client.appliedSequence),
      })),
    isComplete: unreachable.length === 0,
  };
}

async function fetchFromEach(admins: readonly AdminClient[]): Promise<FleetClientsView> {
  const lists = await Promise.all(
    admins.map(async (admin) => {
      const [{ name }, { clients }] = await Promise.all([
        admin.get<StatusView>("/api/v1/status"),
        admin.get<ClientsView>("/api/v1/clients"),
      ]);
      return clients.map((client) => ({ typha: name, ...client }));
    }),
  );
  return { clients: lists.flat(), unreachable: [] };
}

/** A snapshot cache's status and the name of its Typha. */
export interface FleetCache {
  readonly typha: string;
  readonly cache: CachesView["caches"][number];
}

export async function fetchCaches(admins: readonly AdminClient[]): Promise<readonly FleetCache[]> {
  const lists = await Promise.all(
    admins.map(async (admin) => {
      const [{ name }, { caches }] = await Promise.all([
        admin.get<StatusView>("/api/v1/status"),
        admin.get<CachesView>("/api/v1/caches"),
      ]);
      return caches.map((cache) => ({ typha: name, cache }));
    }),
  );
  return lists.flat();
}
