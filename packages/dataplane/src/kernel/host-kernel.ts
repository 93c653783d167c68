import { closing } from "@bulrush/base";
import {
  openConntrack,
  openEthtool,
  dumpFlows,
  openFlowEvents,
  openPacketLog,
  openLoopbackSender,
  openPacketQueue,
  openRouteConnection,
  openRouteMonitor,
  openWireguard,
} from "@bulrush/netlink";
import { openFirewallReader, openNftConnection, openNftWatch } from "@bulrush/nftables";
import { hostFiles } from "./host-files.ts";
import type { Kernel } from "./kernel.ts";
import { BASE_CHAIN_NAMES } from "./nftables/tables.ts";
import { procSysctls, virtualDevices } from "./setting-files.ts";
import { newWireguardKey } from "./wireguard-key.ts";

/**
 * The environment variable that overrides /proc/sys. In an unprivileged container /proc/sys is read-only, so the host's
 * copy is mounted elsewhere. Only its `net` subdirectory is used.
 */
const SYSCTL_DIRECTORY = "BULRUSH_PROC_SYS_DIR";

/** The environment variable that overrides /sys. Only its `devices/virtual/net` subdirectory is used. */
const SYS_DIRECTORY = "BULRUSH_SYS_DIR";

/**
 * Opens kernel connections in the calling thread's network namespace.
 *
 * @throws CodedError from the netlink or nftables package if a socket cannot be opened.
 */
export function openHostKernel(): Kernel {
  const opened = new DisposableStack();
  const track = <T extends { close: () => void }>(connection: T): T => opened.use(closing(connection));
  const close = (): void => opened.dispose();
  try {
    return {
      nft: track(openNftConnection({ likelyChains: BASE_CHAIN_NAMES })),
      firewall: track(openFirewallReader()),
      routes: track(openRouteConnection()),
      conntrack: track(openConntrack()),
      sysctls: procSysctls(process.env[SYSCTL_DIRECTORY] || undefined),
      virtualDevices: virtualDevices(process.env[SYS_DIRECTORY] || undefined),
      ethtool: track(openEthtool()),
      files: hostFiles(),
      wireguard: { open: () => openWireguard(), newKey: newWireguardKey },
      openMonitor: openRouteMonitor,
      openNftWatch,
      flowSockets: { dumpFlows, openFlowEvents, openPacketLog },
      openPacketQueue,
      openLoopbackSender,
      close,
    };
  } catch (error) {
    close();
    throw error;
  }
}
