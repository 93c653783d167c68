/** The four key-value streams that Typha serves. Each covers its own set of resource kinds and has its own pipeline. */
export const SYNCER_TYPES = ["felix", "bgp", "tunnel-ip-allocation", "node-status"] as const;

/** The stream that a client requests, which determines the resource kinds that it receives. */
export type SyncerType = (typeof SYNCER_TYPES)[number];
