import assert from "node:assert/strict";
import { createServer as createHttpServer, type Server as HttpServer } from "node:http";
import { createServer as createHttpsServer, type Server as HttpsServer } from "node:https";
import type { AddressInfo, Socket } from "node:net";
import { setServerTlsContext, type TlsContextOptions } from "@bulrush/base/tls";
import {
  type ClientMessage,
  decodeClientMessage,
  frameMessage,
  POD_REVISION_HEADER,
  type ServerMessage,
  SYNC_PATH,
  SYNC_SUBPROTOCOL,
} from "@bulrush/proto";
import { type WebSocket, WebSocketServer } from "ws";
import type { ServerAddress } from "../server-address.ts";

export interface ServerTLS {
  readonly ca: Buffer;
  readonly cert: Buffer;
  readonly key: Buffer;
}

/** The deadline for an expected connection or message, generous enough for a busy machine. */
const TIMEOUT_MS = 60_000;

/** A sync server over a real WebSocket that sends only the messages that the test specifies. */
export class ScriptedServer {
  readonly #server: HttpServer;
  readonly #connections = new AsyncQueue<Peer>();
  readonly #sockets = new Set<Socket>();
  accepted = 0;
  /** The revision to state in upgrade responses. */
  podRevision: bigint | undefined;

  private constructor(server: HttpServer) {
    this.#server = server;
    const websockets = new WebSocketServer({ server, path: SYNC_PATH, perMessageDeflate: false });
    websockets.on("headers", (headers) => {
      if (this.podRevision !== undefined) headers.push(`${POD_REVISION_HEADER}: ${this.podRevision}`);
    });
    websockets.on("connection", (websocket, request) => {
      assert.equal(websocket.protocol, SYNC_SUBPROTOCOL);
      this.accepted++;
      this.#connections.put(new Peer(websocket, request.socket));
    });
    const track = (socket: Socket): void => {
      this.#sockets.add(socket);
      socket.on("close", () => this.#sockets.delete(socket));
      socket.on("error", () => undefined);
    };
    server.on("connection", track);
    server.on("tlsClientError", () => undefined);
  }

  static async start(tls?: ServerTLS): Promise<ScriptedServer> {
    const server = tls === undefined ? createHttpServer() : createMutualTlsServer(tls);
    const scripted = new ScriptedServer(server);
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    return scripted;
  }

  get address(): ServerAddress {
    return { host: "127.0.0.1", port: (this.#server.address() as AddressInfo).port };
  }

  /** Resolves with the next connection, in order of arrival. */
  accept(): Promise<Peer> {
    return this.#connections.take("a connection");
  }

  async close(): Promise<void> {
    for (const socket of this.#sockets) socket.destroy();
    await new Promise((resolve) => this.#server.close(resolve));
  }
}

/** The server's side of one connection. */
export class Peer {
  readonly websocket: WebSocket;
  readonly socket: Socket;
  readonly #messages = new AsyncQueue<ClientMessage>();
  /** Resolves with the WebSocket close code when the connection closes. */
  readonly closed: Promise<number>;

  constructor(websocket: WebSocket, socket: Socket) {
    this.websocket = websocket;
    this.socket = socket;
    websocket.on("message", (data) => this.#messages.put(decodeClientMessage(data as Buffer)));
    websocket.on("error", () => undefined);
    this.closed = new Promise((resolve) => {
      websocket.on("close", resolve);
    });
  }

  /** Resolves with the client's next message and asserts its type. */
  async next<Type extends ClientMessage["type"]>(type: Type): Promise<ClientMessage & { type: Type }> {
    const message = await this.#messages.take(`a message of type ${type}`);
    assert.equal(message.type, type);
    return message as ClientMessage & { type: Type };
  }

  /** Writes framed messages directly to the socket, as Typha does. */
  send(...messages: readonly ServerMessage[]): void {
    for (const message of messages) this.socket.write(frameMessage(message));
  }
}

/** A FIFO queue whose `take` waits for the next item. */
class AsyncQueue<T> {
  readonly #items: T[] = [];
  readonly #waiters: ((item: T) => void)[] = [];

  put(item: T): void {
    const waiter = this.#waiters.shift();
    if (waiter === undefined) this.#items.push(item);
    else waiter(item);
  }

  take(description: string): Promise<T> {
    const item = this.#items.shift();
    if (item !== undefined) return Promise.resolve(item);
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => reject(new Error(`Timed out waiting for ${description}`)), TIMEOUT_MS);
      this.#waiters.push((arrived) => {
        clearTimeout(timer);
        resolve(arrived);
      });
    });
  }
}

function createMutualTlsServer(tls: TlsContextOptions): HttpsServer {
  const server = createHttpsServer({ requestCert: true, rejectUnauthorized: true });
  setServerTlsContext(server, tls);
  return server;
}
