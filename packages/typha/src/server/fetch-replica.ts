import { X509Certificate } from "node:crypto";
import { request as httpRequest, type IncomingMessage } from "node:http";
import { request as httpsRequest } from "node:https";
import * as v from "valibot";
import { readAtMost } from "@bulrush/base";
import { checkIdentity, identityOf } from "@bulrush/proto";
import { readTlsMaterial, type SyncTlsSettings } from "./tls-material.ts";

export interface ReplicaRequest<T> {
  /** `host:port` of the replica's sync port. */
  readonly address: string;
  readonly path: string;
  /** Name of the response in error messages, such as "load report". */
  readonly name: string;
  readonly schema: v.GenericSchema<unknown, T>;
  readonly maxBytes: number;
  readonly tls: SyncTlsSettings | undefined;
  readonly signal: AbortSignal;
}

/**
 * Fetches JSON from another replica. With TLS, both replicas present their server certificates, which must chain to the
 * CA and have the same identity. Rejects if the request fails or the response is invalid.
 */
export async function fetchReplica<T>(options: ReplicaRequest<T>): Promise<T> {
  const { address, name, schema, maxBytes } = options;
  const response = await requestReplica(options);
  const bytes = await readAtMost(response, maxBytes);
  if (bytes === undefined) throw new Error(`The ${name} from replica ${address} exceeds ${maxBytes} bytes`);
  const body = v.safeParse(v.pipe(v.string(), v.parseJson(), schema), bytes.toString(), { abortEarly: true });
  if (!body.success) throw new Error(`Invalid ${name} from replica ${address}: ${body.issues[0].message}`);
  return body.output;
}

/** Sends a GET request. Rejects unless the response has status 200. */
async function requestReplica({ address, path, name, tls, signal }: ReplicaRequest<unknown>): Promise<IncomingMessage> {
  const options = { agent: false, signal, ...(tls && tlsOptions(tls)) };
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    const url = `${tls ? "https" : "http"}://${address}${path}`;
    (tls ? httpsRequest : httpRequest)(url, options, resolve).on("error", reject).end();
  });
  if (response.statusCode === 200) return response;
  response.destroy();
  throw new Error(`The request for the ${name} of replica ${address} failed with HTTP ${response.statusCode}`);
}

function tlsOptions(settings: SyncTlsSettings): Parameters<typeof httpsRequest>[1] & object {
  const { key, cert, ca, replicaRule } = readTlsMaterial(settings);
  return {
    key,
    cert,
    ca,
    minVersion: "TLSv1.2",
    // Node.js calls this after verifying the chain. Replicas are matched by certificate identity, not by host name.
    checkServerIdentity: (_host, certificate) => {
      if (replicaRule === undefined)
        return new Error("Cannot verify other replicas: the server certificate has no common name or URI SAN");
      const problem = checkIdentity(identityOf(new X509Certificate(certificate.raw)), replicaRule);
      return problem === undefined ? undefined : new Error(problem);
    },
  };
}
