import { NETLINK_ROUTE } from "../message/header.ts";
import { openMonitor } from "../socket/open-monitor.ts";
import { decodeRouteEvent } from "./event-codec.ts";
import type { RouteEvent, RouteMonitor, RouteMonitorOptions } from "./route-monitor.ts";

/** The `sockaddr_nl` bitmask for links, neighbors, and the addresses and routes of both IP families (linux/rtnetlink.h). */
const GROUPS = (1 << 0) | (1 << 2) | (1 << 4) | (1 << 8) | (1 << 6) | (1 << 10);

/** Subscribes to link, address, route and neighbor events. Occupies one libuv thread pool thread until closed. */
export function openRouteMonitor(options: RouteMonitorOptions): RouteMonitor {
  let events: RouteEvent[] = [];
  const monitor = openMonitor({
    protocol: NETLINK_ROUTE,
    groups: GROUPS,
    onDatagram(reader) {
      while (reader.next()) {
        const event = decodeRouteEvent(reader);
        if (event !== undefined) events.push(event);
      }
    },
    onBurst(lost) {
      const burst = events;
      events = [];
      if (burst.length > 0) options.onEvents(burst);
      // A callback may have closed the monitor.
      if (lost && !monitor.isClosing) options.onResync();
    },
    onError: options.onError,
  });
  return { close: () => monitor.close() };
}
