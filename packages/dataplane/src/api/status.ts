import type { WorkloadEndpointID } from "@bulrush/proto";
import type { Protection } from "./protection.ts";

/**
 * What the dataplane says of itself, sent whenever it changes (at most once per pass of the loop) and every 10 s as a
 * sign of life. Plain data that survives structured cloning.
 */
export interface DataplaneStatus {
  /** Advances in this order. `retrying` replaces `in-sync` while the last apply had a failure. */
  readonly phase: "waiting-datastore" | "programming" | "in-sync" | "retrying" | "stopped";
  /** One sentence for people: what it waits for, or what failed last. */
  readonly reason: string;
  /** True once the rules and sets of the first apply are in the kernel, for as long as the loop runs. */
  readonly ready: boolean;
  /** As of the last apply. Always sent before the `onApplied` of that apply. */
  readonly protection: Protection;
  readonly counters: Readonly<DataplaneCounters>;
}

/** Totals since start, and sizes of the moment. */
export interface DataplaneCounters {
  /** Taken off the queue, whether they changed anything or not. */
  messages: number;
  applies: number;
  applyFailures: number;
  /** nf_tables batches that wrote something. */
  nftTransactions: number;
  /** Whole read-backs of the nf_tables state. */
  nftReads: number;
  routeWrites: number;
  /** Objects found different in the kernel at a read-back after the first, by kind. */
  drift: Record<DriftKind, number>;
  chains: { readonly ip: number; readonly ip6: number };
  rules: { readonly ip: number; readonly ip6: number };
  sets: { readonly ip: number; readonly ip6: number };
  /** Of ours, as the kernel has them. */
  routes: { readonly ip: number; readonly ip6: number };
  /** Devices of flow tables, and wanted ones that the kernel does not have. */
  flowtableDevices: { readonly present: number; readonly missing: number };
  /** How long the last apply took; 0 before it. */
  lastApplyMs: number;
  /** From the dataplane's start to the end of the first apply; 0 before it. */
  firstApplyMs: number;
}

export function zeroCounters(): DataplaneCounters {
  return {
    messages: 0,
    applies: 0,
    applyFailures: 0,
    nftTransactions: 0,
    nftReads: 0,
    routeWrites: 0,
    drift: { chain: 0, set: 0, map: 0, route: 0, neighbour: 0, device: 0, sysctl: 0 },
    chains: { ip: 0, ip6: 0 },
    rules: { ip: 0, ip6: 0 },
    sets: { ip: 0, ip6: 0 },
    routes: { ip: 0, ip6: 0 },
    flowtableDevices: { present: 0, missing: 0 },
    lastApplyMs: 0,
    firstApplyMs: 0,
  };
}

/** Kinds of objects that a read-back compares. */
export type DriftKind = "chain" | "set" | "map" | "route" | "neighbour" | "device" | "sysctl";

/** Messages from the dataplane to the process, in the names of the reference system. */
export type FromDataplane =
  /** Sent once, after the first apply: rules and sets are in the kernel. What else has failed is tried again. */
  | { readonly msg: "DataplaneInSync" }
  | {
      readonly msg: "WorkloadEndpointStatusUpdate";
      readonly id: WorkloadEndpointID;
      readonly status: EndpointStatus;
      /** The pod's veth, if it was discovered from the kernel. */
      readonly discoveredInterface?: string;
    }
  | { readonly msg: "WorkloadEndpointStatusRemove"; readonly id: WorkloadEndpointID }
  | { readonly msg: "HostEndpointStatusUpdate"; readonly id: string; readonly status: EndpointStatus }
  | { readonly msg: "HostEndpointStatusRemove"; readonly id: string }
  | WireguardStatusUpdate
  | LiveMigrationArrival;

/** The key of this host's WireGuard device is another than the datastore has. "": there is no device. */
interface WireguardStatusUpdate {
  readonly msg: "WireguardStatusUpdate";
  readonly ip_version: 4 | 6;
  readonly public_key: string;
}

/** A machine that was to move here has said that it is here. Sent once for each migration. */
interface LiveMigrationArrival {
  readonly msg: "LiveMigrationArrival";
  readonly id: WorkloadEndpointID;
  /** Of both families, without lengths. */
  readonly addresses: readonly string[];
}

/**
 * "up": its interface is up, and is set up as the endpoint wants it. "down": not yet, or not any more. "error": a host
 * endpoint that no interface fits.
 */
export type EndpointStatus = "up" | "down" | "error";
