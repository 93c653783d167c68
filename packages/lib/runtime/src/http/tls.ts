import { X509Certificate } from "node:crypto";
import { readFileSync, statSync } from "node:fs";
import type { RequestListener } from "node:http";
import { createServer, type Server, type ServerOptions } from "node:https";
import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import { messageOf } from "@bulrush/base";
import {
  createTlsContext,
  describeCertificateError,
  setServerTlsContext,
  type TlsContextOptions,
} from "@bulrush/base/tls";
import type { FelixConfig } from "@bulrush/config";
import { ServiceError } from "../errors.ts";
import type { Logger } from "../log/logger.ts";

/**
 * Whether a client certificate is required and verified. As in Calico, the names are from Go's `tls.ClientAuthType`.
 */
export type ClientAuthMode = Exclude<FelixConfig["PrometheusMetricsClientAuth"], "">;

/** TLS settings of an HTTP server. Changed files are reloaded, so certificate rotation needs no restart. */
export interface HttpTlsOptions {
  /** Path of the server's private key. The key, certificate and CA files are in PEM format. */
  readonly keyFile: string;
  readonly certFile: string;
  /** Path of the CA bundle for client certificates, or "" if none is configured. */
  readonly caFile: string;
  readonly clientAuth: ClientAuthMode;
}

/**
 * Creates an HTTPS server that reloads its certificate files when they change. Invalid or expired replacements are
 * logged and ignored. A replacement that is not valid yet is loaded when it becomes valid.
 *
 * @throws ServiceError SERVICE_TLS if the initial files cannot be loaded.
 */
export function createHttpsServer(
  options: ServerOptions,
  tls: HttpTlsOptions,
  handler: RequestListener,
  logger: Logger,
): Server {
  const files = [tls.keyFile, tls.certFile, tls.caFile].filter((path) => path !== "");
  let loaded = fingerprint(files);
  /** The time at which to reload the TLS files, if their new certificate was skipped because it was not valid yet. */
  let retryAtMs = Infinity;
  const server = createServer({
    ...options,
    requestCert: tls.clientAuth !== "NoClientCert",
    // Only RequireAndVerifyClientCert rejects clients during the TLS handshake. The other modes are checked per
    // request, so that the HTTP response can explain the rejection.
    rejectUnauthorized: tls.clientAuth === "RequireAndVerifyClientCert",
  });
  setServerTlsContext(server, loadCertificates(tls));
  server.on("request", (request, response) => {
    const refusal = clientRefusal(request.socket, tls.clientAuth);
    if (refusal === undefined) handler(request, response);
    else response.writeHead(403, { "content-type": "text/plain", connection: "close" }).end(`${refusal}\n`);
  });
  server.on("tlsClientError", (error) => logger.debug("TLS handshake failed", { error }));
  server.prependListener("connection", () => {
    try {
      const current = fingerprint(files);
      if (current === loaded && Date.now() < retryAtMs) return;
      loaded = current;
      retryAtMs = Infinity;
      const context = loadCertificates(tls);
      const { validFrom, validTo } = new X509Certificate(context.cert);
      if (Date.parse(validTo) <= Date.now()) throw new Error(`${tls.certFile} expired at ${validTo}`);
      if (Date.parse(validFrom) > Date.now()) {
        retryAtMs = Date.parse(validFrom);
        throw new Error(`${tls.certFile} is not valid before ${validFrom}`);
      }
      setServerTlsContext(server, context);
    } catch (error) {
      logger.warn("Failed to reload certificates; keeping the previous ones", { error });
    }
  });
  return server;
}

function loadCertificates({ keyFile, certFile, caFile }: HttpTlsOptions): TlsContextOptions & { cert: Buffer } {
  try {
    const context = {
      key: readFileSync(keyFile),
      cert: readFileSync(certFile),
      ca: caFile === "" ? "" : readFileSync(caFile),
    };
    createTlsContext(context);
    // A context ignores a malformed CA, which would lock out every client.
    if (caFile !== "") void new X509Certificate(context.ca);
    return context;
  } catch (cause) {
    const files = `key "${keyFile}", certificate "${certFile}" and CA "${caFile}"`;
    throw new ServiceError(`Failed to load ${files}: ${messageOf(cause)}`, { code: "SERVICE_TLS", cause });
  }
}

/** Returns the reason to reject a client under the authentication mode, or undefined if the client is allowed. */
function clientRefusal(socket: Socket, mode: ClientAuthMode): string | undefined {
  if (mode === "NoClientCert" || !(socket instanceof TLSSocket)) return undefined;
  const certificate = socket.getPeerX509Certificate();
  if (certificate === undefined)
    return mode === "VerifyClientCertIfGiven" ? undefined : "A client certificate is required";
  if (mode === "RequireAnyClientCert" || socket.authorized) return undefined;
  return describeCertificateError("client", certificate, String(socket.authorizationError));
}

/** Returns a string that changes when any of the files is written, replaced or removed. */
function fingerprint(files: readonly string[]): string {
  return files
    .map((path) => {
      const stat = statSync(path, { throwIfNoEntry: false, bigint: true });
      return stat === undefined ? "-" : `${stat.ino}:${stat.mtimeNs}:${stat.size}`;
    })
    .join(",");
}
