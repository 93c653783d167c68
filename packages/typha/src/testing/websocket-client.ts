import { readFileSync } from "node:fs";
import type { ConnectionOptions } from "node:tls";
import { WebSocket } from "ws";
import {
  type ClientMessage,
  decodeServerMessage,
  encodeMessage,
  type Hello,
  PROTOCOL_VERSION,
  type ServerMessage,
  SYNC_PATH,
  SYNC_SUBPROTOCOL,
} from "@bulrush/proto";
import { certificateFile } from "./certificates.ts";

/** A test client on a real socket that records the messages it receives. */
export interface TestClient {
  readonly messages: ServerMessage[];
  readonly socket: WebSocket;
  send(message: ClientMessage): void;
  /**
   * Waits for the first message of this type, which may already have arrived. Rejects if the connection closes first.
   */
  next<T extends ServerMessage["type"]>(type: T): Promise<Extract<ServerMessage, { type: T }>>;
  /** Waits for the first message that satisfies `test`. Rejects if the connection closes first. */
  when(test: (message: ServerMessage) => boolean): Promise<ServerMessage>;
  /** Resolves when the connection closes, with the close code and any socket error. */
  readonly closed: Promise<{ readonly code: number; readonly error: Error | undefined }>;
}

/** Connects to a sync server on loopback and sends `hello`, if given. */
export function dial(
  port: number,
  tls: ConnectionOptions | undefined,
  hello?: Hello,
  localAddress = "127.0.0.1",
  headers: Readonly<Record<string, string>> = {},
): TestClient {
  const scheme = tls === undefined ? "ws" : "wss";
  const socket = new WebSocket(`${scheme}://127.0.0.1:${port}${SYNC_PATH}`, SYNC_SUBPROTOCOL, {
    perMessageDeflate: false,
    localAddress,
    headers,
    ...tls,
  });
  const messages: ServerMessage[] = [];
  const waiters = new Set<() => void>();
  let isClosed = false;
  let error: Error | undefined;
  const wake = (): void => {
    for (const waiter of waiters) waiter();
  };
  const { promise: closed, resolve } = Promise.withResolvers<{ code: number; error: Error | undefined }>();
  socket.on("open", () => {
    if (hello !== undefined) socket.send(encodeMessage(hello));
  });
  socket.on("message", (data) => {
    messages.push(decodeServerMessage(data as Buffer));
    wake();
  });
  socket.on("error", (cause) => (error = cause));
  socket.on("close", (code) => {
    isClosed = true;
    resolve({ code, error });
    wake();
  });
  const when = (test: (message: ServerMessage) => boolean, description: string = "match"): Promise<ServerMessage> =>
    new Promise((found, reject) => {
      const check = (): void => {
        const message = messages.find(test);
        if (message === undefined && !isClosed) return;
        waiters.delete(check);
        if (message !== undefined) found(message);
        else reject(new Error(`Connection closed while waiting for a ${description}: ${String(error?.message)}`));
      };
      waiters.add(check);
      check();
    });
  return {
    messages,
    socket,
    closed,
    send: (message) => socket.send(encodeMessage(message)),
    when,
    next: async <T extends ServerMessage["type"]>(type: T) =>
      (await when((message) => message.type === type, type)) as Extract<ServerMessage, { type: T }>,
  };
}

export function testHello(hostname: string): Hello {
  return { type: "hello", version: PROTOCOL_VERSION, hostname, syncer: "felix", info: "test", clientId: hostname };
}

/** Returns client TLS options with the named test certificate, or without a certificate if `name` is undefined. */
export function clientTls(name: string | undefined): ConnectionOptions {
  const ca = readFileSync(certificateFile("ca.crt"));
  const credentials =
    name === undefined
      ? {}
      : { cert: readFileSync(certificateFile(`${name}.crt`)), key: readFileSync(certificateFile(`${name}.key`)) };
  return { ca, allowPartialTrustChain: true, ...credentials, checkServerIdentity: () => undefined };
}
