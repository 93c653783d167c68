import { joinHostPort } from "@bulrush/base";
import { SyncClientError } from "./errors.ts";

/** The network address of a sync server. */
export interface ServerAddress {
  /** A DNS name, an IPv4 address, or an IPv6 address without brackets. */
  readonly host: string;
  readonly port: number;
  /** The server's node, if known. The client prefers servers on its own node. */
  readonly nodeName?: string;
}

const PATTERN = /^(?:\[([0-9A-Fa-f:.]+)\]|([^[\]:/\s]+)):(\d{1,5})$/;

/** Parses `host:port`, `1.2.3.4:port` or `[::1]:port`. Throws SYNC_CLIENT_BAD_ADDRESS. */
export function parseServerAddress(text: string): ServerAddress {
  const match = PATTERN.exec(text);
  const host = match?.[1] ?? match?.[2];
  const port = Number(match?.[3]);
  if (host === undefined || port < 1 || port > 65_535)
    throw new SyncClientError("SYNC_CLIENT_BAD_ADDRESS", `Server address ${JSON.stringify(text)} is not host:port`, {
      data: { address: text },
    });
  return { host, port };
}

/** Parses one or more addresses that are separated by commas. Throws SYNC_CLIENT_BAD_ADDRESS. */
export function parseServerAddresses(text: string): ServerAddress[] {
  return text.split(",").map((part) => parseServerAddress(part.trim()));
}

/** Formats an address as `host:port`, with IPv6 in brackets. The result also serves as the server's map key. */
export function formatServerAddress({ host, port }: ServerAddress): string {
  return joinHostPort(host, port);
}
