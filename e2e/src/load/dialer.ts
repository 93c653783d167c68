import { connect as connectTcp, isIP, type Socket } from "node:net";
import { connect as connectTls, type ConnectionOptions } from "node:tls";
import { formatServerAddress, type ServerAddress, type TLSMaterial, tlsOptions } from "@bulrush/sync-client";
import { SYNC_PATH, SYNC_SUBPROTOCOL } from "@bulrush/proto";

/** Opens connections to sync servers, sharing one TLS context among them. */
export class Dialer {
  readonly #tls: ConnectionOptions | undefined;

  constructor(material: TLSMaterial | undefined) {
    this.#tls = material && tlsOptions(material);
  }

  get isSecure(): boolean {
    return this.#tls !== undefined;
  }

  /** Connects and calls `onReady` after the TLS handshake, if any. The caller must handle `error` and `close`. */
  dial(address: ServerAddress, onReady: () => void): Socket {
    const { host, port } = address;
    if (this.#tls === undefined) return connectTcp({ host, port, noDelay: true }, onReady);
    const socket = connectTls({ ...this.#tls, host, port, servername: isIP(host) === 0 ? host : "" }, onReady);
    return socket.setNoDelay(true);
  }

  /** Opens a plain TCP connection, even if TLS is configured. */
  dialPlain({ host, port }: ServerAddress, onReady: () => void): Socket {
    return connectTcp({ host, port, noDelay: true }, onReady);
  }
}

/**
 * Returns a WebSocket upgrade request (RFC 6455 section 4.1). The nonce is fixed, because load clients do not verify
 * Sec-WebSocket-Accept.
 */
export function upgradeRequest(address: ServerAddress, token?: string): string {
  return (
    `GET ${SYNC_PATH} HTTP/1.1\r\nHost: ${formatServerAddress(address)}\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n` +
    `Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Version: 13\r\n` +
    (token === undefined ? "" : `Authorization: Bearer ${token}\r\n`) +
    `Sec-WebSocket-Protocol: ${SYNC_SUBPROTOCOL}\r\n\r\n`
  );
}
