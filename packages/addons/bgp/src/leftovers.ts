import { readFileSync } from "node:fs";
import { closing, messageOf } from "@bulrush/base";
import { type Cidr, containsCidr } from "@bulrush/ip";
import { openRouteConnection } from "@bulrush/netlink";
import { networksOf } from "./config/resources.ts";
import type { Context } from "./context.ts";

const RTPROT_BIRD = 12;

/**
 * Removes the routes that Calico leaves in the pod CIDRs when it is uninstalled, and returns a problem if it cannot.
 * They have the metric 0, so they beat BIRD's, and BIRD removes only routes with its own metric. Calico's IPv6 routes
 * have that metric by default.
 *
 * A route is stale only if no daemon maintains it, so nothing is removed while another BIRD runs on the host.
 *
 * @param directory Holds the control socket of this node's own BIRD.
 */
export function removeLeftovers(pods: readonly Cidr[], directory: string, logger: Context["logger"]): string[] {
  try {
    const sockets = readFileSync("/proc/net/unix", "utf8").match(/ \S*bird\S*$/gm) ?? [];
    if (sockets.some((path) => !path.includes(directory))) return [];
    using kernel = closing(openRouteConnection());
    for (const route of kernel.routes({ family: 4, protocol: RTPROT_BIRD })) {
      const [cidr] = route.metric ? [] : networksOf([route.destination]);
      if (cidr === undefined || !pods.some((each) => containsCidr(each, cidr))) continue;
      kernel.write({ kind: "delete-route", route });
      logger.info("Removed a route that an earlier BGP daemon left", { destination: route.destination });
    }
    return [];
  } catch (error) {
    return [`Cannot remove the routes that an earlier BGP daemon left: ${messageOf(error)}`];
  }
}
