import { closing } from "@bulrush/base";
import { openRouteConnection } from "@bulrush/netlink";
import { hostNetworkOf, ORIGINS } from "./attached-subnets.ts";
import type { HostNetwork } from "./config/cluster.ts";

/**
 * Reads the network of the current namespace. Pod interfaces that come and go do not change the result.
 * @throws NetlinkError if the kernel cannot be read.
 */
export function readHostNetwork(): HostNetwork {
  using kernel = closing(openRouteConnection());
  // Asking for each origin leaves out the routes of BGP, which can be many.
  const routes = Object.values(ORIGINS).flatMap((protocol) => kernel.routes({ protocol }));
  return hostNetworkOf(kernel.addresses(), routes, (index) => kernel.link(index));
}
