import type { FelixConfig } from "@bulrush/config";

/** Identifies the packets of a tunnel. */
export interface TunnelTraffic {
  /** The encapsulation's name, such as "VXLAN". */
  readonly type: string;
  /** The IANA protocol number of the outer packet. */
  readonly protocol: number;
  /** The destination port, if the protocol is UDP. */
  readonly port?: number;
}

/** The agent settings that determine which tunnel packets workloads may send. */
type TunnelSettings = Pick<FelixConfig, "VXLANPort" | `Allow${"VXLAN" | "IPIP"}PacketsFromWorkloads`>;

/**
 * Returns the tunnel traffic that workloads may not send to any node. A node cannot see the devices of other nodes, so it
 * assumes that they have these.
 */
export function standardTunnels({ VXLANPort }: TunnelSettings): TunnelTraffic[] {
  return [
    // 8472 is the default of Linux and flannel.
    ...[...new Set([VXLANPort, 4789, 8472])].map((port) => ({ type: "VXLAN", protocol: 17, port })),
    { type: "Geneve", protocol: 17, port: 6081 },
    { type: "IPIP", protocol: 4 },
    { type: "IPv6-in-IP", protocol: 41 },
    { type: "GRE", protocol: 47 },
  ];
}

/** Returns true if a setting lets workloads send this type of tunnel traffic to nodes. */
export function isOpenToWorkloads({ type }: TunnelTraffic, settings: TunnelSettings): boolean {
  return type === "VXLAN"
    ? settings.AllowVXLANPacketsFromWorkloads
    : type === "IPIP" && settings.AllowIPIPPacketsFromWorkloads;
}
