import { CodedError, type CodedErrorOptions } from "@bulrush/base";

/** Describes each {@link SyncClientError} code. Codes are never reused with another meaning. */
export const SYNC_CLIENT_ERROR_CODES = {
  SYNC_CLIENT_BAD_ADDRESS: "A server address is not host:port",
  SYNC_CLIENT_DISCOVERY: "Server discovery failed or returned no servers",
  SYNC_CLIENT_TLS_INCOMPLETE: "Only some of the required TLS parameters are set",
  SYNC_CLIENT_TLS_MATERIAL: "The CA, certificate or key of this client cannot be read or used",
  SYNC_CLIENT_TLS_UNTRUSTED: "The server's certificate does not chain to the CA, has expired or is not yet valid",
  SYNC_CLIENT_TLS_IDENTITY: "The server's certificate does not have the required common name or URI SAN",
  SYNC_CLIENT_TLS_REFUSED:
    "The server closed the connection during or right after the TLS handshake, usually because it rejected the client certificate",
  SYNC_CLIENT_CONNECT: "The server cannot be reached",
  SYNC_CLIENT_UPGRADE: "The endpoint does not support the sync protocol",
  SYNC_CLIENT_CALICO_TYPHA: "The server is Calico's Typha, which has a different protocol",
  SYNC_CLIENT_TIMEOUT: "A dial, read or write timed out; `data.phase` identifies the operation",
  SYNC_CLIENT_REJECTED: "The server rejected the hello; `data.reject` is its code",
  SYNC_CLIENT_GOODBYE: "The server ended the stream; `data.goodbye` is its code",
  SYNC_CLIENT_STALE:
    "The client left a server that is stale or lacks a new pod of this node, because it has another server to use",
  SYNC_CLIENT_PROTOCOL: "The server violated the protocol",
  SYNC_CLIENT_CLOSED: "The connection closed without a goodbye message",
} as const;

/** A stable error code from {@link SYNC_CLIENT_ERROR_CODES}. Match on codes rather than on message text. */
export type SyncClientErrorCode = keyof typeof SYNC_CLIENT_ERROR_CODES;

/** A connection failure or an invalid setting of the sync client. */
export class SyncClientError extends CodedError {
  override readonly name = "SyncClientError";
  declare readonly code: SyncClientErrorCode;

  constructor(code: SyncClientErrorCode, message: string, options: Pick<CodedErrorOptions, "cause" | "data"> = {}) {
    super(message, { code, op: "Sync from server", ...options });
  }
}
