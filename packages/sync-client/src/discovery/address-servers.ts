import { isIP } from "node:net";
import { lookup } from "node:dns/promises";
import { parseServerAddress } from "../server-address.ts";
import type { ServerSource } from "../server-source.ts";

/** Resolves a host name to its addresses, in any order. Rejects if it has none. */
export type ResolveHost = (name: string) => Promise<readonly string[]>;

const systemResolver: ResolveHost = async (name) => (await lookup(name, { all: true })).map(({ address }) => address);

/**
 * Returns a server source for `host:port`. A host name is resolved before each server selection, and each of its
 * addresses counts as a separate server, so the client can fail over between them.
 *
 * @throws SyncClientError SYNC_CLIENT_BAD_ADDRESS.
 */
export function addressServers(text: string, resolveHost: ResolveHost = systemResolver): ServerSource {
  const { host, port } = parseServerAddress(text);
  if (isIP(host) !== 0) return { list: () => Promise.resolve([{ host, port }]) };
  return {
    async list() {
      const addresses = await resolveHost(host);
      return [...new Set(addresses)].map((address) => ({ host: address, port }));
    },
  };
}
