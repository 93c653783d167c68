export { createSyncClient } from "./client.ts";
export type {
  SyncClient,
  SyncClientOptions,
  SyncClientState,
} from "./options.ts";
export { formatServerAddress, parseServerAddresses, type ServerAddress } from "./server-address.ts";
export { type TLSMaterial, type TLSParameters, tlsFromParameters } from "./tls.ts";
export { addressServers } from "./discovery/address-servers.ts";
export { tlsOptions } from "./tls-check.ts";
export { observeServers, typhaDiscovery, typhaTls } from "./typha-settings.ts";
export type { ServerSource } from "./server-source.ts";
