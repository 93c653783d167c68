import { assert, type Clock } from "@bulrush/base";
import type { FelixConfig } from "@bulrush/config";
import type { DatastoreConfig } from "@bulrush/datastore";
import { MAX_SCOPE_NAMESPACES, SHADOW_AGENT_INFO } from "@bulrush/proto";
import { type Logger, programVersion } from "@bulrush/service";
import {
  createSyncClient,
  formatServerAddress,
  type SyncClient,
  type SyncClientState,
  observeServers,
  typhaDiscovery,
  typhaTls,
} from "@bulrush/sync-client";
import { AddressCheckpoint } from "../state/address-checkpoint.ts";
import type { SourceFactory, SourceReport } from "./source.ts";

export interface TyphaSourceOptions {
  readonly config: FelixConfig;
  readonly clock: Clock;
  readonly random: () => number;
  readonly logger: Logger;
  /**
   * Returns the Kubernetes API settings for discovering Typha's Service. Called only if TyphaAddr is unset. May throw.
   */
  readonly kubernetesConfig: () => DatastoreConfig;
}

/**
 * Returns a factory for an update source that connects to TyphaAddr or to an endpoint of Typha's Service. This function
 * validates the settings, so that agent startup can wait for them to be corrected. The returned factory never throws.
 *
 * @throws SYNC_CLIENT_TLS_INCOMPLETE, SYNC_CLIENT_BAD_ADDRESS, or an error from `kubernetesConfig`.
 */
export function typhaSource(options: TyphaSourceOptions): SourceFactory {
  const { config, clock, random, logger } = options;
  const startDiscovery = typhaDiscovery(options, () => {
    const kube = options.kubernetesConfig();
    assert(kube.type === "kubernetes", "Typha discovery uses the Kubernetes API");
    return kube;
  });
  const tls = typhaTls(config);
  // Typha sees the datastore's settings, but not the local ones.
  const allPeers = config.RouteSource === "WorkloadIPs";
  const felixCheckpoint = new AddressCheckpoint(config.ShadowMode ? "" : config.StateDir, logger);
  return (callbacks, syncer = "felix") => {
    const checkpoint = syncer === "felix" ? felixCheckpoint : undefined;
    const discovery = startDiscovery();
    // `delivered` is Infinity between updates and the sequence number that follows them.
    let [delivered, applied] = [Infinity, 0];
    const client: SyncClient = createSyncClient({
      servers: observeServers(discovery.servers, (servers) => callbacks.onServers?.(servers)),
      ...(tls !== undefined && { tls }),
      hostname: config.FelixHostname,
      nodeName: config.FelixHostname,
      info: config.ShadowMode ? SHADOW_AGENT_INFO : "bulrush-agent",
      programVersion: programVersion(),
      syncer,
      ...(syncer === "felix" && { scope: { allPeers, namespaces: [] } }),
      addressesSinceMs: checkpoint?.atMs,
      queryFlows: callbacks.queryFlows,
      callbacks: {
        onUpdates(updates) {
          delivered = Infinity;
          return callbacks.onUpdates(updates);
        },
        onStatusUpdated: (status) => callbacks.onStatusUpdated(status),
        onAddressChanges: (changes) => callbacks.onAddressChanges?.(changes),
        onSequence(sequence) {
          delivered = sequence;
          checkpoint?.onDelivered(sequence, client.addressesSinceMs);
          return callbacks.onSequence(sequence);
        },
      },
      clock,
      random,
      logger: logger.child({ syncer }),
      readTimeoutMs: config.TyphaReadTimeout * 1000,
      writeTimeoutMs: config.TyphaWriteTimeout * 1000,
    });
    return {
      start(restored) {
        if (restored !== undefined) client.restore({ kvs: restored.updates, atMs: restored.atMs });
        client.start();
      },
      async stop() {
        await client.stop();
        discovery.close();
        // In a quiet cluster only pings advance the time. A new Typha would take an old one for a long absence.
        await checkpoint?.save(applied === delivered ? client.addressesSinceMs : undefined);
      },
      ack(sequence, isClean) {
        applied = sequence;
        checkpoint?.onApplied(sequence);
        client.ack(sequence, isClean);
      },
      setStaticNamespaces(namespaces) {
        const omitted = namespaces.slice(MAX_SCOPE_NAMESPACES);
        if (omitted.length > 0)
          logger.warn("Too many namespaces have static pods; some pods need a mirror pod to get policy", { omitted });
        client.setScope({ allPeers, namespaces: namespaces.slice(0, MAX_SCOPE_NAMESPACES) });
      },
      reportNode: (nodeReport) => client.report({ nodeReport }),
      lookUpNames: (lookups) => client.lookUpNames(lookups),
      report: () => describe(client.state()),
    };
  };
}

function describe(state: SyncClientState): SourceReport {
  const connected = state.phase === "streaming";
  const address = state.server === undefined ? "" : formatServerAddress(state.server);
  const server = state.serverName === undefined ? address : `${state.serverName} (${address})`;
  const errorSuffix = state.lastError === undefined ? "" : `: ${state.lastError.message}`;
  switch (state.phase) {
    case "streaming":
      return { connected, detail: `connected to ${server}` };
    case "snapshot":
      return { connected, detail: `receiving a snapshot from ${server}` };
    case "connecting":
    case "handshake":
      return { connected, detail: `connecting to Typha ${server}${errorSuffix}` };
    case "waiting":
      return { connected, detail: `not connected to Typha, retrying${errorSuffix}` };
    case "stopped":
      return { connected, detail: "stopped" };
  }
}
