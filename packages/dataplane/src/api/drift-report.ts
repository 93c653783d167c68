import type { DriftKind } from "./status.ts";

/** A kernel object whose actual state differs from the desired state. */
export interface DriftItem {
  /** Type of the object. A missing nftables table is one `table` item that covers all of its contents. */
  readonly kind: DriftKind | "table";
  /** Object name, such as "ip filter-cali-FORWARD", "10.65.0.2/32", "10.65.0.2 on cali1" or "net/ipv4/ip_forward". */
  readonly name: string;
  /** `missing`: desired but not in the kernel. `unknown`: in the kernel but not desired. `changed`: contents differ. */
  readonly state: "missing" | "unknown" | "changed";
  /** Human-readable description of the difference, such as "2 elements missing". May be empty. */
  readonly detail: string;
}

/** The drifted kernel objects that the dataplane repaired in one apply pass. */
export interface DriftRepair {
  /** Time of the repair, in Unix milliseconds. */
  readonly atMs: number;
  /** Name and PID of the process that changed nftables, such as "nft (1234)". Empty if unknown. */
  readonly by: string;
  /** The repaired objects, truncated to {@link MAX_DRIFT_ITEMS}. */
  readonly items: readonly DriftItem[];
  /** Number of repaired kernel objects that did not fit in `items`. */
  readonly omitted: number;
}

/** Differences between the desired and the actual kernel state. Supports structured cloning. */
export interface DriftReport {
  /**
   * Whether the kernel state was compared with the desired state. False before the dataplane's first apply and after
   * shutdown.
   */
  readonly ready: boolean;
  /** True while the dataplane has unapplied changes, which can appear as differences. */
  readonly pending: boolean;
  readonly differences: readonly DriftItem[];
  /** Number of items truncated from `differences`. */
  readonly omitted: number;
  /** Errors that occurred while reading the kernel state, as "reconciler: message". */
  readonly problems: readonly string[];
  /** The most recent drift repairs, oldest first. */
  readonly repairs: readonly DriftRepair[];
}

/** Maximum number of items in one drift report or repair record. */
export const MAX_DRIFT_ITEMS = 200;

/** The empty drift report that is returned before the first apply and after shutdown. */
export const NOT_READY: DriftReport = {
  ready: false,
  pending: false,
  differences: [],
  omitted: 0,
  problems: [],
  repairs: [],
};
