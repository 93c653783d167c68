import { ROUTES, type ServerLoad } from "@bulrush/proto/admin";
import { fetchReplica } from "../server/fetch-replica.ts";
import type { SyncTlsSettings } from "../server/tls-material.ts";
import type { Reserve } from "./balancer-options.ts";

/** Fetches `/v1/load` with {@link fetchReplica}, and reserves a connection slot if `reserve` is set. */
export function fetchLoad(
  address: string,
  reserve: Reserve,
  tls: SyncTlsSettings | undefined,
  signal: AbortSignal,
): Promise<ServerLoad> {
  const { url, schema } = ROUTES.load;
  const path = reserve === undefined ? url : `${url}?reserve=${reserve}`;
  return fetchReplica({
    address,
    path,
    name: "load report",
    schema: schema.response[200],
    // A larger load report fails the request.
    maxBytes: 4096,
    tls,
    signal,
  });
}
