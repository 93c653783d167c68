import type { ToDataplane } from "@bulrush/proto";
import { FakeHost } from "./fake-host.ts";
import { clusterRoute, encapsulation, tunnelEndpoint } from "./messages.ts";

/** Test fixture: three VXLAN nodes. The local node is oak; elm is in the same subnet and fir is in another. */

export const MAC_A = "66:00:00:00:00:0a";
export const MAC_B = "66:00:00:00:00:0b";
export const MAC_C = "66:00:00:00:00:0c";
export const LOCAL_VTEP: ToDataplane = tunnelEndpoint("oak", `10.65.0.0, ${MAC_A}, 192.168.0.1`);
export const ELM: ToDataplane = tunnelEndpoint("elm", `10.65.1.0, ${MAC_B}, 192.168.0.2`);
export const FIR: ToDataplane = tunnelEndpoint("fir", `10.65.2.0, ${MAC_C}, 172.16.0.3`);
/** Message that enables IPv4 VXLAN. */
export const VXLAN_ENABLED: ToDataplane = encapsulation({ vxlan_enabled: true });
/** RouteUpdate fields for a destination on the remote test node "elm". */
export const toElm = { dst_node_name: "elm", dst_node_ip: "192.168.0.2" } as const;
export const ELM_BLOCK: ToDataplane = clusterRoute("10.65.1.0/26", toElm);

/** Returns a fake host for the local node, oak, with its uplink configured. */
export function oakHost(): FakeHost {
  const host = new FakeHost();
  host.routes.setLink(2, "eth0");
  host.routes.addAddress(2, "192.168.0.1/24");
  return host;
}
