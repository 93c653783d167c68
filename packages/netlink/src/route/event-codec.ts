import { NLM_F } from "../message/header.ts";
import type { MessageReader } from "../message/message-reader.ts";
import { decodeAddress } from "./address-codec.ts";
import { AF_UNSPEC, RTM } from "./constants.ts";
import { decodeLink } from "./link-codec.ts";
import { decodeNeighbor } from "./neighbor-codec.ts";
import { decodeRoute } from "./route-codec.ts";
import type { RouteEvent } from "./route-monitor.ts";

/** Decodes an rtnetlink notification. Returns `undefined` for unsupported message types and address families. */
export function decodeRouteEvent(message: MessageReader): RouteEvent | undefined {
  switch (message.type) {
    case RTM.NEWLINK:
    case RTM.DELLINK: {
      // Removing a port from a bridge sends an AF_BRIDGE DELLINK message, although the link still exists.
      if (message.u8(0) !== AF_UNSPEC) return undefined;
      const link = decodeLink(message);
      return { kind: message.type === RTM.NEWLINK ? "link" : "link-removed", link };
    }
    case RTM.NEWADDR:
    case RTM.DELADDR: {
      const address = decodeAddress(message);
      if (address === undefined) return undefined;
      return { kind: message.type === RTM.NEWADDR ? "address" : "address-removed", address };
    }
    case RTM.NEWROUTE:
    case RTM.DELROUTE: {
      const route = decodeRoute(message);
      if (route === undefined) return undefined;
      if (message.type === RTM.DELROUTE) return { kind: "route-removed", route };
      const isReplacement = (message.flags & NLM_F.REPLACE) !== 0;
      return { kind: "route", route, ...(isReplacement && { isReplacement }) };
    }
    case RTM.NEWNEIGH:
    case RTM.DELNEIGH: {
      const neighbor = decodeNeighbor(message);
      if (neighbor === undefined) return undefined;
      return { kind: message.type === RTM.NEWNEIGH ? "neighbor" : "neighbor-removed", neighbor };
    }
    default:
      return undefined;
  }
}
