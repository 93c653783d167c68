import type { ServerAddress } from "./server-address.ts";

/** Discovers the servers that a client can connect to. */
export interface ServerSource {
  /** Returns the current servers. Called before each server selection. */
  list(): Promise<readonly ServerAddress[]>;
  /** Calls `onChange` whenever the server list changes. Returns a function that unsubscribes. */
  subscribe?(onChange: () => void): () => void;
}

export type Servers = readonly ServerAddress[] | (() => Promise<readonly ServerAddress[]>) | ServerSource;

/** Normalizes a static list, a function or a ServerSource to a ServerSource. */
export function toServerSource(servers: Servers): ServerSource {
  if (typeof servers === "function") return { list: servers };
  return "list" in servers ? servers : { list: () => Promise.resolve(servers) };
}
