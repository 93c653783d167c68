import { lookup } from "node:dns/promises";
import { isIP } from "node:net";
import { joinHostPort } from "./join-host-port.ts";

/** Resolves a host name to its addresses, in any order. Rejects if it has none. */
export type ResolveHost = (name: string) => Promise<readonly string[]>;

/** Resolves a name as other programs on the host do, including /etc/hosts. */
export async function resolveWithSystem(name: string): Promise<readonly string[]> {
  const results = await lookup(name, { all: true });
  return results.map(({ address }) => address);
}

interface Server {
  /** A DNS name, or an IP address without brackets. */
  readonly host: string;
  readonly port: number;
}

/**
 * Replaces each name with all of its addresses, and removes duplicates. A name that does not resolve stays in the list,
 * so that it shows as one unreachable server. Rejects with the first error only if every entry fails.
 */
export async function resolveServers(servers: readonly Server[], resolveHost: ResolveHost): Promise<Server[]> {
  const errors: unknown[] = [];
  const resolveOne = async ({ host, port }: Server): Promise<Server[]> => {
    try {
      const addresses = isIP(host) === 0 ? await resolveHost(host) : [host];
      return addresses.map((address) => ({ host: address, port }));
    } catch (error) {
      errors.push(error);
      return [{ host, port }];
    }
  };
  const resolved = await Promise.all(servers.map(resolveOne));
  if (errors.length > 0 && errors.length === servers.length) throw errors[0];
  const distinct = new Map(resolved.flat().map((server) => [joinHostPort(server.host, server.port), server]));
  return [...distinct.values()];
}
