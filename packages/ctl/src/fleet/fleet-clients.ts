import type { CachesView, ClientsView, ClientView, StatusView } from "@bulrush/proto/admin";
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

/** Fetches the clients of all given Typhas, optionally filtered by syncer type. */
export async function fetchClients(
  admins: readonly AdminClient[],
  syncer: string | undefined,
): Promise<readonly FleetClient[]> {
  const lists = await Promise.all(
    admins.map(async (admin) => {
      const [{ name }, { clients }] = await Promise.all([
        admin.get<StatusView>("/api/v1/status"),
        admin.get<ClientsView>("/api/v1/clients"),
      ]);
      return clients.map((client) => ({
        typha: name,
        ...client,
        behind: client.appliedSequence === null ? null : Math.max(0, client.serverSequence - client.appliedSequence),
      }));
    }),
  );
  return lists.flat().filter((client) => syncer === undefined || client.syncer === syncer);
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
