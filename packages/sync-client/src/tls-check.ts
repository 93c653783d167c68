import { X509Certificate } from "node:crypto";
import type { ConnectionOptions } from "node:tls";
import { hasCode, messageOf } from "@bulrush/base";
import { createTlsContext, isCertificateError } from "@bulrush/base/tls";
import { checkIdentity, identityOf, type IdentityRule } from "@bulrush/proto";
import { SyncClientError, type SyncClientErrorCode } from "./errors.ts";
import type { TLSMaterial } from "./tls.ts";

/**
 * Returns `tls.connect` options for mutual TLS. They verify the chain against the configured CA, and then the server's
 * common name or URI SAN instead of its host name.
 *
 * @throws SyncClientError SYNC_CLIENT_TLS_INCOMPLETE if no server identity is configured, or OpenSSL's error for an
 * invalid certificate or key.
 */
export function tlsOptions(material: TLSMaterial): ConnectionOptions {
  const { ca, cert, key, serverCN: commonName, serverURISAN: uri } = material;
  const rule: IdentityRule = { ...(commonName !== undefined && { commonName }), ...(uri !== undefined && { uri }) };
  if (commonName === undefined && uri === undefined)
    throw new SyncClientError(
      "SYNC_CLIENT_TLS_INCOMPLETE",
      "TLS requires the server's expected common name or URI SAN",
    );
  return {
    secureContext: createTlsContext({ ca, cert, key }),
    rejectUnauthorized: true,
    checkServerIdentity: (_host, certificate) => {
      const problem = checkIdentity(identityOf(new X509Certificate(certificate.raw)), rule);
      return problem === undefined
        ? undefined
        : new SyncClientError("SYNC_CLIENT_TLS_IDENTITY", `Server identity mismatch: ${problem}`);
    },
  };
}

/** Returns true if a dial failed because the server accepted the connection and closed it without a response. */
export function isHangUp(cause: unknown): boolean {
  return hasCode(cause, "ECONNRESET") || hasCode(cause, "EPIPE");
}

/** Classifies a dial failure as a SyncClientError. `isSecured` is true if the TLS handshake had completed. */
export function dialError(cause: unknown, serverAddress: string, isSecured: boolean): SyncClientError {
  if (cause instanceof SyncClientError) return cause;
  const code = cause instanceof Error && "code" in cause && typeof cause.code === "string" ? cause.code : "";
  const error = (errorCode: SyncClientErrorCode, summary: string): SyncClientError =>
    new SyncClientError(errorCode, `${summary} ${serverAddress}: ${messageOf(cause)}`, { cause });
  if (isCertificateError(code)) return error("SYNC_CLIENT_TLS_UNTRUSTED", "Cannot verify the certificate of server");
  // Node reports OpenSSL errors with an ERR_SSL_* code, or as EPROTO with OpenSSL's message during a write.
  const isSSL = code.startsWith("ERR_SSL_") || code === "EPROTO";
  if (isSSL && /\balert\b/i.test(`${code.replaceAll("_", " ")} ${messageOf(cause)}`))
    return error("SYNC_CLIENT_TLS_REFUSED", "TLS handshake rejected by server");
  // In TLS 1.3, the client completes its handshake before the server verifies the client certificate.
  if (isSecured && isHangUp(cause))
    return error(
      "SYNC_CLIENT_TLS_REFUSED",
      "Connection closed right after the TLS handshake; the client certificate may have been rejected by server",
    );
  if (code.startsWith("ERR_OSSL_") || code === "ERR_INVALID_ARG_TYPE")
    return error("SYNC_CLIENT_TLS_MATERIAL", "Invalid local TLS certificate or key for connecting to");
  // The peer does not support TLS ("wrong version number") or HTTP (HPE_*), or it refused the WebSocket upgrade.
  const isWrongProtocol =
    isSSL ||
    code.startsWith("HPE_") ||
    /^Unexpected server response|subprotocol|^Invalid (Sec-WebSocket|Upgrade)/i.test(messageOf(cause));
  if (isWrongProtocol) return error("SYNC_CLIENT_UPGRADE", "Cannot negotiate the sync protocol with");
  return error("SYNC_CLIENT_CONNECT", "Cannot connect to");
}
