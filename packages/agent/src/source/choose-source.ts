import { join } from "node:path";
import { MANIFESTS_DIRECTORY } from "../state/state-files.ts";
import { datastoreOf } from "./datastore-writer.ts";
import { datastoreSource } from "./datastore-source.ts";
import type { SourceFactory, SourceOptions } from "./source.ts";
import { typhaSource } from "./typha-source.ts";

/**
 * Returns a factory for the agent's source of updates: Typha if it is configured, otherwise the datastore. The returned
 * factory never throws.
 *
 * @throws SYNC_CLIENT_BAD_ADDRESS, SYNC_CLIENT_TLS_INCOMPLETE or DATASTORE_BAD_CONFIG if a setting is invalid.
 */
export function chooseSource(options: SourceOptions): SourceFactory {
  const { config, clock, logger } = options;
  if (config.TyphaAddr !== "" || config.TyphaK8sServiceName !== "") return typhaSource(options);
  let datastore = datastoreOf(config, options.env);
  if (datastore.type === "file") {
    const saved = config.StateDir !== "" && { stateDirectory: join(config.StateDir, MANIFESTS_DIRECTORY) };
    datastore = { ...datastore, ...saved, keepsLastPolicy: true };
  }
  return (callbacks, type = "felix") =>
    datastoreSource({ datastore, type, nodeName: config.FelixHostname, clock, logger }, callbacks);
}
