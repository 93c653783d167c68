import { subscribe, unsubscribe } from "node:diagnostics_channel";
import type { Socket } from "node:net";
import { formatAddress, parseAddress } from "@bulrush/ip";

const CHANNEL = "net.client.socket";

/** Events of the process's outgoing TCP connections. Addresses are canonical. */
export interface ConnectionEvents {
  onLookup(): void;
  onAttempt(address: string, port: number): void;
  /** An attempt ended without a connection. `isRefused` means that some host answered with a reset. */
  onFailure(address: string, port: number, isRefused: boolean): void;
  /** Returns a function to call when the connection closes. */
  onConnect(address: string, port: number, localPort: number): () => void;
}

/** Returns the canonical form of an IP address that packets need a route for, or else undefined. */
export function remoteAddress(text: string): string | undefined {
  const parsed = parseAddress(text);
  const address = parsed && formatAddress(parsed);
  return address === "::1" || address?.startsWith("127.") === true ? undefined : address;
}

/**
 * Reports the connections that this thread opens to other hosts, whichever client library opens them. The agent
 * connects only to Typha and to its datastore. Returns a function that stops watching new connections.
 */
export function watchConnections(events: ConnectionEvents): () => void {
  const onSocket = (message: unknown): void => {
    const { socket } = message as { socket: Socket };
    let pending: readonly [address: string, port: number] | undefined;
    const fail = (isRefused: boolean): void => {
      if (pending !== undefined) events.onFailure(...pending, isRefused);
      pending = undefined;
    };
    socket.once("lookup", () => events.onLookup());
    socket.on("connectionAttempt", (text, port) => {
      fail(false);
      const address = remoteAddress(text);
      pending = address === undefined ? undefined : [address, port];
      if (pending !== undefined) events.onAttempt(...pending);
    });
    socket.on("connectionAttemptFailed", (_address, _port, _family, error: NodeJS.ErrnoException) =>
      fail(error.code === "ECONNREFUSED"),
    );
    socket.once("close", () => fail(false));
    socket.once("connect", () => {
      if (pending !== undefined) socket.once("close", events.onConnect(...pending, socket.localPort ?? 0));
      pending = undefined;
    });
  };
  subscribe(CHANNEL, onSocket);
  return () => void unsubscribe(CHANNEL, onSocket);
}
