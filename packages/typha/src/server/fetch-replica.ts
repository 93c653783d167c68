import { X509Certificate } from "node:crypto";
import { Agent } from "node:https";
import * as v from "valibot";
import { hasCode, readAtMost } from "@bulrush/base";
import { sendRequest } from "@bulrush/base/http";
import { createTlsContext } from "@bulrush/base/tls";
import { checkIdentity, identityOf } from "@bulrush/proto";
import {
  checkTlsFiles,
  readTlsFiles,
  sameTlsFiles,
  type SyncTlsSettings,
  type TlsFiles,
  type TlsMaterial,
} from "./tls-material.ts";

export interface ReplicaRequest<T> {
  /** `host:port` of the replica's sync port. */
  readonly address: string;
  readonly path: string;
  /** Sent as JSON in a POST request, which must be safe to repeat. Without it, the request is a GET. */
  readonly body?: object;
  /** Name of the response in error messages, such as "load report". */
  readonly name: string;
  readonly schema: v.GenericSchema<unknown, T>;
  readonly maxBytes: number;
  readonly tls: SyncTlsSettings | undefined;
  readonly signal: AbortSignal;
}

/**
 * The idle timeout exceeds the interval of every poll. A resumed session would skip the check of the identity. Idle
 * connections to a replica beyond `maxFreeSockets` are closed.
 */
const POOL = { keepAlive: true, keepAliveMsecs: 60_000, timeout: 60_000, maxFreeSockets: 2, maxCachedSessions: 0 };

const CERTIFICATE_HINT = "Replicas need server certificates with one name, and with the usage clientAuth";

/** The connection pool of each certificate file. Idle connections do not keep the process alive. */
const pools = new Map<string, { readonly files: TlsFiles; readonly agent: Agent }>();

/**
 * Fetches JSON from another replica. With TLS, both replicas present their server certificates, which must chain to the
 * CA and have the same identity. Rejects if the request fails or the response is invalid.
 */
export async function fetchReplica<T>(options: ReplicaRequest<T>): Promise<T> {
  const { address, name, schema, maxBytes } = options;
  const bytes = await requestReplica(options);
  if (bytes === undefined) throw new Error(`The ${name} from replica ${address} exceeds ${maxBytes} bytes`);
  const body = v.safeParse(v.pipe(v.string(), v.parseJson(), schema), bytes.toString(), { abortEarly: true });
  if (!body.success) throw new Error(`Invalid ${name} from replica ${address}: ${body.issues[0].message}`);
  return body.output;
}

/** Sends the request. Returns the body, or undefined if it is too large. Rejects unless the status is 200. */
function requestReplica(options: ReplicaRequest<unknown>): Promise<Buffer | undefined> {
  const { address, path, name, maxBytes, tls, signal } = options;
  return sendRequest({
    url: `${tls ? "https" : "http"}://${address}${path}`,
    options: { agent: tls ? currentAgent(tls) : false, signal },
    body: options.body && JSON.stringify(options.body),
    read: async (response) => {
      if (response.statusCode === 200) return readAtMost(response, maxBytes);
      const hint = response.statusCode === 403 ? `. ${CERTIFICATE_HINT}` : "";
      throw new Error(
        `The request for the ${name} of replica ${address} failed with HTTP ${response.statusCode}${hint}`,
      );
    },
    shouldRetry: (error) => (hasCode(error, "ECONNRESET") || hasCode(error, "EPIPE")) && !signal.aborted,
  });
}

/** Returns the pool for the certificates on disk. After a rotation, the previous pool's connections idle out. */
function currentAgent(settings: SyncTlsSettings): Agent {
  const files = readTlsFiles(settings);
  const pool = pools.get(settings.certFile);
  if (pool !== undefined && sameTlsFiles(pool.files, files)) return pool.agent;
  const agent = createAgent(checkTlsFiles(settings, files));
  pools.set(settings.certFile, { files, agent });
  return agent;
}

function createAgent({ key, cert, ca, replicaRule }: TlsMaterial): Agent {
  return new Agent({
    ...POOL,
    secureContext: createTlsContext({ key, cert, ca }),
    // Node.js calls this after verifying the chain. Replicas are matched by certificate identity, not by host name.
    checkServerIdentity: (_host, certificate) => {
      if (replicaRule === undefined)
        return new Error("Cannot verify other replicas: the server certificate has no common name or URI SAN");
      const problem = checkIdentity(identityOf(new X509Certificate(certificate.raw)), replicaRule);
      return problem === undefined ? undefined : new Error(problem);
    },
  });
}
