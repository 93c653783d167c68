import { readFile } from "node:fs/promises";
import { isIP } from "node:net";
import { checkServerIdentity } from "node:tls";
import { type ChannelCredentials, credentials } from "@grpc/grpc-js";
import { messageOf } from "@bulrush/base";
import { createTlsContext } from "@bulrush/base/tls";
import { DatastoreError } from "../../../api/errors.ts";
import type { EtcdDatastoreConfig } from "../etcd-config.ts";

/**
 * The placeholder SNI name for an endpoint that is an IP address, which SNI does not allow (RFC 6066, section 3). The
 * server certificate is still verified against the IP address.
 */
const PLACEHOLDER_SERVER_NAME = "address.invalid";

/** Returns the gRPC channel option that overrides the SNI name if `host` is an IP address. */
export function serverNameOptions(host: string): Readonly<Record<string, string>> {
  return isIP(host) === 0 ? {} : { "grpc.ssl_target_name_override": PLACEHOLDER_SERVER_NAME };
}

/**
 * Reads the certificate files and returns TLS credentials for a new connection to `host`. Uses the default trust store
 * if no CA is configured.
 *
 * @throws DatastoreError DATASTORE_BAD_CONFIG if a file cannot be read or the certificates are invalid.
 */
export async function readCredentials(config: EtcdDatastoreConfig, host: string): Promise<ChannelCredentials> {
  const [ca, key, cert] = await Promise.all([
    readPem(config.caPem, config.caFile),
    readPem(config.keyPem, config.keyFile),
    readPem(config.certPem, config.certFile),
  ]);
  try {
    return credentials.createFromSecureContext(createTlsContext({ ca, key, cert }), {
      checkServerIdentity: (_name, certificate) => checkServerIdentity(host, certificate),
    });
  } catch (error) {
    throw new DatastoreError(`Failed to load etcd TLS certificates: ${messageOf(error)}`, {
      code: "DATASTORE_BAD_CONFIG",
      cause: error,
    });
  }
}

async function readPem(pem: string | undefined, file: string | undefined): Promise<Buffer | undefined> {
  if (pem !== undefined) return Buffer.from(pem);
  if (file === undefined) return undefined;
  try {
    return await readFile(file);
  } catch (error) {
    throw new DatastoreError(`Cannot read ${file}: ${messageOf(error)}`, {
      code: "DATASTORE_BAD_CONFIG",
      cause: error,
      data: { file },
    });
  }
}
