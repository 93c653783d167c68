import { type ResolveHost, resolveServers, resolveWithSystem } from "@bulrush/base/resolve-servers";
import { parseServerAddresses } from "../server-address.ts";
import type { ServerSource } from "../server-source.ts";

/**
 * Returns a server source for one `host:port`, or several separated by commas. A host name is resolved before each
 * server selection, and each of its addresses counts as a separate server, so the client can fail over between them.
 *
 * @throws SyncClientError SYNC_CLIENT_BAD_ADDRESS.
 */
export function addressServers(text: string, resolveHost: ResolveHost = resolveWithSystem): ServerSource {
  const entries = parseServerAddresses(text);
  return { list: () => resolveServers(entries, resolveHost) };
}
