import type {
  ConntrackConnection,
  Ethtool,
  dumpFlows,
  openFlowEvents,
  openPacketLog,
  LoopbackSender,
  PacketQueue,
  PacketQueueOptions,
  RouteConnection,
  RouteMonitor,
  RouteMonitorOptions,
  WireguardConnection,
} from "@bulrush/netlink";
import type { HostFiles } from "./host-files.ts";
import type { FirewallReader, NftConnection, NftWatch, NftWatchOptions } from "@bulrush/nftables";

/** The rtnetlink operations that the dataplane uses. */
export type RouteAccess = Omit<RouteConnection, "write">;

/** The conntrack operations that the dataplane uses. */
export type FlowAccess = Pick<ConntrackConnection, "addresses" | "flowsOf" | "forEachFlow">;

/** The sockets from which flows are recorded. */
export interface FlowSockets {
  readonly dumpFlows: typeof dumpFlows;
  readonly openFlowEvents: typeof openFlowEvents;
  readonly openPacketLog: typeof openPacketLog;
}

/** The WireGuard operations that the dataplane uses. */
export interface WireguardAccess {
  /**
   * Opens a WireGuard netlink connection, which the caller must close. Returns `undefined` if the module is not loaded;
   * creating the first device may load it. Throws on other failures.
   */
  open(): WireguardConnection | undefined;
  /** Generates a random private key in base64. */
  newKey(): string;
}

/** Access to kernel parameters by relative path, such as "net/ipv4/ip_forward" under /proc/sys. */
export interface Sysctls {
  /** Returns a parameter's value without the newline, or `undefined` if it does not exist. Throws on other failures. */
  read(path: string): string | undefined;
  /** Sets a kernel parameter. Throws if the write fails. */
  write(path: string, value: string): void;
}

/**
 * The kernel APIs that the dataplane uses, backed by the real kernel or by fakes. The caller that opens it closes it.
 */
export interface Kernel {
  readonly nft: NftConnection;
  /** Reads the firewall chains of other programs. If absent, the host is assumed to have no other firewall. */
  readonly firewall?: FirewallReader;
  readonly routes: RouteAccess;
  readonly conntrack: FlowAccess;
  readonly sysctls: Sysctls;
  /** The sysfs attributes of virtual network devices, such as "wg0/threaded". Absent if unavailable. */
  readonly virtualDevices?: Sysctls;
  /** The offload settings of devices. If absent, they are left unchanged. */
  readonly ethtool?: Ethtool;
  readonly files: HostFiles;
  /** Access to WireGuard. If absent, the kernel is treated as lacking WireGuard support. */
  readonly wireguard?: WireguardAccess;
  /** Subscribes to links, addresses, routes and neighbors. Callbacks never run from inside this call. */
  openMonitor(callbacks: RouteMonitorOptions): RouteMonitor;
  /** Subscribes to nftables changes by other processes. Callbacks never run from inside this call. */
  openNftWatch(callbacks: Pick<NftWatchOptions, "onChange" | "onLost" | "onError">): NftWatch;
  /** If absent, no flows are recorded. */
  readonly flowSockets?: FlowSockets;
  /** Binds an NFQUEUE. Absent if unsupported. Throws on failure. Callbacks never run from inside this call. */
  openPacketQueue?(options: PacketQueueOptions): PacketQueue;
  /** Opens a socket whose datagrams carry a packet mark. Absent if unsupported. */
  openLoopbackSender?(mark: number, port: number): LoopbackSender;
  /** Closes the kernel connections. Callers must close the watches and monitors that they opened. */
  close(): void;
}
