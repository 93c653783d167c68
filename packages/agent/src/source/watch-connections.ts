import { subscribe, unsubscribe } from "node:diagnostics_channel";
import type { Socket } from "node:net";
import { formatAddress, parseAddress } from "@bulrush/ip";

const CHANNEL = "net.client.socket";

/** Events of the process's outgoing TCP connections. Addresses are canonical. */
export interface ConnectionEvents {
  onLookup(): void;
  onAttempt(address: string, port: number): void;
  /** An attempt ended without a connection. */
  onFailure(address: string, port: number): void;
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
    const fail = (): void => {
      if (pending !== undefined) events.onFailure(...pending);
      pending = undefined;
    };
    socket.once("lookup", () => events.onLookup());
    socket.on("connectionAttempt", (text, port) => {
      fail();
      const address = remoteAddress(text);
      pending = address === undefined ? undefined : [address, port];
      if (pending !== undefined) events.onAttempt(...pending);
    });
    socket.on("connectionAttemptFailed", fail);
    socket.once("close", fail);
    socket.once("connect", () => {
      if (pending !== undefined) socket.once("close", events.onConnect(...pending, socket.localPort ?? 0));
      pending = undefined;
    });
  };
  subscribe(CHANNEL, onSocket);
  return () => void unsubscribe(CHANNEL, onSocket);
}
