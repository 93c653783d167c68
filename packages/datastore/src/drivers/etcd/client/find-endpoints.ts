import { resolveSrv } from "node:dns/promises";
import { messageOf } from "@bulrush/base";
import { DatastoreError } from "../../../api/errors.ts";
import type { EtcdDatastoreConfig } from "../etcd-config.ts";
import { type EtcdEndpoint, parseEndpoint } from "./endpoint.ts";

/** Resolves DNS SRV records. Rejects with `code` ENOTFOUND or ENODATA if no records exist. */
export type ResolveSrv = (name: string) => Promise<readonly { readonly name: string; readonly port: number }[]>;

/** Returns true if any TLS key, certificate or CA is configured. */
export function hasCertificates(config: EtcdDatastoreConfig): boolean {
  const { keyFile, certFile, caFile, keyPem, certPem, caPem } = config;
  return [keyFile, certFile, caFile, keyPem, certPem, caPem].some((entry) => entry !== undefined);
}

/**
 * Returns the configured etcd endpoints, or discovers them from SRV records with TLS endpoints first. If certificates
 * are configured, plaintext records are ignored so that a forged record cannot expose the password.
 *
 * @throws DatastoreError DATASTORE_CONNECTION_REFUSED if discovery finds no endpoints.
 */
export async function findEndpoints(
  config: EtcdDatastoreConfig,
  resolve: ResolveSrv = resolveSrv,
): Promise<readonly EtcdEndpoint[]> {
  const { endpoints = [], discoverySrv } = config;
  const isSecure = hasCertificates(config);
  if (discoverySrv === undefined)
    return endpoints.map((text) => parseEndpoint(text, isSecure)).filter((endpoint) => endpoint !== undefined);
  const found: EtcdEndpoint[] = [];
  const errors: string[] = [];
  for (const [service, secure] of [["_etcd-client-ssl", true] as const, ["_etcd-client", false] as const]) {
    if (isSecure && !secure) continue;
    try {
      for (const { name, port } of await resolve(`${service}._tcp.${discoverySrv}`))
        found.push({ host: name.replace(/\.$/, ""), port, isSecure: secure });
    } catch (error) {
      errors.push(messageOf(error));
    }
  }
  if (found.length > 0) return found;
  throw new DatastoreError(`No etcd SRV records for ${discoverySrv}: ${errors.join("; ") || "none found"}`, {
    code: "DATASTORE_CONNECTION_REFUSED",
    op: "Discover etcd endpoints",
    data: { domain: discoverySrv },
  });
}
