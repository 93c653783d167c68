import type { IncomingMessage } from "node:http";
import type { Duplex } from "node:stream";
import { type RawData, type ServerOptions, WebSocket, WebSocketServer } from "ws";
import { CLIENT_MESSAGE_LIMITS, POD_REVISION_HEADER, SYNC_PATH, SYNC_SUBPROTOCOL } from "@bulrush/proto";
import type { Violation, Transport, TransportHandlers } from "./transport.ts";

/** Time allowed for the peer to reply to a close frame. */
const CLOSE_TIMEOUT_MS = 2000;

/** Up to this total size, frames fit in Node's buffer pool, and one copy costs less than a write of several buffers. */
const MAX_JOINED_BYTES = 4095;

/** WebSocket close codes for oversized messages and other protocol violations (RFC 6455 section 7.4.1). */
const CLOSE_TOO_BIG = 1009;
const CLOSE_PROTOCOL_ERRORS: ReadonlySet<number> = new Set([1002, 1003, 1007, 1008]);

/**
 * A WebSocket that lets its owner send a final frame on a protocol violation. `ws` closes the connection before it
 * emits the error, which is too late to send a goodbye message.
 */
class SyncSocket extends WebSocket {
  onViolation: ((violation: Violation, code: number) => void) | undefined = undefined;

  override close(code?: number, data?: string | Buffer): void {
    const violation =
      code === CLOSE_TOO_BIG ? "message-too-big" : CLOSE_PROTOCOL_ERRORS.has(code ?? 0) ? "bad-message" : undefined;
    const { onViolation } = this;
    this.onViolation = undefined;
    // `ws` passes a reason, possibly empty, only when it echoes the peer's own close frame.
    const isEcho = data !== undefined;
    if (violation !== undefined && !isEcho && this.readyState === WebSocket.OPEN) onViolation?.(violation, code ?? 0);
    super.close(code, data);
  }
}

type Client = Pick<Transport, "peer" | "node" | "isManager" | "certificate">;
type UpgradeResult = { readonly transport: Transport } | { readonly problem: string };

/** Returns a handler for HTTP `upgrade` events. If it reports a problem, it has already sent an HTTP error. */
export function createWebsocketUpgrader(): (
  request: IncomingMessage,
  socket: Duplex,
  head: Buffer,
  client: Client,
  podRevision?: bigint,
) => UpgradeResult {
  const options: ServerOptions<typeof SyncSocket> & Readonly<Record<string, unknown>> = {
    noServer: true,
    clientTracking: false,
    perMessageDeflate: false,
    // The size limit applies to the whole message, however it is fragmented.
    maxPayload: CLIENT_MESSAGE_LIMITS.maxFrameBytes,
    // A client that splits a message into more fragments is disconnected.
    maxFragments: 64,
    // A client whose incomplete frame takes more buffered chunks is disconnected.
    maxBufferedChunks: 1024,
    // Replies to WebSocket pings that wait to be written. Beyond this number, the client is disconnected.
    maxPendingAutoPongs: 4,
    closeTimeout: CLOSE_TIMEOUT_MS,
    handleProtocols: () => SYNC_SUBPROTOCOL,
    verifyClient: ({ req }, done) => {
      const refusal = checkUpgrade(req);
      done(refusal === undefined, refusal?.status, refusal?.problem);
    },
    WebSocket: SyncSocket,
  };
  const server = new WebSocketServer(options);
  return (request, socket, head, client, podRevision) => {
    const addHeader = (headers: string[]): void => {
      if (podRevision !== undefined) headers.push(`${POD_REVISION_HEADER}: ${podRevision}`);
    };
    server.on("headers", addHeader);
    let result: UpgradeResult | undefined;
    // `ws` calls the handleUpgrade callback synchronously, because the verifyClient hook is synchronous.
    server.handleUpgrade(request, socket, head, (websocket) => {
      result = { transport: websocketTransport(websocket, socket, client) };
    });
    server.off("headers", addHeader);
    return result ?? checkUpgrade(request) ?? { problem: "Invalid WebSocket handshake" };
  };
}

/** Checks the requirements that neither Node nor `ws` enforces for an upgrade (RFC 6455, section 4.2.1). */
function checkUpgrade({ url, httpVersion, headers }: IncomingMessage): { status: number; problem: string } | undefined {
  if (url !== SYNC_PATH) return { status: 404, problem: `Expected a WebSocket upgrade at ${SYNC_PATH}` };
  if (httpVersion !== "1.1" || headers.host === undefined)
    return { status: 400, problem: "HTTP/1.1 and a Host header are required" };
  if (headers["transfer-encoding"] !== undefined || Number(headers["content-length"]) > 0)
    return { status: 400, problem: "An upgrade request must not have a body" };
  const protocols = (headers["sec-websocket-protocol"] ?? "").split(",").map((name) => name.trim());
  if (!protocols.includes(SYNC_SUBPROTOCOL))
    return { status: 400, problem: `The subprotocol ${SYNC_SUBPROTOCOL} is required` };
  return undefined;
}

/**
 * Transport that writes directly to the socket instead of using `ws.send`, because frames are pre-encoded and shared by
 * all clients. `ws` handles reading and control frames.
 */
function websocketTransport(websocket: SyncSocket, socket: Duplex, client: Client): Transport {
  // Errors need no cleanup of their own, because a close event follows every error.
  websocket.on("error", () => {});
  return {
    peer: client.peer,
    node: client.node,
    isManager: client.isManager,
    certificate: client.certificate,
    start(handlers: TransportHandlers): void {
      websocket.onViolation = (violation, code) => {
        const frame = handlers.onViolation(violation, `WebSocket error ${code}`);
        if (frame !== undefined) socket.write(frame);
      };
      websocket.on("message", (data: RawData, binary: boolean) => handlers.onMessage(data as Buffer, binary));
      websocket.on("ping", () => handlers.onControl());
      websocket.on("close", () => handlers.onClose());
    },
    write(frames: readonly Buffer[], done: () => void): void {
      const [first] = frames;
      if (frames.length === 1 && first !== undefined) {
        socket.write(first, done);
        return;
      }
      const bytes = frames.reduce((sum, { length }) => sum + length, 0);
      if (bytes <= MAX_JOINED_BYTES) {
        socket.write(Buffer.concat(frames, bytes), done);
        return;
      }
      const last = frames.length - 1;
      socket.cork();
      for (let i = 0; i < last; i++) socket.write(frames[i] as Buffer);
      socket.write(frames[last] as Buffer, done);
      socket.uncork();
    },
    ping: () => websocket.ping(),
    end(frame: Buffer, closeCode: number): void {
      websocket.onViolation = undefined;
      socket.write(frame);
      websocket.close(closeCode);
    },
    destroy: () => websocket.terminate(),
  };
}
