import type { InterfaceAddress } from "./address.ts";
import type { Link } from "./link.ts";
import type { Neighbor } from "./neighbor.ts";
import type { Route } from "./route.ts";

/** An rtnetlink notification. It carries the object's new state, or its last state for a removal. */
export type RouteEvent =
  | { readonly kind: "link" | "link-removed"; readonly link: Link }
  | { readonly kind: "address" | "address-removed"; readonly address: InterfaceAddress }
  | {
      readonly kind: "route" | "route-removed";
      readonly route: Route;
      /** Set if the route took the place of another, whose removal the kernel does not announce. */
      readonly isReplacement?: true;
    }
  | { readonly kind: "neighbor" | "neighbor-removed"; readonly neighbor: Neighbor };

/**
 * Options of an rtnetlink monitor. Callbacks run in kernel order on the thread that opened the monitor, never
 * synchronously from `open` or `close`.
 */
export interface RouteMonitorOptions {
  /** Receives a batch of rtnetlink events. */
  readonly onEvents: (events: readonly RouteEvent[]) => void;
  /** Called after events were lost. The caller must list the current state again; later events arrive normally. */
  readonly onResync: () => void;
  /** Called when an unrecoverable error has stopped the monitor. */
  readonly onError: (error: Error) => void;
}

/** A subscription to the rtnetlink events of one network namespace. The caller closes it. */
export interface RouteMonitor {
  /** Stops all callbacks immediately. Resolves when the socket is closed. */
  close(): Promise<void>;
}
