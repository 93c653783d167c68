import type { FelixConfig } from "@bulrush/config";
import type { readWireguardDevices } from "@bulrush/dataplane";
import type { Logger, Metrics } from "@bulrush/runtime";

type Settings = Pick<
  FelixConfig,
  | "FelixHostname"
  | "PrometheusWireGuardMetricsEnabled"
  | "WireguardEnabled"
  | "WireguardEnabledV6"
  | "WireguardInterfaceName"
  | "WireguardInterfaceNameV6"
>;

export interface WireguardMetricsOptions {
  readonly metrics: Metrics;
  readonly logger: Logger;
  /** Returns the agent's current settings. */
  readonly settings: () => Settings;
  readonly readDevices: typeof readWireguardDevices;
}

const PEER_METRICS = {
  wireguard_latest_handshake_seconds: {
    help: "Unix time of the last handshake with the peer, in seconds",
    value: ({ lastHandshakeSeconds }: Peer) => lastHandshakeSeconds,
  },
  wireguard_bytes_sent: { help: "Bytes sent to the peer", value: ({ sentBytes }: Peer) => Number(sentBytes) },
  wireguard_bytes_rcvd: {
    help: "Bytes received from the peer",
    value: ({ receivedBytes }: Peer) => Number(receivedBytes),
  },
} as const;

type Device = ReturnType<typeof readWireguardDevices>[number];
type Peer = Device["peers"][number];

/** Registers WireGuard device and peer metrics, which are read from the kernel on each scrape. */
export function registerWireguardMetrics({ logger, metrics, readDevices, settings }: WireguardMetricsOptions): void {
  let devices: readonly Device[] = [];
  // wireguard_meta is collected first and refreshes the devices, so all metrics share one kernel read per scrape.
  const refresh = (): void => {
    const current = settings();
    const names = [
      ...(current.WireguardEnabled ? [current.WireguardInterfaceName] : []),
      ...(current.WireguardEnabledV6 ? [current.WireguardInterfaceNameV6] : []),
    ];
    try {
      devices = current.PrometheusWireGuardMetricsEnabled && names.length > 0 ? readDevices(names) : [];
    } catch (error) {
      logger.warn("Failed to read WireGuard devices", { error });
      devices = [];
    }
  };
  const deviceLabels = ["hostname", "public_key", "iface", "listen_port"] as const;
  metrics.gaugeFamilyFrom(
    { name: "wireguard_meta", help: "Always 1; the labels describe a WireGuard device", labels: deviceLabels },
    () => {
      refresh();
      return devices.map(({ name, port, publicKey = "" }) => [
        { hostname: settings().FelixHostname, public_key: publicKey, iface: name, listen_port: String(port) },
        1,
      ]);
    },
  );
  const labels = ["hostname", "public_key", "peer_key", "peer_endpoint"] as const;
  for (const [name, { help, value }] of Object.entries(PEER_METRICS))
    metrics.gaugeFamilyFrom({ name, help, labels }, () =>
      devices.flatMap(({ peers, publicKey = "" }) =>
        peers.map(
          (peer) =>
            [
              {
                hostname: settings().FelixHostname,
                public_key: publicKey,
                peer_key: peer.publicKey,
                peer_endpoint: peer.endpoint ?? "",
              },
              value(peer),
            ] as const,
        ),
      ),
    );
}
